import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { bindConstants } from '../../scripts/build/bind_constants.ts';

const NUMBERS = `const one = 1;
let count = 0;
function add() { count++; }
var Box = class {};
export { Box, add, count, one as first };`;
const USER = `import { Box, add, count, first as one } from "./numbers.mjs";
function twice() { add(); add(); return count * one; }
export { Box, twice };`;

it('bundles get their own constants, keep their exports, and still see a variable change', () => {
  const bound = bindConstants(new Map(Object.entries({ 'numbers.mjs': NUMBERS, 'user.mjs': USER })));
  expect(bound.get('user.mjs')).toContain('const Box = Box$$, add = add$$, one = one$$;');
  const folder = mkdtempSync(join(tmpdir(), 'envelopedb-bound-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of bound) writeFileSync(join(folder, name), text);
  const user = createRequire(import.meta.url)(join(folder, 'user.mjs'));
  expect([Object.keys(user), user.Box.name, user.twice()]).toEqual([['Box', 'twice'], 'Box', 2]);
});
