import { expect, it } from 'vitest';
import { readSource } from '../../../sim/cli/compile.ts';
import { blindBugs } from '../../../sim/database/mutants/blind_draw.ts';
import { FINDERS, finderOf } from '../../../sim/database/mutants/finders.ts';
import { allParts } from '../../../sim/database/mutants/hunt_parts.ts';
import { MUTANTS } from '../../../sim/database/mutants/index.ts';

it('the list of finders names only bugs and parts that exist', () => {
  const parts = new Set(allParts());
  const listed = Object.values(FINDERS).flatMap((bugs) => bugs.trim().split(/\s+/));
  expect(Object.keys(FINDERS).filter((part) => !parts.has(part))).toEqual([]);
  expect(listed.sort()).toEqual(MUTANTS.flatMap(({ name }) => (finderOf(name) ? name : [])).sort());
});

it('each bug of the blind sets can still be planted', () => {
  const stale = blindBugs().filter(({ file, find }) => readSource(file).split(find).length !== 2);
  expect(stale.map(({ name }) => name)).toEqual([]);
});
