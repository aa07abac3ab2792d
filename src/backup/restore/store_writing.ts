/** Turns complete sets of tables into a store, by adding their manifests and an empty log that starts after them. */

import { assert } from '../../base/assert.ts';
import { writeLog } from '../../directory/log_writing.ts';
import { isSystemEntry, shardDirectory } from '../../directory/paths.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { silentLogger } from '../../io/logger.ts';
import type { Steps } from '../../io/steps.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import { type Entry, type Index, NEW_STORE_TERM } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import { GROUP, writeManifest } from '../../tools/inspect/new_store.ts';

export interface GroupTables {
  /** See `ManifestState`. */
  readonly mark?: number;
  /** Null for the first group. */
  readonly shard: number | null;
  /** The last log index that the tables cover. */
  readonly index: Index;
  readonly tables: readonly TableEntry[];
}

/** Removes unlisted tables and any earlier log. @param groups The first group, then the shards. */
export function* writeStore(
  { disk, clock }: { readonly disk: Disk; readonly clock: Clock },
  directory: string,
  groups: readonly GroupTables[],
): Steps<void> {
  const mark = Math.max(...groups.map((group) => group.mark ?? 0));
  for (const { shard, index, tables } of groups) {
    const nextFile = Math.max(0, ...tables.map(({ run }) => run)) + 1;
    yield* writeManifest(disk, shardDirectory(directory, shard), {
      flushedIndex: index,
      nextFile,
      tables,
      mark,
    });
  }
  const log = `${directory}/log`;
  for (const name of disk.list(log)) if (!isSystemEntry(name)) disk.remove(`${log}/${name}`);
  const entry = (): Entry => assert(false, 'the log has no entries') as never;
  const [{ index: lastIndex }] = groups;
  const first = { group: GROUP, term: NEW_STORE_TERM, flushedIndex: lastIndex, lastIndex, entry };
  const shards = new Map(
    groups.flatMap(({ shard, index }) => (shard === null ? [] : [[groupOfShard(shard), index]])),
  );
  yield* writeLog({ disk, clock, logger: silentLogger }, log, first, shards);
}
