import { expect, it } from 'vitest';
import { Draft, TIMELESS } from '../../../sim/model/database.ts';
import { execute } from '../../../sim/model/execute.ts';

it.each([
  ['SET u8 0 97', 0],
  ['SET u8 0 1 SET u8 0 97', 1],
])('the model takes BITFIELD %s of the value "a" for %i writes', (changes, writes) => {
  const first = new Draft(new Map(), TIMELESS);
  execute({ database: 1, action: ['SET', 'k', 'a'] }, first, 'one');
  const draft = new Draft(first.records(), TIMELESS);
  execute({ database: 1, action: `BITFIELD k ${changes}`.split(' ') }, draft, 'one');
  expect(draft.changes.size).toBe(writes);
});
