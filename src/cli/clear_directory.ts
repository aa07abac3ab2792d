/**
 * Empties a node's directory. A crash may come between any two steps, so what the others know the node by goes first, and
 * for good before anything else does: a node that has lost its vote and still has its identity would be let in again, and
 * could vote twice.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { syncDirectoryNow } from '../io/node/directory_names.ts';

const IDENTITIES = ['identity.json', 'founder.json'] as const;
const PARTS = ['log', 'tables', 'vote-a', 'vote-b', 'snapshot', 'mend', 'odd', 'user-change'] as const;
/** The nodes that this one has met, and checkpoints of vector indexes. */
const NUMBERED = /^(identity|vectors)-\d+(\.new)?$/;

type Remove = (path: string) => void;

/** Leaves alone what is not of a node. */
export function clearDirectory(directory: string, remove: Remove = removeAll): void {
  for (const name of IDENTITIES) if (existsSync(`${directory}/${name}`)) remove(`${directory}/${name}`);
  syncDirectoryNow(directory);
  for (const part of PARTS) if (existsSync(`${directory}/${part}`)) remove(`${directory}/${part}`);
  for (const name of readdirSync(directory)) if (NUMBERED.test(name)) remove(`${directory}/${name}`);
}

function removeAll(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
