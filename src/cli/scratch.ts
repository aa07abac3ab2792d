/** Temporary directories for unpacked backups. They can be large, so none may be left behind. */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { lockDirectory } from '../io/node/directory_lock.ts';

/** The leading dot lets the directory sit inside a restore's target, which must look empty. */
const PREFIX = '.envelopedb-scratch-';
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/**
 * `use` gets a path that does not exist yet, and that only this user can reach. It is removed at the end, also at a signal.
 * After SIGKILL or a crash, the next call with the same parent removes it.
 */
export async function withScratch<T>(parent: string, use: (path: string) => Promise<T>): Promise<T> {
  mkdirSync(parent, { recursive: true });
  removeAbandoned(parent);
  const directory = mkdtempSync(join(parent, PREFIX));
  const lock = lockDirectory(directory);
  const remove = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    for (const name of readdirSync(directory))
      if (name !== 'LOCK') rmSync(join(directory, name), { recursive: true, force: true });
    lock.release();
    rmSync(directory, { recursive: true, force: true });
  };
  const onSignal = (signal: (typeof SIGNALS)[number]): void => {
    remove();
    process.kill(process.pid, signal);
    // PID 1 of a container is not killed by its own signal, so exit explicitly.
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    return await use(join(directory, 'backup'));
  } finally {
    remove();
  }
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
