import { STEPS_PER_POLL } from './search.ts';

/**
 * An `isOver` limit that counts search steps, not time, so that a seed always gets the same verdict.
 * Every search that is given the same function draws on the same budget.
 */
export function stepBudget(steps: number): () => boolean {
  let left = steps;
  return () => {
    left -= STEPS_PER_POLL;
    return left < 0;
  };
}
