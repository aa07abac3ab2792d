/** `npm run bench -- counts`: what an operation costs in system calls, hand-offs, messages and bytes. */
import { Command } from '@commander-js/extra-typings';
import { CAN_COUNT, COUNT_TITLES, type Counts, countOperations } from '../test/process/operation_counts.ts';
import { formatTable } from './table.ts';

export const benchCounts = new Command('counts')
  .description('system calls, hand-offs, messages and bytes per operation')
  .action(async () => {
    if (!CAN_COUNT) throw new Error('it needs Linux');
    const cellsOf = (counts: Counts): string[] =>
      Object.values(counts).map((count) => count.toFixed(count < 100 ? 2 : 0));
    const lines = (await countOperations()).flatMap(({ name, leader, follower }) => [
      [`${name}: leader`, ...cellsOf(leader)],
      [`${name}: follower`, ...cellsOf(follower)],
    ]);
    process.stdout.write(formatTable([['per operation', ...Object.values(COUNT_TITLES)], ...lines]));
  });
