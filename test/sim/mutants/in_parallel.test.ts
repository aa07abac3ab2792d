import { expect, it } from 'vitest';
import { runInParallel } from '../../../sim/database/mutants/in_parallel.ts';

it('a failed job stops the others after their current item, and its error comes last', async () => {
  const ended: number[] = [];
  const running = runInParallel([1, 2, 3], 2, async (item) => {
    if (item === 1) throw new Error('first');
    await new Promise(setImmediate);
    ended.push(item);
  });
  await expect(running).rejects.toThrow('first');
  expect(ended).toEqual([2]);
});
