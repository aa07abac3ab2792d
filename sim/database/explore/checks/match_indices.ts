/**
 * In each group, a follower has on disk all that the leader of its term counts for it. Raft's invariants notice a wrong count
 * only if it decides a commit.
 */

import type { World } from '../../world/world.ts';

export function checkMatchIndices(world: World): void {
  const machines = world.machines.filter(({ node, isChecked }) => isChecked && node?.isStopped === false);
  for (const leader of machines) {
    for (const [group, { replica }] of leader.node?.groups ?? []) {
      if (!replica.isLeader) continue;
      for (const { id, node } of machines) {
        const counted = replica.raft.followers.get(id)?.matchIndex ?? 0;
        const follower = node?.groups.get(group);
        // A later leader may replace entries, and a damaged disk may lose them.
        if (follower?.replica.raft.term !== replica.raft.term || world.atlas.isInjured(id)) continue;
        // The log may be behind an installed snapshot for a while.
        const durable = Math.max(follower.log.durableIndex, follower.store.flushedIndex);
        if (counted > durable)
          world.fail(
            'match index',
            `in group ${group}, node ${leader.id} counts ${counted} entries for node ${id}, which has ${durable} on disk`,
          );
      }
    }
  }
}
