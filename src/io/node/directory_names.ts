/** Making the names in directories durable: what `PathSync` needs of the real disk, and the same within one call. */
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

/**
 * Windows has no sync of a directory: `FlushFileBuffers` wants a handle that may write, and answers `EPERM`. NTFS keeps names
 * in its journal, in order.
 */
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

/** On Node's thread pool. */
export function makePathSync(pool: PoolShare): PathSync {
  return new PathSync({
    syncOne: (path, done) => pool.run((ended) => later.syncOne(path, ended), done),
    parentOf,
  });
}

/** The names in the directory, and its own path, are durable when it returns. @throws DiskError */
export function syncDirectoryNow(path: string): void {
  if (!CAN_SYNC) return;
  const done: Done = (error) => {
    if (error !== null) throw error;
  };
  new PathSync(atOnce).sync(path, done);
}

/**
 * Null for a mount point, too, whose name is in another file system, and where this process may not read the directory above:
 * then it was somebody else who made the name.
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

/** Some file systems cannot sync directories and say `EINVAL`: names are not safe on those, so it is an error here. */
function syncError(path: string, error: NodeJS.ErrnoException): DiskError {
  if (error.code !== 'EINVAL') return toDiskError(OPERATION, path, error);
  const message = 'this file system cannot sync directories, so that files could vanish: keep data elsewhere';
  return new DiskError(OPERATION, path, 'EINVAL', message);
}
