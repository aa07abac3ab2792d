/** Runs a task's steps on the real clock, for callers that use promises. */
import { runSteps, type Steps } from '../steps.ts';
import { NodeClock } from './clock.ts';

/** @param whyStop As for `runSteps`. */
export function runToEnd<T>(steps: Steps<T>, whyStop: () => Error | null = () => null): Promise<T> {
  return new Promise((resolve, reject) => {
    runSteps(steps, new NodeClock(), whyStop, (outcome) =>
      outcome.ok ? resolve(outcome.value) : reject(outcome.error),
    );
  });
}
