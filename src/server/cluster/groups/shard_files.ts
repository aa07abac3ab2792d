/**
 * The files of the shards on a node. `shard-N` holds the vote files and `tables`, and the replica exists exactly if `tables`
 * does. It appears and disappears by one rename, so a crash leaves no partial replica.
 *
 * The vote files outlive a removed replica. A later replica of that shard here thus knows the last term in which its
 * predecessor may have acknowledged entries, and fences its log.
 */

import { DiskError, toError } from '../../../base/errors.ts';
import { size } from '../../../base/sizes.ts';
import type { Clock } from '../../../io/clock.ts';
import type { AppendFile, Disk } from '../../../io/disk.ts';
import type { HeldTables } from '../../../lsm/store.ts';
import { renewManifest, tablePath } from '../../../lsm/store_files.ts';
import type { TableReader } from '../../../lsm/table_reader.ts';

type Done = (error: Error | null) => void;

export interface ShardDisk {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The shard's directory. */
  readonly directory: string;
}

/** A store's tables, and the directory that they lie in. */
export interface TableSource {
  readonly directory: string;
  readonly held: Omit<HeldTables, 'release'>;
  /** The source's open tables. Staging removes those that it cannot link. */
  readonly readers?: Map<number, TableReader>;
}

const NO_TABLES: TableSource = { directory: '', held: { flushedIndex: 0, nextFile: 1, tables: [] } };
const COPIED_BYTES = size('shard-copied-bytes', 1024 * 1024, 500);

/** The first slots of the shards that have a directory in a node's, with or without a replica. */
export function shardsIn(disk: Disk, directory: string): number[] {
  if (!disk.exists(directory)) return [];
  const firsts = disk.list(directory).flatMap((name) => /^shard-(\d+)$/.exec(name)?.[1] ?? []);
  return firsts.map(Number).sort((a, b) => a - b);
}

export function hasReplica(disk: Disk, directory: string): boolean {
  return disk.exists(`${directory}/tables`);
}

/** Makes a store with the source's tables, or an empty one, beside the place of the replica's. */
export function stageTables(place: ShardDisk, source: TableSource | null, done: Done): void {
  const { directory: from, held } = source ?? NO_TABLES;
  const { disk } = place;
  const staged = `${place.directory}/tables.new`;
  const unlinked: number[] = [];
  attempt(done, () => {
    removeLeftovers(disk, place.directory);
    disk.makeDirectory(staged);
    for (const { number } of held.tables) {
      try {
        disk.link(tablePath(from, number), tablePath(staged, number));
      } catch (error) {
        source?.readers?.delete(number);
        if (!(error instanceof DiskError)) throw error;
        // File systems without hard links refuse with many different errors, and a real fault fails the copy too.
        // A table that is lost here is lost to the parent too. Both repair it from their peers.
        if (disk.exists(tablePath(from, number))) unlinked.push(number);
      }
    }
    next(null);
  });
  function next(error: Error | null): void {
    const number = unlinked.pop();
    if (error !== null) done(error);
    else if (number !== undefined) copyFile(place, tablePath(from, number), tablePath(staged, number), next);
    else {
      renewManifest(disk, staged, held, (outcome) => {
        if (outcome.ok) outcome.value.manifest.close();
        done(outcome.ok ? null : outcome.error);
      });
    }
  }
}

/** Makes the staged store the replica's. */
export function publishTables({ disk, directory }: ShardDisk, done: Done): void {
  attempt(done, () => {
    if (!hasReplica(disk, directory)) disk.renameDirectory(`${directory}/tables.new`, `${directory}/tables`);
    disk.syncDirectory(directory, done);
  });
}

/** Removes a closed replica's store. `done` is called once the removal is durable. */
export function removeTables({ disk, clock, directory }: ShardDisk, done: Done): void {
  const old = `${directory}/tables.old`;
  // One file per turn, because freeing a table's pages takes milliseconds.
  const removeEach = (names: string[]): void =>
    attempt(done, () => {
      const name = names.pop();
      if (name === undefined) {
        removeLeftovers(disk, directory);
        done(null);
        return;
      }
      disk.remove(`${old}/${name}`);
      clock.later(() => removeEach(names));
    });
  attempt(done, () => {
    if (hasReplica(disk, directory)) {
      removeLeftovers(disk, directory);
      disk.renameDirectory(`${directory}/tables`, old);
    }
    disk.syncDirectory(directory, (error) => {
      if (error !== null) done(error);
      else attempt(done, () => removeEach(disk.exists(old) ? [...disk.list(old)] : []));
    });
  });
}

/** Removes what an interrupted creation or removal has left. @throws DiskError */
export function removeLeftovers(disk: Disk, directory: string): void {
  for (const left of [`${directory}/tables.new`, `${directory}/tables.old`]) {
    if (!disk.exists(left)) continue;
    for (const name of disk.list(left)) disk.remove(`${left}/${name}`);
    disk.removeDirectory(left);
  }
  if (hasReplica(disk, directory)) return;
  for (const name of disk.list(directory)) if (!name.startsWith('vote-')) disk.remove(`${directory}/${name}`);
}

/** For file systems without hard links. Copies one piece per turn. */
function copyFile({ disk, clock }: ShardDisk, from: string, to: string, done: Done): void {
  attempt(done, () => {
    const source = disk.open(from);
    let target: AppendFile | null = null;
    const end: Done = (error) => {
      source.close();
      target?.close();
      done(error);
    };
    const step = (): void =>
      attempt(end, () => {
        target ??= disk.create(to);
        const bytes = Math.min(COPIED_BYTES.value, source.size - target.position);
        if (bytes === 0) return target.sync(end);
        target.append(source.view(target.position, bytes));
        clock.later(step);
      });
    step();
  });
}

function attempt(failed: Done, step: () => void): void {
  try {
    step();
  } catch (error) {
    failed(toError(error));
  }
}
