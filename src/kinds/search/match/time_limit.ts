/**
 * Enforces TIMEOUT. The core has no clock, so a query's time is the work that its steps estimate for themselves.
 *
 * A restricted user must learn nothing about hidden documents from a timeout or an `execution_time`. But the work of finding its
 * matches depends on them. So that work is sliced but not **billed**, and flat rates for what the user may read take its place.
 */

import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { IndexView } from './index_view.ts';

/** @throws Refused */
export function* withinTime<T>(
  reading: Reading,
  timeoutMs: number,
  steps: Steps<T>,
): Steps<[T, workMs: number]> {
  const before = reading.billedWork;
  try {
    for (; ; yield) {
      const next = steps.next();
      const workMs = (reading.billedWork - before) / 1e6;
      // Also after the last step, since hidden documents decide where the steps end.
      if (workMs >= timeoutMs)
        throw new Refused(`Timeout limit was reached: the query takes more than ${timeoutMs} ms`);
      if (next.done === true) return [next.value, workMs];
    }
  } finally {
    steps.return(undefined as T);
  }
}

/** For steps whose work depends on documents that the user may not read. */
export function amidHidden<T>(view: IndexView, steps: Steps<T>): Steps<T> {
  return view.isRestricted ? unbilled(view.reading, steps) : steps;
}

/** Bills a restricted user for a part of such steps that hidden documents cannot change. */
export function billShown(view: IndexView, work: number): void {
  if (view.isRestricted) view.reading.billedWork += work;
}

function* unbilled<T>(reading: Reading, steps: Steps<T>): Steps<T> {
  const { isBilled } = reading;
  reading.isBilled = false;
  try {
    return yield* steps;
  } finally {
    reading.isBilled = isBilled;
  }
}
