/** Runs a task's steps for callers that use promises. */
import type { Clock } from '../clock.ts';
import { runSteps, type Steps } from '../steps.ts';
import { NodeClock } from './clock.ts';

/** @param whyStop As for `runSteps`. */
export function runToEnd<T>(
  steps: Steps<T>,
  whyStop: () => Error | null = () => null,
  clock: Clock = new NodeClock(),
): Promise<T> {
  return new Promise((resolve, reject) => {
    runSteps(steps, clock, whyStop, (outcome) =>
      outcome.ok ? resolve(outcome.value) : reject(outcome.error),
    );
  });
}
