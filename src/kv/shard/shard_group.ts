/** A shard is named by its first slot, which no split changes. Its Raft group's id follows from that. */

import { SLOTS } from '../../codec/slots.ts';
import type { GroupId } from '../../log/entry.ts';

const FIRST_SHARD_GROUP = 2 ** 29;

export function groupOfShard(first: number): GroupId {
  return FIRST_SHARD_GROUP + first;
}

/** Null if the group is no shard. */
export function shardOfGroup(group: GroupId): number | null {
  const first = group - FIRST_SHARD_GROUP;
  return first >= 0 && first < SLOTS ? first : null;
}
