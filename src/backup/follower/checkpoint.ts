/**
 * A follower's checkpoint: the tables of all groups at one moment. The stores flush and compact when they like, so the checkpoint
 * has links of its own to its tables, and one file that lists them. The file is a CRC-32 and then MessagePack.
 */

import { assertKnownMark } from '../../base/peer_revision.ts';
import { readCheckedFile, replaceCheckedFile } from '../../directory/checked_file.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import { shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import type { Index } from '../../log/entry.ts';
import { tablePath } from '../../lsm/store_files.ts';
import type { GroupTables } from '../restore/store_writing.ts';
import type { Reached } from './moment_log.ts';

export const CHECKPOINT_FILE = 'CHECKPOINT';
const VERSION = 1;
const LINKS_PER_STEP = 64;

export interface Checkpoint {
  /** The number of the copy. */
  readonly copy: number;
  readonly moment: Reached;
  /** Of that moment in the copy's log. */
  readonly index: Index;
  /** The first group, then the shards. */
  readonly groups: readonly GroupTables[];
}

/** Null if the directory has none. @throws CorruptionError, DiskError; EnvelopeError `FORMAT` */
export function readCheckpoint(disk: Disk, directory: string): Checkpoint | null {
  const path = `${directory}/${CHECKPOINT_FILE}`;
  if (!disk.exists(path)) return null;
  const checkpoint = readCheckedFile<Checkpoint>(disk, path, VERSION);
  assertKnownMark(directory, checkpoint.moment.mark);
  return checkpoint;
}

export function writeCheckpoint(disk: Disk, directory: string, checkpoint: Checkpoint): Steps<void> {
  return replaceCheckedFile(disk, `${directory}/${CHECKPOINT_FILE}`, VERSION, checkpoint);
}

/** Gives `to` the tables that it lacks. @param onChange Gets each directory in which a name is made. */
export function* linkTables(
  disk: Disk,
  { from, to }: { readonly from: string; readonly to: string },
  groups: readonly GroupTables[],
  onChange: (directory: string) => void = () => {},
): Steps<void> {
  let links = 0;
  for (const { shard, tables } of groups) {
    const [source, target] = [tablesOf(from, shard), tablesOf(to, shard)];
    disk.makeDirectory(target);
    const present = new Set(disk.list(target).map((name) => `${target}/${name}`));
    for (const { number } of tables) {
      const path = tablePath(target, number);
      if (present.has(path)) continue;
      if (present.has(`${path}.new`)) disk.remove(`${path}.new`);
      // A copy that is interrupted must not pass for the table.
      yield* linkOrCopy(disk, tablePath(source, number), `${path}.new`);
      disk.rename(`${path}.new`, path);
      onChange(target);
      if (++links % LINKS_PER_STEP === 0) yield null;
    }
  }
}

/** Removes every other table from the directory. */
export function* keepOnly(disk: Disk, directory: string, groups: readonly GroupTables[]): Steps<void> {
  for (const shard of [null, ...shardsWithDirectory(disk, directory)]) {
    const folder = tablesOf(directory, shard);
    const tables = groups.find((group) => group.shard === shard)?.tables ?? [];
    const kept = new Set(tables.map(({ number }) => tablePath(folder, number)));
    for (const name of disk.exists(folder) ? disk.list(folder) : []) {
      if (kept.has(`${folder}/${name}`)) continue;
      disk.remove(`${folder}/${name}`);
      yield null;
    }
  }
}

function tablesOf(directory: string, shard: number | null): string {
  return `${shardDirectory(directory, shard)}/tables`;
}
