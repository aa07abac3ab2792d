/**
 * The nodes begin at the peer revision of the last release. From a drawn time on, a node that starts is upgraded, and the calm upgrades the
 * rest. No node may use a revision, and no leader propose an entry, that a member does not know. A held upgrade also lets nodes go back, which fails at
 * their start if they were marked, and the calm finishes it.
 */
import { OLDEST_PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { peerRevisionNeeded } from '../../../../src/kv/operations/operation.ts';
import { PEER_REVISION } from '../../../../src/server/peers/peer_protocol.ts';
import { isFounding } from '../../../../src/server/peers/upgrade.ts';
import type { UpgradeOptions } from '../options.ts';
import type { Oracle } from '../oracle/oracle.ts';
import type { Actor } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { followIndexedStrings } from './indexed_strings.ts';

const FINISH_RETRY_US = 100_000;

export function startUpgrade(
  world: WorldState,
  oracle: Oracle,
  { atMs, isHeld = false }: UpgradeOptions,
): Actor {
  const from = OLDEST_PEER_REVISION;
  const earlier = new Set<number>();
  let isCalm = false;
  let starts = 0;
  oracle.isBeforeUpgrade = true;
  const strings = followIndexedStrings(world, oracle);
  world.lifecycle.hooks.options = ({ id }) => {
    const goesBack = isHeld && ++starts % 3 === 0;
    const isEarlier = !isCalm && (goesBack || world.scheduler.nowUs < 1000 * atMs);
    if (isEarlier) earlier.add(id);
    else earlier.delete(id);
    return isEarlier ? { peerRevision: from } : { holdRevision: isHeld ? from : 0 };
  };
  const earlierFounder = (): number | undefined =>
    // A spare may start before the leader knows of it.
    [...earlier].find((id) => id <= world.options.nodes && world.members.committed.voters.includes(id));
  const checkRevisions = (): void => {
    const member = earlierFounder();
    for (const { id, node } of member === undefined ? [] : world.machines) {
      if (node === null || isFounding(node.internals.peers.upgrade)) continue;
      const used = Math.max(node.hardState.mark, node.internals.peers.commonRevision());
      if (used > from)
        world.fail('upgrade', `node ${id} uses peer revision ${used}, while node ${member} has ${from}`);
    }
  };
  const { onOpen } = world.lifecycle.hooks;
  world.lifecycle.hooks.onOpen = (machine, node) => {
    onOpen(machine, node);
    checkRevisions();
  };
  const finishUpgrade = (): void => {
    const leader = world.inService().find(({ node }) => node?.replica.isLeader)?.node;
    if (leader?.internals.peers.commonRevision() === PEER_REVISION) return;
    leader?.internals.peers.upgrade.finish();
    world.scheduler.after(FINISH_RETRY_US, finishUpgrade);
  };
  oracle.commitOrder.onProposal = (write) => {
    if (isHeld && !isCalm && peerRevisionNeeded(write) > from)
      world.fail('upgrade', `${write.type} was proposed while peer revision ${from} is held`);
    checkRevisions();
    const member = earlierFounder();
    if (member !== undefined && peerRevisionNeeded(write) > from)
      world.fail('upgrade', `${write.type} was proposed while node ${member} has peer revision ${from}`);
  };
  return {
    features: ['upgrades'],
    finish() {
      oracle.isBeforeUpgrade = false;
      const behind = world
        .inService()
        .find(({ node }) => node?.internals.peers.commonRevision() !== PEER_REVISION);
      if (behind === undefined) strings.onUpgraded();
      // A member that is lost for good is never upgraded.
      if (
        behind !== undefined &&
        earlier.size === 0 &&
        world.machines.every(({ id }) => !world.atlas.isInjured(id))
      )
        world.fail('upgrade', `all nodes are upgraded, but node ${behind.id} does not know it`);
    },
    onCalm() {
      isCalm = true;
      strings.onCalm();
      for (const id of earlier) if (world.machine(id).process.alive) world.lifecycle.kill(world.machine(id));
      if (isHeld) finishUpgrade();
    },
  };
}
