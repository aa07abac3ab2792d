/** Loops over the bytes of long values. The store's memory is invalid after a pause, so they work on copies. */

import { size } from '../../base/sizes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';

const SLICE_BYTES = size('string-slice-bytes', 64 * 1024, 64);
/** A simple loop passes about this many bytes in a microsecond. */
export const BYTES_PER_COST = 256;
export const EMPTY: Uint8Array = new Uint8Array(0);

/** Calls `visit` for consecutive parts of `[0, length)`. Each but the last has a multiple of 8 bytes. */
export function* inSlices(length: number, visit: (from: number, to: number) => void): Work<void> {
  for (let from = 0; from < length; from += SLICE_BYTES.value) {
    const to = Math.min(length, from + SLICE_BYTES.value);
    visit(from, to);
    yield (to - from) / BYTES_PER_COST;
  }
}

/** A copy of `value`, filled with zeros to at least `length` bytes. */
export function padded(keys: LiveKeys, value: Uint8Array, length: number): Uint8Array {
  const copy = new Uint8Array(Math.max(value.length, length));
  copy.set(value);
  // Count the added bytes too: a large offset lets a short log entry create a long value.
  keys.touchedBytes += copy.length - value.length;
  return copy;
}
