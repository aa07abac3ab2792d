/** Names of a store's files, relative to its directory. */
import { DiskError, EnvelopeError } from '../base/errors.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';

/** In the order of their creation. */
export const DIRECTORIES = ['log', 'tables'] as const;
/** A backup's list of files: see `file_list.ts`. */
export const LIST = 'BACKUP';
/** In a backup of a running cluster with shards: see `shards_file.ts`. */
export const SHARDS_FILE = 'shards.json';
/** In a backup that was made from a history: the name of its moment. Copies leave it out. */
export const MOMENT_FILE = 'MOMENT';
/** An empty file that marks an unfinished copy: see `target.ts`. */
export const INCOMPLETE = 'INCOMPLETE-COPY';
/** In the directory of a retired node whose successor serves. The node writes it again at each start, so copies leave it out. */
export const RETIRED_FILE = 'retired';
/** All files of a standby lie in this directory, until it is promoted. See `standby/node/standby_files.ts`. */
export const STANDBY_DIRECTORY = 'standby';
export const STAGE_FILE = 'STAGE';
export const FORMER_FILE = 'FORMER';
export const PROMOTED_FILE = '.promoted';
/** In a promoted node's directory, for a while: see `origin_tables.ts`. */
export const ORIGIN_DIRECTORY = 'origin-tables';

const TOP = /^(vote-[ab]|snapshot|mend|odd|peer-keys|identity-\d+|(identity|founder|shards)\.json|BACKUP)$/;
const SHARD = /^shard-(0|[1-9]\d{0,4})$/;
const IN_SHARD = /^(vote-[ab]|snapshot|mend|odd)$/;
const WITHIN = { log: /^\d{6,}\.log$/, tables: /^(table-\d+|manifest-\d+|CURRENT)$/ } as const;
/** Files that a copy leaves out: unfinished ones, the lock, checkpoints of vector indexes, those of a standby's past, and a pending change of `envelopedb user`. */
const TRANSIENT =
  /^(LOCK.*|(spare|probe|reserve)\.tmp|user-change|retired|standby|origin-tables|\.promoted|set-aside-\d+|INCOMPLETE-COPY|MOMENT|vectors-\d+|tables\.old|.*\.new)$/;

/** Entries that file systems and desktops create in otherwise empty directories. */
const SYSTEM_ENTRY = /^(\..*|lost\+found|System Volume Information|\$RECYCLE\.BIN)$/;

/** Whether the name is such an entry. A copy ignores it, and the directory still counts as empty. */
export function isSystemEntry(name: string): boolean {
  return SYSTEM_ENTRY.test(name);
}

/** Whether a store may create a file of this name in that directory. */
export function isStoreFile(directory: (typeof DIRECTORIES)[number], name: string): boolean {
  return WITHIN[directory].test(name) || TRANSIENT.test(name);
}

/** Rejects an unfinished copy. Call it before opening any store. @throws EnvelopeError `INCOMPLETE` */
export function assertComplete(disk: Pick<Disk, 'exists'>, directory: string): void {
  if (!disk.exists(`${directory}/${INCOMPLETE}`)) return;
  throw new EnvelopeError(
    'INCOMPLETE',
    `${directory} holds part of a copy: a restore, backup or repair into it has not finished. Run that again, or empty the directory`,
  );
}

export interface StoreFiles {
  /** The store's files, sorted, without a backup's file list. */
  readonly files: readonly string[];
  /** Unexpected files and directories. */
  readonly unknown: readonly string[];
}

/** Includes the files of shards. @throws DiskError */
export function storeFiles(disk: Disk, directory: string): StoreFiles {
  const files: string[] = [];
  const unknown: string[] = [];
  const add = (prefix: string, name: string, known: RegExp): void => {
    if (known.test(name)) files.push(prefix + name);
    else if (!TRANSIENT.test(name)) unknown.push(prefix + name);
  };
  const addAll = (path: string, known: RegExp): void => {
    for (const name of disk.list(`${directory}/${path}`)) add(`${path}/`, name, known);
  };
  for (const name of disk.list(directory)) {
    if (name === 'log' || name === 'tables') addAll(name, WITHIN[name]);
    else if (SHARD.test(name) && isDirectory(disk, `${directory}/${name}`)) {
      for (const inner of disk.list(`${directory}/${name}`)) {
        if (inner === 'tables') addAll(`${name}/tables`, WITHIN.tables);
        else add(`${name}/`, inner, IN_SHARD);
      }
    } else if (name !== LIST) add('', name, TOP);
  }
  return { files: files.sort(), unknown };
}

/** The shard that a path relative to a store's directory belongs to, or null. A shard is named by its first slot. */
export function shardOfPath(path: string): number | null {
  const first = SHARD.exec(path.split('/')[0])?.[1];
  return first === undefined ? null : Number(first);
}

/** The shards that have a directory in a store's, in slot order. That of a removed replica has no `tables`. @throws DiskError */
export function shardsWithDirectory(disk: Disk, directory: string): number[] {
  return disk
    .list(directory)
    .flatMap((name) => shardOfPath(name) ?? [])
    .filter((shard) => isDirectory(disk, shardDirectory(directory, shard)))
    .sort((a, b) => a - b);
}

/** @param shard Null for the first group, which uses the store's directory itself. */
export function shardDirectory(directory: string, shard: number | null): string {
  return shard === null ? directory : `${directory}/shard-${shard}`;
}

/** Removes a directory with all that is in it. @throws DiskError */
export function removeTree(disk: Disk, directory: string): void {
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`;
    if (isDirectory(disk, path)) removeTree(disk, path);
    else disk.remove(path);
  }
  disk.removeDirectory(directory);
}

/** Like `removeTree`, one file at a time, because freeing a table's pages takes milliseconds. The path may be a file, or missing. */
export function* removeInSteps(disk: Disk, path: string): Steps<void> {
  if (!disk.exists(path)) return;
  if (isDirectory(disk, path)) {
    for (const name of disk.list(path)) yield* removeInSteps(disk, `${path}/${name}`);
    disk.removeDirectory(path);
  } else {
    disk.remove(path);
    yield null;
  }
}

/** The parent directory; `.` for a path without a slash. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf('/');
  if (slash < 0) return '.';
  return slash === 0 ? '/' : path.slice(0, slash);
}

/** Strips trailing slashes. */
export function withoutSlash(path: string): string {
  let end = path.length;
  while (end > 1 && path[end - 1] === '/') end--;
  return path.slice(0, end);
}

export function isDirectory(disk: Disk, path: string): boolean {
  if (!disk.exists(path)) return false;
  try {
    disk.open(path).close();
    return false;
  } catch (error) {
    if (error instanceof DiskError && error.errno === 'EISDIR') return true;
    throw error;
  }
}
