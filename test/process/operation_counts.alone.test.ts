/** Budgets for the counts of `npm run bench -- counts`. Lower a budget when a change lowers its count. */
import { expect, it } from 'vitest';
import {
  CAN_COUNT,
  COUNT_TITLES,
  type CountedRow,
  type Counts,
  countOperations,
} from './operation_counts.ts';

/**
 * For the leader and a follower, in the order of `COUNT_TITLES`. Hand-offs and copies repeat, and their budgets lie 3 % above the
 * counts. The others get a quarter: heartbeats add system calls and messages on a slow machine, and V8's compiler decides allocations.
 */
const BUDGETS: Record<string, { leader: number[]; follower: number[] }> = {
  SET: { leader: [11.5, 1.03, 3.6, 35_500, 1341], follower: [6.4, 1.03, 1.3, 14_000, 479] },
  GET: { leader: [7.2, 0.03, 3.6, 23_000, 275], follower: [2.5, 0.03, 1.2, 6750, 13] },
  'SET, pipeline of 16': {
    leader: [0.73, 0.0644, 0.24, 3900, 1271],
    follower: [0.4, 0.0644, 0.08, 1800, 447],
  },
  'GET, pipeline of 16': { leader: [0.45, 0.002, 0.24, 2920, 337], follower: [0.16, 0.002, 0.08, 385, 1] },
  'SET and GET, pipeline of 16': {
    leader: [0.73, 0.0644, 0.24, 5300, 925],
    follower: [0.41, 0.0644, 0.08, 1210, 218],
  },
  // The socket's buffer decides how many reads a long value takes, so only the budgets for copies are tight here.
  'SET of 1 MiB': {
    leader: [250, 5, 25, 300_000, 6_480_000],
    follower: [250, 5, 8, 300_000, 4_320_000],
  },
};

function excessesOf(row: CountedRow): string[] {
  return (['leader', 'follower'] as const).flatMap((role) =>
    Object.entries(COUNT_TITLES).flatMap(([name, title], at) => {
      const [count, budget] = [row[role][name as keyof Counts], BUDGETS[row.name][role][at]];
      return count <= budget ? [] : `${row.name}: ${count} ${title} of the ${role}, over ${budget}`;
    }),
  );
}

it.skipIf(!CAN_COUNT)('keeps each operation within its budgets', async () => {
  const rows = await countOperations();
  expect(rows.map(({ name }) => name)).toEqual(Object.keys(BUDGETS));
  expect(rows.flatMap(excessesOf)).toEqual([]);
});
