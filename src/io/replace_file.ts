/** Replaces a small file atomically. After any crash it has either the old or the new contents. */
import { type DiskError, toError } from '../base/errors.ts';
import type { Disk } from './disk.ts';

/**
 * Calls `done` when the file and its name are durable, or with an error, possibly at once. Unchanged contents are rewritten
 * too, because after a failed sync they may exist only in the page cache.
 */
export function replaceFile(
  disk: Disk,
  directory: string,
  name: string,
  bytes: Uint8Array,
  done: (error: Error | null) => void,
): void {
  const path = `${directory}/${name}`;
  const fresh = `${path}.new`;
  /** Makes a sync's callback, which runs the next step or reports the error. */
  const then =
    (step: () => void) =>
    (error: DiskError | null): void => {
      if (error === null) attempt(step, done);
      else done(error);
    };
  attempt(() => {
    if (disk.exists(fresh)) disk.remove(fresh);
    const file = disk.create(fresh);
    try {
      file.append(bytes);
      file.sync(
        then(() => {
          disk.rename(fresh, path);
          disk.syncDirectory(directory, done);
        }),
      );
    } finally {
      // Closing now is safe: the sync in flight still calls its callback.
      file.close();
    }
  }, done);
}

function attempt(step: () => void, failed: (error: Error) => void): void {
  try {
    step();
  } catch (error) {
    failed(toError(error));
  }
}
