/** `npm run bench -- counts`: what an operation costs in system calls, hand-offs, messages and bytes. */
import { CAN_COUNT, COUNT_TITLES, type Counts, countOperations } from '../test/process/operation_counts.ts';
import { formatTable } from './table.ts';

export async function benchCounts(args: readonly string[]): Promise<void> {
  if (args.includes('--help') || !CAN_COUNT) {
    process.stdout.write('Usage: npm run bench -- counts\n\nIt needs Linux.\n');
    return;
  }
  const cellsOf = (counts: Counts): string[] =>
    Object.values(counts).map((count) => count.toFixed(count < 100 ? 2 : 0));
  const lines = (await countOperations()).flatMap(({ name, leader, follower }) => [
    [`${name}: leader`, ...cellsOf(leader)],
    [`${name}: follower`, ...cellsOf(follower)],
  ]);
  process.stdout.write(formatTable([['per operation', ...Object.values(COUNT_TITLES)], ...lines]));
}
