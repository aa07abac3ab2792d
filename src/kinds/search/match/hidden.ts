/**
 * Keeps the limits of a query from telling a restricted user about the documents that it may not read. The work and the memory of
 * finding its matches depend on those. They are sliced and admitted as anybody's, but lead to no timeout and no refusal. Flat rates
 * for what the user may read take their place.
 */

import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { IndexView } from './index_view.ts';

/** For steps whose work depends on hidden documents. */
export function amidHidden<T>(view: IndexView, steps: Steps<T>): Steps<T> {
  return view.isRestricted ? unbilled(view.reading, steps) : steps;
}

/** Bills a restricted user for a part of such steps that hidden documents cannot change. */
export function billShown(view: IndexView, work: number): void {
  if (view.isRestricted) view.reading.billedWork += work;
}

/** For sets of shown documents. Their pages depend on the ids, between which hidden documents lie. */
export function memoryOfSets({ isRestricted, reading }: IndexView): Holder {
  return isRestricted ? { hold: (bytes) => reading.memory.holdBounded(bytes) } : reading;
}

/** The flat rate that bounds such sets, if a query may have any number of them. */
export function holdShown(view: IndexView, bytes: number): void {
  if (view.isRestricted) view.reading.hold(bytes);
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
