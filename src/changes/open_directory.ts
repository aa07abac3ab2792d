/** Opens and locks the directory of a change stream on this machine's disk. */
import { mkdirSync, readdirSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { basename, resolve } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';
import { isSystemEntry } from '../directory/paths.ts';
import { type DirectoryLock, lockDirectory } from '../io/node/directory_lock.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { attempt } from '../io/node/disk_error.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { ScratchDirectory } from '../io/node/scratch_directory.ts';
import { StreamDirectory, TARGET_FILE } from './stream_directory.ts';

/**
 * @param given Null: a temporary directory, which `close` removes.
 * @param target See `DirectoryOptions`.
 * @throws EnvelopeError `USAGE`, `LOCKED`; DiskError
 */
export async function openDirectory(given: string | null, target: string): Promise<StreamDirectory> {
  const open = (path: string, lock: DirectoryLock, release: () => void): Promise<StreamDirectory> => {
    const disk = new GuardedDisk(new NodeDisk({ reads: 'auto' }), lock);
    const name = `${hostname()}:${basename(path)}`;
    return runToEnd(StreamDirectory.open({ disk, path, name, target, release }));
  };
  if (given === null) {
    const scratch = new ScratchDirectory(tmpdir());
    return await open(scratch.path, scratch.lock, () => scratch.remove());
  }
  const path = resolve(given);
  attempt('mkdir', path, () => mkdirSync(path, { recursive: true, mode: 0o700 }));
  assertMayHoldStream(path);
  const lock = lockDirectory(path);
  return await open(path, lock, () => lock.release());
}

/** A mistyped path must not put the copy among a node's files, or anybody else's. */
function assertMayHoldStream(path: string): void {
  const names = attempt('list', path, () => readdirSync(path));
  const other = names.find((name) => !isSystemEntry(name) && !/^(LOCK.*|TARGET\.new)$/.test(name));
  if (other !== undefined && !names.includes(TARGET_FILE))
    throw new EnvelopeError(
      'USAGE',
      `${path} is neither empty nor a change stream's directory: ${other} is in it; name a new one`,
    );
}
