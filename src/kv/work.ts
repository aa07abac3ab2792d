/**
 * Long work as a generator, so that its caller can spread it over several turns of the event loop. It yields what it has cost
 * since the last yield, in the steps of a script (about a microsecond each), or `wait` when it depends on something else and
 * is best resumed a little later. Work that is given up is ended by `return`, which frees what it holds.
 */
export type Work<T> = Generator<number | 'wait', T, void>;

/** Runs work that never waits to its end. `onCost` may throw to end it early. */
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
