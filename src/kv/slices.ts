/**
 * Cuts `Work` into slices of some milliseconds. Costs are estimated from sizes, in microseconds, and not read from a clock: the
 * simulator then cuts work where a real node does.
 */
import { maybe } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Result } from './requests/result.ts';
import { cancel, finish, type Work } from './work.ts';

export const SLICE_COST = 8000;
/** Hot loops yield only after this cost, because each yield passes through all generators above. */
export const UNREPORTED_COST = size('unreported-cost', 256, 0);

/** The cost of finding or writing one record. A key is compared many times; a value is checked or copied. */
export function recordCost(keyBytes: number, valueBytes: number): number {
  return 2 + keyBytes / 16 + valueBytes / 1024;
}

/** Short commands return their result directly, to avoid the cost of a generator. */
export type ResultOrWork = Result | Work<Result>;

export function isWork<T extends object | null>(started: T): started is Extract<T, Work<unknown>> {
  // V8 caches this load for any number of shapes, but not `'next' in started`.
  return (started as Partial<Work<unknown>> | null)?.next !== undefined;
}

export function finished(started: ResultOrWork): Result {
  return isWork(started) ? finish(started) : started;
}

export class Slices<T> {
  readonly work: Work<T>;
  /** The cost of the last slice. */
  cost = 0;
  /** The last slice ended because the work waits for something else. */
  isWaiting = false;

  constructor(work: Work<T>) {
    this.work = work;
  }

  /** Runs one slice. */
  next(): T | 'unfinished' {
    this.cost = 0;
    for (;;) {
      const next = this.work.next();
      if (next.done === true) return next.value;
      this.isWaiting = next.value === 'wait';
      if (next.value === 'wait') return 'unfinished';
      this.cost += next.value;
      if (this.cost >= SLICE_COST || maybe('short-slice')) return 'unfinished';
    }
  }
}

/** Returns the work's result if it finishes within one time slice. Otherwise cancels it and returns null. */
export function firstSlice(work: Work<Result>): Result | null {
  const result = new Slices(work).next();
  if (result !== 'unfinished') return result;
  cancel(work);
  return null;
}

/** Calls `visit` for each key until it returns a result. `visit` must not keep views of the store's memory. */
export function* eachKey(
  keys: { readonly touchedBytes: number },
  names: readonly Uint8Array[],
  visit: (name: Uint8Array, at: number) => Result | null,
): Work<Result | null> {
  for (let at = 0; at < names.length; at++) {
    const before = keys.touchedBytes;
    const result = visit(names[at], at);
    if (result !== null) return result;
    yield recordCost(names[at].length, keys.touchedBytes - before);
  }
  return null;
}
