/**
 * Renames a file or directory. On Windows it retries for a while, because a virus scanner or indexer may have the file open.
 */
import { renameSync } from 'node:fs';

const REFUSALS: readonly (string | undefined)[] = ['EPERM', 'EACCES', 'EBUSY'];
const PAUSE_MS = 10;
const ATTEMPTS_MAX = 100;

/** @throws the errors of `renameSync`. */
export function renamePath(from: string, to: string): void {
  if (process.platform !== 'win32') {
    renameSync(from, to);
    return;
  }
  for (let attempt = 1; ; attempt++) {
    try {
      renameSync(from, to);
      return;
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (attempt === ATTEMPTS_MAX || !REFUSALS.includes(code)) throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS);
    }
  }
}
