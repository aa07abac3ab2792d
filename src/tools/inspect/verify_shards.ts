/** Checks that the shards' directories fit the log that they share, by the rules that a starting node applies. */
import { CorruptionError } from '../../base/errors.ts';
import { shardDirectory } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { GroupState } from '../../log/group_state.ts';
import { checkLogContinuesTables } from '../../replica/repair/log_damage.ts';
import { causeOf } from './item.ts';

const NO_ENTRIES = { firstIndex: 1, lastIndex: 0 };

export function hasVotes(disk: Disk, directory: string): boolean {
  return ['vote-a', 'vote-b'].some((name) => disk.exists(`${directory}/${name}`));
}

/** @param replicas For each shard with tables, the last index that they cover. Null if the manifest is damaged. */
export function* mismatchedShards(
  disk: Disk,
  directory: string,
  replicas: ReadonlyMap<number, Index | null>,
  groups: ReadonlyMap<GroupId, GroupState>,
): Generator<CorruptionError> {
  const isNode = hasVotes(disk, directory);
  for (const [shard, flushedIndex] of replicas) {
    const path = shardDirectory(directory, shard);
    if (isNode && !hasVotes(disk, path))
      yield new CorruptionError(path, 0, 'the files of term and vote are missing');
    // While a snapshot is being installed, the tables may be ahead of the log.
    if (flushedIndex === null || disk.exists(`${path}/snapshot`)) continue;
    try {
      checkLogContinuesTables(groups.get(groupOfShard(shard)) ?? NO_ENTRIES, { flushedIndex });
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      yield new CorruptionError(`${path}/tables`, 0, causeOf(error));
    }
  }
  // A node keeps the votes of a removed replica. A backup has its list of files instead.
  for (const group of isNode ? groups.keys() : []) {
    const shard = shardOfGroup(group);
    if (shard !== null && !disk.exists(shardDirectory(directory, shard)))
      yield new CorruptionError(
        shardDirectory(directory, shard),
        0,
        'it is missing, and the log has records of this shard',
      );
  }
}
