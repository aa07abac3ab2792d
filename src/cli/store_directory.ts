/** Helpers for the commands that work on a stopped store's directory. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';
import { assertComplete, shardOfPath } from '../directory/paths.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { isStore } from '../tools/inspect/verify.ts';

/** Uses pread: each file is read only once, and an I/O error in a mapping would kill the process. */
export function offlineDisk(): NodeDisk {
  return new NodeDisk({ reads: 'pread' });
}

/** @throws EnvelopeError `USAGE`, `INCOMPLETE` */
export function assertStore(disk: NodeDisk, directory: string): void {
  if (!existsSync(directory)) throw new EnvelopeError('USAGE', `there is no directory ${directory}`);
  if (!statSync(directory).isDirectory())
    throw new EnvelopeError('USAGE', `${directory} is a file, not a store's directory`);
  assertComplete(disk, directory);
  const path = resolve(directory);
  if (shardOfPath(basename(path)) !== null && !existsSync(`${path}/log`) && isStore(disk, dirname(path)))
    throw new EnvelopeError('USAGE', `${directory} is one shard, without its log: name ${dirname(path)}`);
  if (isStore(disk, directory)) return;
  const nodes = readdirSync(directory).filter((name) => /^node-\d+$/.test(name));
  const hint =
    nodes.length === 0 ? '' : `; did you mean ${nodes.map((name) => `${directory}/${name}`).join(', ')}?`;
  throw new EnvelopeError('USAGE', `${directory} holds no store${hint}`);
}
