/**
 * Runs long I/O tasks that are written as generators. A task yields null to let the event loop run, or yields an operation
 * to wait for it. An operation's error is thrown at that `yield`. The same task runs on the real disk and in the simulator,
 * which can crash it between any two steps.
 */
import { type Outcome, toError } from '../base/errors.ts';
import type { Clock } from './clock.ts';

type Done = (error: Error | null) => void;

/** Starts an operation, and calls `done` once, asynchronously. */
export type Wait = (done: Done) => void;

export type Steps<T> = Generator<Wait | null, T, void>;

/** Waits for an operation's value. `close` disposes of the value if the task is stopped before receiving it. */
export function* resultOf<T>(
  start: (done: (outcome: Outcome<T>) => void) => void,
  close: (value: T) => void,
): Steps<T> {
  let outcome: Outcome<T> | null = null;
  const found = (): Outcome<T> | null => outcome;
  try {
    yield (done) =>
      start((result) => {
        outcome = result;
        done(result.ok ? null : result.error);
      });
  } catch (error) {
    const unused = found();
    if (unused?.ok === true) close(unused.value);
    throw error;
  }
  const result = found();
  if (result?.ok !== true) throw new Error('a step has ended without a value');
  return result.value;
}

/**
 * Runs a task, and calls `done` asynchronously with its result or error.
 * @param whyStop Polled between steps. Its error is thrown at the task's `yield`, so that the task can clean up.
 */
export function runSteps<T>(
  steps: Steps<T>,
  clock: Clock,
  whyStop: () => Error | null,
  done: (outcome: Outcome<T>) => void,
): void {
  /** Never stop a task before its first step: it could not clean up. */
  let hasBegun = false;
  let hasStopped = false;
  let isOver = false;
  const end = (outcome: Outcome<T>): void => {
    isOver = true;
    done(outcome);
  };
  const proceed = (error: Error | null): void => {
    if (isOver) return;
    // Stop a task only once, so that its cleanup can finish.
    const reason = error ?? (hasStopped || !hasBegun ? null : whyStop());
    hasBegun = true;
    if (error === null && reason !== null) hasStopped = true;
    let next: IteratorResult<Wait | null, T>;
    try {
      next = reason === null ? steps.next() : steps.throw(reason);
    } catch (thrown) {
      end({ ok: false, error: toError(thrown) });
      return;
    }
    if (next.done === true) end({ ok: true, value: next.value });
    else if (next.value === null) clock.later(() => proceed(null));
    else begin(next.value);
  };
  const begin = (wait: Wait): void => {
    try {
      wait(proceed);
    } catch (thrown) {
      proceed(toError(thrown));
    }
  };
  clock.later(() => proceed(null));
}
