/**
 * A temporary directory that only this user can reach. It can be large, so none may be left behind: it goes at the latest when
 * the process exits. After SIGKILL or a crash, the next one with the same parent removes it.
 */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type DirectoryLock, lockDirectory } from './directory_lock.ts';

/** The leading dot lets the directory sit inside a restore's target, which must look empty. */
const PREFIX = '.envelopedb-scratch-';

export class ScratchDirectory {
  readonly path: string;
  readonly lock: DirectoryLock;

  constructor(parent: string) {
    mkdirSync(parent, { recursive: true });
    removeAbandoned(parent);
    this.path = mkdtempSync(join(parent, PREFIX));
    this.lock = lockDirectory(this.path);
    process.on('exit', this.remove);
  }

  readonly remove = (): void => {
    process.off('exit', this.remove);
    for (const name of existsSync(this.path) ? readdirSync(this.path) : [])
      if (name !== 'LOCK') rmSync(join(this.path, name), { recursive: true, force: true });
    this.lock.release();
    rmSync(this.path, { recursive: true, force: true });
  };
}

function removeAbandoned(parent: string): void {
  try {
    for (const name of readdirSync(parent))
      if (name.startsWith(PREFIX)) removeIfAbandoned(join(parent, name));
  } catch {
    // The parent may be writable but not listable.
  }
}

function removeIfAbandoned(directory: string): void {
  try {
    const stats = lstatSync(directory);
    const isOwn = stats.isDirectory() && stats.uid === (process.getuid?.() ?? stats.uid);
    // A directory without a lock file is being created or removed right now.
    if (!isOwn || !existsSync(join(directory, 'LOCK'))) return;
    lockDirectory(directory).release();
    rmSync(directory, { recursive: true, force: true });
  } catch {
    // The lock is held, so the directory's command is still running.
  }
}
