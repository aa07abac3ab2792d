/** Directories that hold an unpacked backup while a command runs. They can be large, so none may be left for good. */
import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { lockDirectory } from '../io/node/directory_lock.ts';

/** The dot lets it lie in the target of a restore, which must look empty. */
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
    // The first process of a container survives that.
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
    // A directory that may be written but not listed.
  }
}

function removeIfAbandoned(directory: string): void {
  try {
    const stats = lstatSync(directory);
    const isOwn = stats.isDirectory() && stats.uid === (process.getuid?.() ?? stats.uid);
    // Without a lock it is being made or removed just now.
    if (!isOwn || !existsSync(join(directory, 'LOCK'))) return;
    lockDirectory(directory).release();
    rmSync(directory, { recursive: true, force: true });
  } catch {
    // Its command still runs.
  }
}
