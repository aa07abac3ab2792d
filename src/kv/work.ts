/**
 * Long work as a generator, so that the caller can spread it over turns of the event loop. It yields its cost since the last
 * yield, in script steps of about a microsecond, or `wait` to be resumed a little later. Calling `return` cancels the work
 * and frees its resources.
 */
export type Work<T> = Generator<number | 'wait', T, void>;

/** Runs the work to completion without pausing. The work must not need to wait. `onCost` may throw to stop it. */
export function finish<T>(work: Work<T>, onCost: (steps: number) => void = () => {}): T {
  try {
    for (;;) {
      const next = work.next();
      if (next.done === true) return next.value;
      if (next.value !== 'wait') onCost(next.value);
    }
  } finally {
    cancel(work);
  }
}

/** Idempotent, and harmless once the work has ended. */
export function cancel(work: Work<unknown>): void {
  work.return(undefined);
}

/** For a function that has done its work at once, and so needs no generator. */
export const DONE: Work<void> = (function* () {})();
