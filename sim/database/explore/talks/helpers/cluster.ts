/** The cluster's true state. */

import { shardOfGroup } from '../../../../../src/kv/shard/shard_group.ts';
import { slotOfKey } from '../../../world/oracle/timeline.ts';
import { INTERRUPTED, type Talk } from '../talk.ts';

/** A change reaches the other nodes within a heartbeat. */
export const SPREAD_MS = 200;

export interface LedShard {
  readonly first: number;
  readonly last: number;
  readonly leader: number;
  readonly voters: readonly number[];
}

export function runningNodes({ state }: Talk): number[] {
  return state.world.inService().flatMap(({ id, node }) => (node?.isStopped === false ? id : []));
}

export function shardsOf({ state }: Talk): LedShard[] {
  const led = state.world.inService().flatMap(({ id: leader, node }) =>
    [...(node?.groups.values() ?? [])].flatMap(({ group, replica, stateMachine: { shard } }) => {
      const first = shardOfGroup(group);
      return first !== null && shard !== null && replica.isLeader
        ? { first, last: shard.end - 1, leader, voters: replica.raft.configuration.voters }
        : [];
    }),
  );
  const sorted = led.sort((one, other) => one.first - other.first);
  // An operator may have left a shard too few replicas to survive a node.
  if (state.isDisturbed && state.isRearranged) throw INTERRUPTED;
  return sorted;
}

/** Undefined without shards, or while the key's shard has no leader. */
export function leaderOfKey(t: Talk, key: string): number | undefined {
  return shardsOf(t).find(({ first, last }) => first <= slotOfKey(key) && slotOfKey(key) <= last)?.leader;
}

export function wallMsOf({ state }: Talk): number {
  return state.world.machine(1).clock.wallMs();
}
