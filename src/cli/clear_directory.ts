/**
 * Empties a node's directory. A crash may interrupt this at any step, so the identity files are durably removed first.
 * Otherwise a node that lost its vote but kept its identity would be admitted again, and could vote twice.
 */
import { existsSync, lstatSync, readdirSync, rmdirSync, rmSync, statSync } from 'node:fs';
import {
  DIRECTORIES,
  INCOMPLETE,
  isStoreFile,
  isSystemEntry,
  LIST,
  ORIGIN_DIRECTORY,
  RETIRED_FILE,
  SHARDS_FILE,
  shardOfPath,
} from '../directory/paths.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';
import { EARLIER_CLUSTER_FILE } from '../server/discovery/earlier_cluster.ts';
import { DEFECT_FILE } from './defect_note.ts';

const IDENTITIES = ['identity.json', 'founder.json'] as const;
const PARTS = [
  'vote-a',
  'vote-b',
  'snapshot',
  'mend',
  'odd',
  DEFECT_FILE,
  EARLIER_CLUSTER_FILE,
  'peer-keys',
  'peer-keys.new',
  'user-change',
  'probe.tmp',
  'reserve.tmp',
  ORIGIN_DIRECTORY,
  RETIRED_FILE,
  SHARDS_FILE,
] as const;
/** Matches a node's numbered files: the identities of known peers, and the checkpoints of vector indexes. */
const NUMBERED = /^(identity|vectors)-\d+(\.new)?$/;
const SHARD_PARTS = /^((vote-[ab]|snapshot|mend|odd)(\.new)?|tables\.(new|old))$/;

type Remove = (path: string) => void;

/** Keeps files that do not belong to a node. */
export function clearDirectory(directory: string, remove: Remove = removeAll): void {
  for (const name of IDENTITIES) if (existsSync(`${directory}/${name}`)) remove(`${directory}/${name}`);
  syncDirectoryNow(directory);
  for (const part of DIRECTORIES)
    if (existsSync(`${directory}/${part}`)) empty(`${directory}/${part}`, part, remove);
  for (const name of readdirSync(directory))
    if (shardOfPath(name) !== null) clearShard(`${directory}/${name}`, remove);
  // Remove the backup's file list only if it is a file. A directory named `BACKUP` (or `backup`, on a case-insensitive file
  // system) belongs to the user.
  if (lstatSync(`${directory}/${LIST}`, { throwIfNoEntry: false })?.isFile()) remove(`${directory}/${LIST}`);
  for (const part of PARTS) if (existsSync(`${directory}/${part}`)) remove(`${directory}/${part}`);
  for (const name of readdirSync(directory)) if (NUMBERED.test(name)) remove(`${directory}/${name}`);
  if (!existsSync(`${directory}/${INCOMPLETE}`)) return;
  // Sync before removing the marker of an incomplete copy. Otherwise a crash could leave part of the copy unmarked.
  syncDirectoryNow(directory);
  remove(`${directory}/${INCOMPLETE}`);
}

function clearShard(directory: string, remove: Remove): void {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory()) return;
  if (existsSync(`${directory}/tables`)) empty(`${directory}/tables`, 'tables', remove);
  for (const name of readdirSync(directory))
    if (SHARD_PARTS.test(name) || NUMBERED.test(name)) remove(`${directory}/${name}`);
  removeIfEmpty(directory);
}

/**
 * A mount point or a symbolic link is emptied but not removed. A link's target may also hold unrelated files, which are
 * kept.
 */
function empty(directory: string, part: (typeof DIRECTORIES)[number], remove: Remove): void {
  const isLink = lstatSync(directory).isSymbolicLink();
  for (const name of readdirSync(directory))
    if (isLink ? isStoreFile(part, name) : !isSystemEntry(name)) remove(`${directory}/${name}`);
  removeIfEmpty(directory);
}

function removeIfEmpty(directory: string): void {
  syncDirectoryNow(directory);
  try {
    rmdirSync(directory);
  } catch {
    // An empty directory does no harm.
  }
}

function removeAll(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
