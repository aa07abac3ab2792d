/** Enforces TIMEOUT. The core has no clock, so a query's time is the work that its steps estimate and bill for themselves. */

import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';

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
