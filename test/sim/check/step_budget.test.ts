import { expect, it } from 'vitest';
import { CHECK_DEFAULTS, checkCalls } from '../../../sim/check/check_calls.ts';
import type { Call } from '../../../sim/check/model.ts';
import { stepBudget } from '../../../sim/check/step_budget.ts';

const at = (id: number, call: number) => ({ id, process: id, call, return: call + 1 });

/** Twelve concurrent increments, then a read that no order explains: the search must try every subset. */
const HISTORY: Call[] = [
  ...Array.from(
    { length: 12 },
    (_none, id): Call => ({
      ...at(id, 0),
      op: { type: 'increment', key: 'k', by: id + 1 },
      result: { type: 'unknown' },
    }),
  ),
  { ...at(12, 5), op: { type: 'read', key: 'k' }, result: { type: 'ok', value: '1000' } },
];

it('makes a search give up once its steps are spent, and not before', () => {
  const verdictWith = (steps: number): string =>
    checkCalls(HISTORY, { ...CHECK_DEFAULTS, isOver: stepBudget(steps) }).type;
  expect(verdictWith(2000)).toBe('gave up');
  expect(verdictWith(1_000_000)).toBe('not linearizable');
});
