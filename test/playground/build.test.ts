import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { scratchFolder } from '../scratch_folder.ts';

const run = promisify(execFile);
const PLAYGROUND = ['--import', 'tsx', 'sim/playground/main.ts'];

it('writes a static folder of under 1 MB compressed, with the licences of its libraries', async () => {
  const parent = scratchFolder();
  const folder = join(parent, 'site');
  await run(process.execPath, [...PLAYGROUND, '--out', folder]);
  const names = readdirSync(folder).sort();
  expect(names).toEqual(['index.html', 'playground.css', 'playground.js']);
  const bytes = names.reduce((sum, name) => sum + gzipSync(readFileSync(join(folder, name))).length, 0);
  expect(bytes).toBeLessThan(1_000_000);
  expect(readFileSync(join(folder, 'playground.js'), 'utf8')).toMatch(/\/\*! .*re2js@.*\n[^*]*Copyright/);
});
