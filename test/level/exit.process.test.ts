import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { EnvelopeLevel } from '../../src/embedded/level/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

const PROGRAM = fileURLToPath(new URL('exit_program.ts', import.meta.url));

it.each([
  ['exit', 0],
  ['kill', 'SIGKILL'],
  ['throw', 1],
])('keeps every awaited write of a program that ends by %s', async (ending, status) => {
  const directory = scratchFolder();
  const ended = await new Promise((resolve) => {
    execFile(process.execPath, ['--import', 'tsx', PROGRAM, directory, ending], (error) =>
      resolve(error?.signal ?? error?.code ?? 0),
    );
  });
  expect(ended).toBe(status);
  const counts: Record<string, number> = {};
  for (const name of readdirSync(directory)) {
    const level = new EnvelopeLevel(join(directory, name));
    counts[name] = (await level.keys().all()).length;
    await level.close();
  }
  // Each database had one key before.
  expect(counts).toEqual({
    put: 101,
    concurrent: 101,
    del: 0,
    batch: 101,
    chained: 3,
    clear: 0,
    limited: 0,
    sublevel: 2,
  });
});
