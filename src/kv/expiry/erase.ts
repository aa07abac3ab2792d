/**
 * Drops buckets with a range tombstone, so the cost does not grow with their keys.
 *
 * A key that holds a collection owns records outside the range. So it is written again, hidden by a marker, for the sweep to delete.
 * The expiry index is ordered by time, not by bucket: it is erased if no client key is left, and otherwise pruned later
 * (`expiry_index.ts`).
 */

import { sometimes } from '../../base/rare.ts';
import { decodeOwner, keyAfter, keysIn, ownerKey } from '../records/collections.ts';
import { bucketOf, bucketRange, userRange } from '../records/key_space.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { encodeWithHead, NEVER } from '../records/stored_value.ts';
import type { Upkeep } from '../records/upkeep.ts';
import { SYSTEM_BUCKET } from '../requests/request.ts';
import { clearExpiryIndex } from './expiry_index.ts';
import { dropBucket, firstExpiry, storedBuckets } from './sweep.ts';

/** The most collections that one drop handles at once. Keys after the last of them are deleted later, by the sweep. */
export const ERASED_SETS_MAX = 2048;
/** The system bucket's name begins with a blank, so it sorts before every name that a client can give. */
const CLIENT_RANGE = { gte: bucketRange(SYSTEM_BUCKET).lt, lt: userRange.lt };
const EMPTY = new Uint8Array(0);

/** @param bucket Null: all buckets of clients. */
export function eraseBuckets(store: Upkeep, keys: LiveKeys, bucket: string | null): void {
  sometimes('a bucket is erased by a range tombstone');
  const range = bucket === null ? CLIENT_RANGE : bucketRange(bucket);
  const owners = store.ownersIn(range, ERASED_SETS_MAX);
  const isCutShort = owners.length === ERASED_SETS_MAX;
  store.counts?.endIn(range);
  store.unwatched.deleteRange(range.gte, isCutShort ? keyAfter(owners[owners.length - 1]) : range.lt);
  for (const follower of store.followers) follower.onErased?.(bucket);
  if (Number.isFinite(firstExpiry(store)) && (bucket === null || keysIn(store, CLIENT_RANGE, 1).length === 0))
    clearExpiryIndex(store, keys);
  for (const key of owners) {
    const head = decodeOwner(store.get(ownerKey(key)));
    store.unwatched.put(key, encodeWithHead(head, EMPTY, keys.revision, NEVER));
  }
  const unswept =
    isCutShort && bucket === null ? storedBuckets(store) : owners.map((key) => bucketOf(key).bucket);
  for (const name of new Set(unswept)) dropBucket(keys, name);
}
