/** A stream may end at a moment at which only some shards have written their parts of a transaction. */
import { expect, it } from 'vitest';
import { Goal } from '../../src/changes/goal.ts';
import { openNoSource } from '../../src/changes/open_source.ts';
import { inHalfATransaction } from './half_a_transaction.ts';

it('follows on until the rest comes', () => {
  const { changes, counts } = inHalfATransaction();
  const goal = new Goal(openNoSource('leave'), 'wait');
  expect(goal.isReached(changes.stream)).toBe(false);
  changes.take();
  expect([goal.isReached(changes.stream), goal.halves, counts()[0]]).toEqual([true, [], counts()[1]]);
});
