/**
 * `envelopedb backup DIR TO` and `envelopedb restore FROM DIR`: copy a stopped store, verify the copy, and rename it into
 * place. A restore continues with new revisions.
 */

import { isStandalone, renumber } from '../backup/restore/renumber.ts';
import { runCopy } from '../directory/locked_target.ts';
import { withoutSlash } from '../directory/paths.ts';
import { formatBytes } from '../display/figures.ts';
import type { Disk } from '../io/disk.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { lockToRead } from '../io/node/directory_lock.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { isNodeDirectory } from '../tools/inspect/repair.ts';
import { copyStore, type StoreCopy } from '../tools/inspect/store_copy.ts';
import { ARCHIVE, withInput } from './backup_input.ts';
import { Progress } from './progress.ts';
import { assertStore, offlineDisk } from './store_directory.ts';

const NODE_NOTE =
  "this is a node's directory: where others belong to its group, a backup is one of them all, made while none of them runs (docs/backups.md)";

/** Returns the text to print. */
export async function runBackup(directory: string, to: string): Promise<string> {
  const note = ARCHIVE.test(to) ? `${to} is a directory: only --node makes archives\n` : '';
  const copy = await withInput(directory, { target: to }, (input) => copyTo('backup', input.directory, to));
  return note + describe(to, copy);
}

/** Returns the text to print. */
export async function runRestore(from: string, directory: string): Promise<string> {
  const copy = await copyTo('restore', from, directory);
  const doubt = copy.hasList
    ? ''
    : `${from}: no list of files came with it: that none is missing was not checked\n`;
  return `${doubt}${describe(directory, copy)}`;
}

async function copyTo(purpose: 'backup' | 'restore', from: string, to: string): Promise<StoreCopy> {
  const disk = offlineDisk();
  const source = withoutSlash(from);
  assertStore(disk, source);
  const unlock = lockToRead(source);
  const as = kindOf(disk, source);
  const progress = new Progress(process.stderr);
  try {
    return await runCopy(disk, { source, path: to }, (target) => {
      const seams = { disk, compressions: nodeCompressions, clock: new NodeClock(), secrets: nodeSecrets };
      return copyStore(disk, source, target, {
        purpose,
        ...(purpose === 'restore' && as !== null && { finish: () => renumber(target.partial, as, seams) }),
        compressions: nodeCompressions,
        onProgress: progress.show,
      });
    });
  } finally {
    progress.end();
    unlock();
  }
}

/** Null for a node of a cluster. Its log may differ from the others', so its copy must stay as it is. */
function kindOf(disk: Disk, directory: string): 'store' | 'server' | null {
  if (!isNodeDirectory(disk, directory)) return 'store';
  return isStandalone(disk, directory) ? 'server' : null;
}

function describe(to: string, { files, bytes, tables, logRecords, isNode, unknown }: StoreCopy): string {
  const lines = unknown.map((name) => `${name}: does not belong to a store, and was not copied`);
  if (isNode) lines.push(NODE_NOTE);
  const extent = `${files} files, ${formatBytes(bytes)}, ${tables} tables, ${logRecords} records of the log`;
  lines.push(`${to}: complete, every checksum holds (${extent})`);
  return `${lines.join('\n')}\n`;
}
