/** The ways in which the concurrent tasks of a backup wait: for time, for each other, and for work begun earlier. */
import type { Outcome } from '../base/errors.ts';
import type { Clock } from '../io/clock.ts';
import { runSteps, type Steps } from '../io/steps.ts';

export class Waits {
  readonly #clock: Clock;
  readonly #wakers = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Makes each waiting task check its condition again, or notice that it must stop. */
  wake(): void {
    for (const waker of [...this.#wakers]) waker();
  }

  /** Returns whether the condition came true in time. Whoever changes it must call `wake`. */
  *until(condition: () => boolean, timeoutMs = Number.POSITIVE_INFINITY): Steps<boolean> {
    const clock = this.#clock;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    while (!condition()) {
      const leftMs = deadlineMs - clock.monotonicMs();
      if (leftMs <= 0) return false;
      yield (done) => {
        const waker = (): void => {
          this.#wakers.delete(waker);
          timer?.cancel();
          clock.later(() => done(null));
        };
        const timer = Number.isFinite(leftMs) ? clock.after(Math.ceil(leftMs), waker) : null;
        this.#wakers.add(waker);
      };
    }
    return true;
  }

  *pause(ms: number): Steps<void> {
    yield* this.until(() => false, ms);
  }
}

/** Begins an operation at once. The steps wait for its outcome, and need not be run. */
export function begin<Ending extends object>(
  start: (done: (outcome: Ending) => void) => void,
): Steps<Ending> {
  let outcome: Ending | null = null;
  let onOutcome = (): void => {};
  start((found) => {
    outcome = found;
    onOutcome();
  });
  return (function* (): Steps<Ending> {
    while (outcome === null) {
      yield (done) => {
        onOutcome = () => done(null);
      };
    }
    return outcome;
  })();
}

/** Begins a task at once, like `begin`. */
export function beginSteps<Value>(clock: Clock, steps: Steps<Value>): Steps<Outcome<Value>> {
  return begin((done) => runSteps(steps, clock, () => null, done));
}
