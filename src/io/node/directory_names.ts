/** Directory syncs on the real disk, in an asynchronous and a blocking form. Both go through `PathSync`. */
import {
  accessSync,
  close,
  closeSync,
  constants,
  fsync,
  fsyncSync,
  open,
  openSync,
  realpathSync,
  stat,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { DiskError } from '../../base/errors.ts';
import { PathSync, type SingleSync } from '../path_sync.ts';
import type { Done } from './append_file.ts';
import { toDiskError } from './disk_error.ts';
import type { PoolShare } from './pool_share.ts';

const OPERATION = 'syncDirectory';

/** Windows cannot sync a directory (`FlushFileBuffers` gives `EPERM`). NTFS journals names in order instead. */
const CAN_SYNC = process.platform !== 'win32';

const later: SingleSync = {
  syncOne(path, done) {
    if (!CAN_SYNC) {
      stat(path, (error) => done(error === null ? null : toDiskError(OPERATION, path, error)));
      return;
    }
    open(path, 'r', (openError, fd) => {
      if (openError !== null) {
        done(toDiskError(OPERATION, path, openError));
        return;
      }
      fsync(fd, (error) => {
        close(fd, () => done(error === null ? null : syncError(path, error)));
      });
    });
  },
  parentOf,
};

const atOnce: SingleSync = {
  syncOne(path, done) {
    let failure: DiskError | null = null;
    try {
      const fd = openSync(path, 'r');
      try {
        fsyncSync(fd);
      } finally {
        closeSync(fd);
      }
    } catch (error) {
      failure = syncError(path, error as NodeJS.ErrnoException);
    }
    done(failure);
  },
  parentOf,
};

/** Creates a `PathSync` whose directory syncs run on Node's thread pool. */
export function makePathSync(pool: PoolShare): PathSync {
  return new PathSync({
    syncOne: (path, done) => pool.run((ended) => later.syncOne(path, ended), done),
    parentOf,
  });
}

/** Blocks until the directory's entries and its own path are durable. @throws DiskError */
export function syncDirectoryNow(path: string): void {
  if (!CAN_SYNC) return;
  const done: Done = (error) => {
    if (error !== null) throw error;
  };
  new PathSync(atOnce).sync(path, done);
}

/**
 * The parent directory to sync, or null if there is none. A mount point and a directory with an unreadable parent also give
 * null, because this program cannot have created them.
 */
function parentOf(path: string): string | null {
  if (!CAN_SYNC) return null;
  try {
    const directory = realpathSync(path);
    const parent = dirname(directory);
    if (parent === directory || statSync(parent).dev !== statSync(directory).dev) return null;
    accessSync(parent, constants.R_OK);
    return parent;
  } catch {
    return null;
  }
}

/** Some file systems cannot sync directories and give `EINVAL`. Files could vanish there, so it stays an error. */
function syncError(path: string, error: NodeJS.ErrnoException): DiskError {
  if (error.code !== 'EINVAL') return toDiskError(OPERATION, path, error);
  const message = 'this file system cannot sync directories, so that files could vanish: keep data elsewhere';
  return new DiskError(OPERATION, path, 'EINVAL', message);
}
