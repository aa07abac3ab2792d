/** The read that tells which waiters of a key would get something, and its limits. */

import { size } from '../../../base/sizes.ts';
import type { OfKey, Point, RequestOf } from '../../../kv/requests/request.ts';

/** One check tries at most this many waiters, and about this many bytes of their requests. */
export const CHECKED_WAITERS = size('checked-waiters', 128, 2);
export const CHECKED_BYTES = 256 * 1024;
/** A turn begins no further check after this long. */
export const TURN_MS = 8;

export function readinessOf(
  { bucket, key }: OfKey,
  waiters: readonly { readonly request: Point }[],
): RequestOf<'readiness'> {
  return { type: 'readiness', bucket, key, points: waiters.map(({ request }) => request) };
}
