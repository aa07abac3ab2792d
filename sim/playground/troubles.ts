/** The faults that last, in plain sentences. They explain why a story waits, and why a table is not repaired. */
import { compareBytes } from '../../src/codec/bytes.ts';
import type { KeySpan } from '../../src/lsm/table.ts';
import type { World } from '../database/world/world.ts';
import type { NodeView } from './node_view.ts';

/** The part of the playground's cluster that these read. */
interface Cluster {
  readonly world: World;
  members(): readonly number[];
  view(id: number): NodeView;
  isRunning(id: number): boolean;
  isIsolated(id: number): boolean;
  isCut(id: number, peer: number): boolean;
}

const NO_COPY =
  'Every copy of some keys is damaged, so no node can repair its table. The nodes refuse to read it, and keep passing the leadership on. New writes work, but only a backup can bring that data back.';

/** @param except A node whose faults are left out. */
export function lastingFaults(cluster: Cluster, except: number | null = null): string[] {
  const nodes = cluster.members().filter((id) => id !== except);
  return nodes.flatMap((id) => {
    const { state, isFrozen } = cluster.view(id);
    if (state === 'down') return `node ${id} is down`;
    if (cluster.isIsolated(id)) return `node ${id} is cut off`;
    const cut = nodes.filter((peer) => peer > id && cluster.isCut(id, peer) && !cluster.isIsolated(peer));
    return [
      ...(isFrozen ? [`the clock of node ${id} is frozen`] : []),
      ...cut.map((peer) => `the link between nodes ${id} and ${peer} is cut`),
    ];
  });
}

/** Why a damaged table stays so, or null if each has an intact copy within reach. */
export function repairObstacle(cluster: Cluster): string | null {
  const { world } = cluster;
  for (const { id, node } of world.machines) {
    for (const [group, { store, replica }] of node?.groups ?? []) {
      for (const { damagedKeys } of store.quarantined) {
        const copyAt = (peer: number) => world.machine(peer).node?.groups.get(group)?.store;
        const intact = replica.raft.configuration.members
          .map((member) => member.id)
          .filter((peer) => !copyAt(peer)?.quarantined.some((one) => overlap(one.damagedKeys, damagedKeys)));
        if (intact.length === 0) return NO_COPY;
        if (intact.every((peer) => !cluster.isRunning(peer) || cluster.isCut(id, peer)))
          return `Node ${id} cannot repair its table until it reaches a node with an intact copy.`;
      }
    }
  }
  return null;
}

function overlap(one: KeySpan, other: KeySpan): boolean {
  return compareBytes(one.low, other.end) < 0 && compareBytes(other.low, one.end) < 0;
}
