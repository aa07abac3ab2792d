import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { REFERENCE_FILE, referencePage } from '../../scripts/reference_page.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';

it('keeps the command reference up to date', () => {
  const advice = 'docs/reference.md is stale: run `npm run reference`';
  expect(readFileSync(REFERENCE_FILE, 'utf8'), advice).toBe(referencePage());
});

it('gives every command a row in the reference', () => {
  const listed = [...referencePage().matchAll(/^\| `([^ `]+)/gm)].map(([, verb]) => verb);
  expect(new Set(listed)).toEqual(new Set(COMMAND_TABLE.all.map(({ verb }) => verb)));
});
