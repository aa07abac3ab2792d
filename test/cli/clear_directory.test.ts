/** Clearing a node's directory, also when it is interrupted. */
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { clearDirectory } from '../../src/cli/clear_directory.ts';
import { scratchFolder } from '../scratch_folder.ts';

const FILES = ['vote-a', 'vote-b', 'founder.json', 'identity.json', 'identity-2', 'identity-3.new', 'odd'];
const SHARD_FILES = ['shard-0/vote-a', 'shard-0/snapshot', 'shard-0/vectors-3', 'shard-8192/vote-b'];
let directory = '';

beforeEach(() => {
  directory = scratchFolder();
  for (const part of ['log', 'tables', 'shard-0/tables', 'shard-0/tables.old', 'shard-8192/tables.new']) {
    mkdirSync(join(directory, part), { recursive: true });
    writeFileSync(join(directory, part, 'content'), '');
  }
  for (const name of [...FILES, ...SHARD_FILES, 'of-somebody-else']) writeFileSync(join(directory, name), '');
});

it('removes all files of a node, and nothing else', () => {
  clearDirectory(directory);
  expect(readdirSync(directory)).toEqual(['of-somebody-else']);
});

it('removes only store files from the target of a linked log directory', () => {
  const disk = join(directory, 'other-disk');
  mkdirSync(join(disk, 'photos'), { recursive: true });
  for (const name of ['000001.log', 'spare.tmp', 'system.log']) writeFileSync(join(disk, name), '');
  rmSync(join(directory, 'log'), { recursive: true });
  symlinkSync(disk, join(directory, 'log'));
  clearDirectory(directory);
  expect(readdirSync(join(directory, 'log'))).toEqual(['photos', 'system.log']);
});

it('removes a file named BACKUP, but not a directory of that name', () => {
  writeFileSync(join(directory, 'BACKUP'), '');
  clearDirectory(directory);
  mkdirSync(join(directory, 'BACKUP'));
  clearDirectory(directory);
  expect(readdirSync(directory)).toEqual(['BACKUP', 'of-somebody-else']);
});

it("an interrupted clear never leaves a node's identity file without its vote files and log", () => {
  let isWhole = false;
  for (let steps = 0; !isWhole; steps++) {
    let left = steps;
    try {
      clearDirectory(directory, (path) => {
        if (left-- === 0) throw new Error('the process is killed');
        rmSync(path, { recursive: true, force: true });
      });
      isWhole = true;
    } catch {
      // The directory is now as the next start would find it.
    }
    const has = (name: string): boolean => existsSync(join(directory, name));
    if (has('founder.json') || has('identity.json')) {
      expect([steps, has('vote-a'), has('vote-b'), has('log')]).toEqual([steps, true, true, true]);
    }
  }
  expect(readdirSync(directory)).toEqual(['of-somebody-else']);
});
