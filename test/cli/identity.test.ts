import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { founderIdentity } from '../../src/cli/identity.ts';
import { scratchFolder } from '../scratch_folder.ts';

let directory = '';

beforeEach(() => {
  directory = scratchFolder();
});

it('keeps the identity and rewrites its file at each start, in case it was never synced', () => {
  const identity = founderIdentity(directory);
  const { ino } = statSync(join(directory, 'founder.json'));
  expect(founderIdentity(directory)).toBe(identity);
  expect(statSync(join(directory, 'founder.json')).ino).not.toBe(ino);
  expect(readdirSync(directory)).toEqual(['founder.json']);
});

it('names the file that could not be written', () => {
  mkdirSync(join(directory, 'founder.json.new'));
  const refusal = { code: 'DISK', errno: 'EISDIR', path: `${directory}/founder.json` };
  expect(() => founderIdentity(directory)).toThrow(expect.objectContaining(refusal));
});
