/**
 * Installs the libraries of `node/package.json`. They stay apart from the project's packages, because an optional
 * dependency of BullMQ has an install script. It is left out, and no script runs.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const SOURCE = fileURLToPath(new URL('node', import.meta.url));
const CACHE = fileURLToPath(new URL('../../node_modules/.cache/jobs', import.meta.url));
const INSTALL = ['ci', '--ignore-scripts', '--omit=optional', '--prefer-offline', '--no-audit', '--no-fund'];

/** Returns the cached `node_modules` that has `bullmq`, `ioredis` and socket.io. */
export async function nodeLibraries(): Promise<string> {
  const lock = createHash('sha256').update(readFileSync(join(SOURCE, 'package-lock.json')));
  const directory = join(CACHE, `node-${lock.digest('hex').slice(0, 12)}`);
  if (!existsSync(directory)) await install(directory);
  return join(directory, 'node_modules');
}

/** Installs under another name and renames, so that another process never sees half an install. */
async function install(directory: string): Promise<void> {
  mkdirSync(dirname(directory), { recursive: true });
  const draft = mkdtempSync(`${directory}-`);
  try {
    for (const name of ['package.json', 'package-lock.json']) cpSync(join(SOURCE, name), join(draft, name));
    await promisify(execFile)('npm', INSTALL, { cwd: draft });
    renameSync(draft, directory);
  } catch (error) {
    // Another process may have finished first.
    if (!existsSync(directory)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
