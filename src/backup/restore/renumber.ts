/**
 * Makes the copy of a stopped embedded store or standalone server continue with numbers that its original has never given out
 * (`first_index.ts`). The log cannot skip indices, so its entries are first applied to the tables. With one voter, all of them
 * count as committed.
 */

import { assert } from '../../base/assert.ts';
import { shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import { type Entry, NEW_STORE_TERM } from '../../log/entry.ts';
import { readState } from '../../lsm/store_files.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import { salvageLog } from '../../tools/inspect/salvage_log.ts';
import { type EntryRun, packEntries } from '../../wire/backup/history_transfer.ts';
import { Replay, type ReplayOptions } from './replay.ts';
import { continueStore, type NewNodeOptions, newNodeOf, restoredAt } from './restore_node.ts';
import type { GroupTables } from './store_writing.ts';

export type RenumberOptions = Omit<NewNodeOptions, 'member'> & Pick<ReplayOptions, 'compressions'>;

/** The files in which a group remembers its place among other nodes. */
const RAFT_FILES = ['vote-a', 'vote-b', 'snapshot', 'mend', 'odd'];

/** Whether the directory is that of a server that has started alone, and has never met another node. */
export function isStandalone(disk: Disk, directory: string): boolean {
  const names = disk.list(directory);
  return names.includes('founder.json') && !names.some((name) => name.startsWith('identity'));
}

/** The caller syncs the directories. */
export function* renumber(directory: string, as: 'store' | 'server', options: RenumberOptions): Steps<void> {
  const { disk, clock } = options;
  yield* applyLog(directory, options);
  const lineage = restoredAt(clock.wallMs());
  if (as === 'store') return yield* continueStore(directory, options, lineage);
  for (const shard of [null, ...shardsWithDirectory(disk, directory)])
    for (const path of RAFT_FILES.map((name) => `${shardDirectory(directory, shard)}/${name}`))
      if (disk.exists(path)) disk.remove(path);
  yield* newNodeOf(directory, { ...options, member: null }, lineage).finish(directory);
}

/** Leaves a backup that has all of its state in tables. */
function* applyLog(directory: string, options: RenumberOptions): Steps<void> {
  const { disk } = options;
  const tablesOf = (shard: number | null): string => `${shardDirectory(directory, shard)}/tables`;
  // The replay forks a shard again if the stop has interrupted that.
  const shards = shardsWithDirectory(disk, directory).filter((one) =>
    disk.exists(`${tablesOf(one)}/CURRENT`),
  );
  const base = [null, ...shards].map((shard): GroupTables => {
    const { flushedIndex: index, tables, mark = 0 } = readState(disk, tablesOf(shard));
    return { shard, index, tables, mark };
  });
  // Opening the replay empties the log.
  const runs = base.map((group) => entriesAfter(disk, directory, group));
  using replay = new Replay({ ...options, directory, groups: base.length });
  yield* replay.open(base);
  for (const run of runs) yield* replay.apply(run, `${directory}/log`);
  for (const [group, { machine }] of replay.groups) {
    const first = shardOfGroup(group);
    if (first !== null && machine.shard?.first !== first) {
      const write = { type: 'shard-adopt', first } as const;
      machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write }, 'not-wanted');
    }
  }
  replay.endTransactions();
  yield* replay.finish('', Math.max(...base.map(({ mark = 0 }) => mark)));
}

function entriesAfter(disk: Disk, directory: string, { shard, index: flushedIndex }: GroupTables): EntryRun {
  const group = shard === null ? GROUP : groupOfShard(shard);
  const log = salvageLog(disk, `${directory}/log`, group);
  const entries: Entry[] = [];
  for (let index = flushedIndex + 1; index <= log.lastIndex; index++) {
    const entry = log.entry(index);
    assert(entry !== null, 'a verified log has every entry after its tables', { group, index });
    entries.push({ ...entry, index, term: NEW_STORE_TERM });
  }
  return { group, firstIndex: flushedIndex + 1, entries: packEntries(entries) };
}
