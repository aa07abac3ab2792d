import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { REFUSALS } from '../../../sim/database/spec/answer.ts';

const SOURCES = fileURLToPath(new URL('../../../src', import.meta.url));

it('identifies errors only by phrases that occur in the server sources', () => {
  const files = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => join(SOURCES, name));
  const text = files.map((path) => readFileSync(path, 'utf8')).join('\n');
  expect(REFUSALS.filter((phrase) => !text.includes(phrase))).toEqual([]);
});
