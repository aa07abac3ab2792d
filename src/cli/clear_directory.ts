/**
 * Empties a node's directory. A crash may come between any two steps, so what the others know the node by goes first, and
 * for good before anything else does: a node that has lost its vote and still has its identity would be let in again, and
 * could vote twice.
 */
import { existsSync, lstatSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { DIRECTORIES, INCOMPLETE, isOfAStore, isOfTheSystem, LIST } from '../embedded/backup/paths.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';

const IDENTITIES = ['identity.json', 'founder.json'] as const;
const PARTS = ['vote-a', 'vote-b', 'snapshot', 'mend', 'odd', 'user-change', 'probe.tmp'] as const;
/** The nodes that this one has met, and checkpoints of vector indexes. */
const NUMBERED = /^(identity|vectors)-\d+(\.new)?$/;

type Remove = (path: string) => void;

/** Leaves alone what is not of a node. */
export function clearDirectory(directory: string, remove: Remove = removeAll): void {
  for (const name of IDENTITIES) if (existsSync(`${directory}/${name}`)) remove(`${directory}/${name}`);
  syncDirectoryNow(directory);
  for (const part of DIRECTORIES)
    if (existsSync(`${directory}/${part}`)) empty(`${directory}/${part}`, part, remove);
  // A directory of this name is the user's. Where case is ignored, that includes `backup`.
  if (lstatSync(`${directory}/${LIST}`, { throwIfNoEntry: false })?.isFile()) remove(`${directory}/${LIST}`);
  for (const part of PARTS) if (existsSync(`${directory}/${part}`)) remove(`${directory}/${part}`);
  for (const name of readdirSync(directory)) if (NUMBERED.test(name)) remove(`${directory}/${name}`);
  if (!existsSync(`${directory}/${INCOMPLETE}`)) return;
  // No crash may bring back a part of the copy without its marker.
  syncDirectoryNow(directory);
  remove(`${directory}/${INCOMPLETE}`);
}

/** The directory may be a mount point, or a link to another disk: then it stays. What a link leads to may hold other files too. */
function empty(directory: string, part: (typeof DIRECTORIES)[number], remove: Remove): void {
  const isLink = lstatSync(directory).isSymbolicLink();
  for (const name of readdirSync(directory))
    if (isLink ? isOfAStore(part, name) : !isOfTheSystem(name)) remove(`${directory}/${name}`);
  syncDirectoryNow(directory);
  try {
    rmdirSync(directory);
  } catch {
    // It is as good empty.
  }
}

function removeAll(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
