/**
 * Removes files without blocking. Freeing a file's pages and space takes milliseconds, and happens at its last close. So the
 * file is opened, unlinked at once, and closed on the thread pool.
 *
 * Files are closed one at a time, because log syncs share those threads. The queue is short, because each file holds a
 * descriptor. When it is full, files are removed synchronously.
 */
import { close, constants, openSync, unlinkSync } from 'node:fs';
import { Queue } from '../../base/queue.ts';
import type { PoolShare } from './pool_share.ts';

/** Removed files that are still open. */
const REMOVED_MAX = 32;

const removed = new Queue<{ readonly fd: number; readonly pool: PoolShare }>();

/** @throws the errors of `unlinkSync`. */
export function removeFile(path: string, pool: PoolShare): void {
  const fd = openToRemove(path);
  try {
    unlinkSync(path);
  } finally {
    if (fd !== null) {
      removed.push({ fd, pool });
      if (removed.size === 1) closeOldestRemoved();
    }
  }
}

function closeOldestRemoved(): void {
  const { first } = removed;
  first?.pool.run(
    (ended) => close(first.fd, ended),
    () => {
      removed.shift();
      closeOldestRemoved();
    },
  );
}

/** Returns null if the file cannot be opened, the queue is full, or the system cannot unlink open files (Windows). */
function openToRemove(path: string): number | null {
  if (process.platform === 'win32' || removed.size >= REMOVED_MAX) return null;
  try {
    // O_NONBLOCK keeps a special file, such as a FIFO, from blocking the call.
    return openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    return null;
  }
}
