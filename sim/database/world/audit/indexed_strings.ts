/** Tells the oracle when an upgrade begins to remove the strings from the search indexes, and when it has removed all. */
import { OLDEST_PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { takesStrings } from '../../../../src/kinds/search/write/only_documents.ts';
import { peerRevisionNeeded } from '../../../../src/kv/operations/operation.ts';
import type { Oracle } from '../oracle/oracle.ts';
import type { WorldState } from '../state.ts';

/** After so much calm, an upgraded cluster must have removed them, whatever its catalogues say. */
const REMOVAL_US = 10_000_000;

export function followIndexedStrings(world: WorldState, { indexedStrings, commitOrder, timeline }: Oracle) {
  let calmUs = 0;
  const beginBy = (atUs: number): void => {
    indexedStrings.endingUs = Math.min(indexedStrings.endingUs, atUs);
  };
  const endBy = (atUs: number): void => {
    indexedStrings.endedUs = Math.min(indexedStrings.endedUs, atUs);
  };
  indexedStrings.endingUs = indexedStrings.endedUs = Number.POSITIVE_INFINITY;
  commitOrder.watchers.add({
    onProposed(_group, _index, _term, write) {
      if (peerRevisionNeeded(write) > OLDEST_PEER_REVISION) beginBy(world.scheduler.nowUs);
    },
    onApplied() {
      const { nowUs } = world.scheduler;
      if (nowUs < indexedStrings.endingUs || nowUs >= indexedStrings.endedUs) return;
      const finished = shardsWithoutStrings(world);
      if (timeline.latest.shards.every(({ first }) => finished.includes(first))) endBy(nowUs + 1);
    },
  });
  return {
    onCalm(): void {
      calmUs = world.scheduler.nowUs;
    },
    /** All nodes know that the upgrade is finished. */
    onUpgraded(): void {
      beginBy(world.scheduler.nowUs);
      endBy(Math.max(world.scheduler.nowUs, calmUs + REMOVAL_US));
    },
  };
}

/** The first slots of the shards in which some replica has removed all. */
function shardsWithoutStrings(world: WorldState): number[] {
  return world.inService().flatMap(({ node }) => {
    if (node === null) return [];
    const { map, first } = node.internals.shards;
    return (map.isSplit ? map.all : [{ first: 0, hosted: first }]).flatMap(({ first, hosted }) => {
      const catalogue = hosted?.stateMachine.state.catalogue;
      return catalogue && !takesStrings(catalogue) && !catalogue.uncheckedIndexes ? [first] : [];
    });
  });
}
