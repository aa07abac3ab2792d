/** Runs a copy on the real disk, its target locked from before its first file is made until it is durable. */
import { existsSync, lstatSync, mkdirSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, relative, resolve, sep } from 'node:path';
import { EnvelopeError } from '../../base/errors.ts';
import { NodeClock } from '../../io/node/clock.ts';
import { lockDirectory } from '../../io/node/directory_lock.ts';
import type { NodeDisk } from '../../io/node/disk.ts';
import { runSteps, type Steps } from './steps.ts';
import { Target } from './target.ts';

/** Its real path, of which the last parts need not exist. */
function realPathOf(path: string): string {
  let there = resolve(path);
  while (!existsSync(there)) there = dirname(there);
  return resolve(realpathSync(there), relative(there, resolve(path)));
}

/** @throws EnvelopeError `INVALID`: it would be among the files that are copied, and be taken for one of them later. */
function assertOutside(source: string, path: string): void {
  const within = realPathOf(source);
  const target = realPathOf(path);
  if (target !== within && !target.startsWith(within === sep ? sep : within + sep)) return;
  throw new EnvelopeError(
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
 * @param source The directory of the store that is copied; null: it is on another machine.
 * @param make Fills the target and gives it its name; or throws, having discarded it.
 * @param whyStop Asked between steps; an error ends the copy.
 * @throws EnvelopeError `INVALID`: the target lies in the source; `EXISTS`; `LOCKED` when the same copy is being made already;
 * what `make` throws
 */
export async function runCopy<T>(
  disk: NodeDisk,
  { source, path }: { readonly source: string | null; readonly path: string },
  make: (target: Target) => Steps<T>,
  whyStop: () => Error | null = () => null,
): Promise<T> {
  if (source !== null) assertOutside(source, path);
  const target = new Target(disk, path);
  target.assertFree();
  makeDirectory(target);
  // Windows gives no directory another name while a file in it is open.
  const isLockInside = target.isInPlace || process.platform !== 'win32';
  const lock = lockDirectory(target.partial, `${target.partial}${isLockInside ? '/' : '.'}LOCK`);
  let isDone = false;
  try {
    const steps = make(target);
    const result = await new Promise<T>((resolve, reject) => {
      runSteps(steps, new NodeClock(), whyStop, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
    isDone = true;
    return result;
  } finally {
    // With its directory the lock has got another name. Nobody else removes it while it is held.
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
