/** Budgets for the counts of `npm run bench -- counts`. Lower a budget when a change lowers its count. */
import { expect, it } from 'vitest';
import { CAN_COUNT, COUNT_TITLES, type Counts, countOperations } from './operation_counts.ts';

/** For the leader and a follower, in the order of `COUNT_TITLES`. They lie about a quarter above the counts. */
const BUDGETS: Record<string, { leader: number[]; follower: number[] }> = {
  SET: { leader: [11.5, 1.2, 3.6, 33_000, 1700], follower: [6.7, 1.2, 1.3, 15_000, 650] },
  GET: { leader: [7.2, 0.05, 3.6, 22_000, 350], follower: [2.5, 0.05, 1.2, 5700, 30] },
  'SET, pipeline of 16': { leader: [0.75, 0.08, 0.24, 4200, 1600], follower: [0.42, 0.08, 0.09, 1700, 620] },
  'GET, pipeline of 16': { leader: [0.45, 0.01, 0.24, 3200, 410], follower: [0.16, 0.01, 0.08, 360, 5] },
  'SET and GET, pipeline of 16': {
    leader: [0.93, 0.08, 0.25, 6100, 1150],
    follower: [0.5, 0.08, 0.09, 1300, 300],
  },
  // The socket's buffer decides how many reads a long value takes, so only the budgets for copies are tight here.
  'SET of 1 MiB': {
    leader: [250, 5, 25, 300_000, 7_000_000],
    follower: [250, 5, 8, 300_000, 5_000_000],
  },
};

it.skipIf(!CAN_COUNT)('keeps each operation within its budgets', async () => {
  const rows = await countOperations();
  expect(rows.map(({ name }) => name)).toEqual(Object.keys(BUDGETS));
  for (const row of rows)
    for (const role of ['leader', 'follower'] as const)
      for (const [at, [count, title]] of Object.entries(COUNT_TITLES).entries())
        expect
          .soft(row[role][count as keyof Counts], `${row.name}: ${title} of the ${role}`)
          .toBeLessThanOrEqual(BUDGETS[row.name][role][at]);
});
