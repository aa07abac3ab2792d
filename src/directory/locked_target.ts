/** Runs a copy on the real disk. The target stays locked from before its first file is created until it is durable. */
import { existsSync, lstatSync, mkdirSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import { EnvelopeError } from '../base/errors.ts';
import { lockDirectory } from '../io/node/directory_lock.ts';
import type { NodeDisk } from '../io/node/disk.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Steps } from '../io/steps.ts';
import { Target } from './target.ts';

/** Resolves symbolic links in a path whose last components may not exist. */
function realPathOf(path: string): string {
  let there = resolve(path);
  while (!existsSync(there)) there = dirname(there);
  return resolve(realpathSync(there), relative(there, resolve(path)));
}

/** @throws EnvelopeError `INVALID` if `path` is inside `source`, where it would be mistaken for the store's files. */
function assertOutside(source: string, path: string): void {
  const within = realPathOf(source);
  const target = realPathOf(path);
  if (target !== within && !target.startsWith(within === sep ? sep : within + sep)) return;
  throw insideError(source, path);
}

export function insideError(source: string, path: string): EnvelopeError {
  return new EnvelopeError(
    'INVALID',
    `${path} lies in ${source}, which is copied: name a directory outside of it`,
  );
}

/** @throws EnvelopeError `INVALID` */
function makeDirectory({ path, partial, isInPlace }: Target): void {
  if (isInPlace) return;
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
    throw new EnvelopeError('INVALID', `${path} is a link to ${readlinkSync(path)}, which does not exist`);
  }
  mkdirSync(partial, { recursive: true });
}

/**
 * @param source The directory of the store, or null if it is on another machine.
 * @param make Fills and commits the target, or discards it and throws.
 * @param whyStop Polled between steps. An error ends the copy.
 * @throws EnvelopeError `INVALID` if the target is inside the source, `EXISTS`, `LOCKED` if the same copy is already
 * running; any error of `make`
 */
export async function runCopy<T>(
  disk: NodeDisk,
  { source, path }: { readonly source: string | null; readonly path: string },
  make: (target: Target) => Steps<T>,
  whyStop?: () => Error | null,
): Promise<T> {
  if (source !== null) assertOutside(source, path);
  const target = new Target(disk, path);
  target.assertFree();
  makeDirectory(target);
  // Windows cannot rename a directory that contains an open file.
  const isLockInside = target.isInPlace || process.platform !== 'win32';
  const lock = lockDirectory(target.partial, `${target.partial}${isLockInside ? '/' : '.'}LOCK`);
  let isDone = false;
  try {
    const result = await runToEnd(make(target), whyStop);
    isDone = true;
    return result;
  } finally {
    // The lock file moved with its directory. Nobody else removes it while we hold it.
    if (isDone && isLockInside && !target.isInPlace) disk.remove(`${target.path}/LOCK`);
    lock.release();
    if (
      !isDone &&
      !target.isInPlace &&
      disk.exists(target.partial) &&
      disk.list(target.partial).length === 0
    ) {
      disk.removeDirectory(target.partial);
    }
  }
}
