import { expect, it } from 'vitest';
import { TurnShare } from '../../src/io/turn_share.ts';

it('spreads steps of work over event-loop turns, and keeps their order', () => {
  let nowMs = 0;
  const later: (() => void)[] = [];
  const share = new TurnShare({ monotonicMs: () => nowMs, later: (task) => later.push(task) });
  const turns: number[][] = [[]];
  for (const [step, ms] of [0.5, 0.5, 9, 0.1, 0.1].entries()) {
    share.run(() => {
      turns.at(-1)?.push(step);
      nowMs += ms;
    });
  }
  for (const task of later) {
    turns.push([]);
    task();
  }
  expect(turns).toEqual([[0, 1], [2], [3, 4], []]);
});
