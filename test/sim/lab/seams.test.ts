/** Runs the write-ahead log of docs/seams.md. */
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { filesOfPage, firstFailure, labIn } from './page_lab.ts';
import { real } from './programs.ts';

const filesWith = (change?: (text: string) => string): string =>
  filesOfPage('seams.md', 'src/io/node/real_seams.ts', change);

it('loses no record in a lab', async () => {
  expect(await firstFailure(await labIn(filesWith(), 'log.lab.mjs'), 5)).toBeNull();
});

it.each([
  ['a record', /await sync\(\);(?=\s+records.push)/],
  ['the draft', /await sync\(\);(?=\s+disk.rename)/],
  ['the directory', /await wait.*syncDirectory.*/],
])('loses one without the sync of %s', async (_what, sync) => {
  const folder = filesWith((text) => text.replace(sync, ''));
  expect(await firstFailure(await labIn(folder, 'log.lab.mjs'), 20)).toMatch(/acknowledged, and is lost/);
});

it('keeps its records on the real disk', async () => {
  const folder = filesWith((text) => text.replace("(), 'data'", "(), import.meta.dirname + '/data'"));
  for (const start of [1, 2])
    expect(await real(join(folder, 'main.mjs'))).toEqual({ stdout: [`start number ${start}`], code: 0 });
});
