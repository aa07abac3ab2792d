/**
 * Drops buckets with a range tombstone, so the cost does not grow with their keys. Only erasing entries do this (see
 * `write_codec.ts`); other entries leave a marker and the work to `sweep.ts`.
 *
 * What belongs to the keys goes too. A JSON vector index starts again, empty. Each vector set owns records elsewhere, so its
 * key stays, hidden under a marker, for the sweep. The expiry index is ordered by time, not by bucket: it is erased if no
 * client key is left, and otherwise pruned later (`expiry_index.ts`).
 */
import { sometimes } from '../base/rare.ts';
import { keysIn } from '../kinds/vector_set/collection.ts';
import { keyAfter } from '../kinds/vector_set/records.ts';
import type { VectorUpkeep } from '../kinds/vector_set/upkeep.ts';
import { clearExpiryIndex } from './expiry_index.ts';
import { bucketOf, bucketRange, userRange } from './key_space.ts';
import type { LiveKeys } from './live_keys.ts';
import { SYSTEM_BUCKET } from './request.ts';
import { encodeStoredSet, NEVER } from './stored_value.ts';
import { dropBucket, firstExpiry, storedBuckets } from './sweep.ts';

/** One entry handles so many vector sets. The keys after the last of them are left to the sweep. */
export const ERASED_SETS_MAX = 2048;
/** The system bucket's name begins with a blank, so it sorts before every name that a client can give. */
const CLIENT_RANGE = { gte: bucketRange(SYSTEM_BUCKET).lt, lt: userRange.lt };

/** @param bucket Null: all buckets of clients. */
export function eraseBuckets(store: VectorUpkeep, keys: LiveKeys, bucket: string | null): void {
  sometimes('a bucket is erased by a range tombstone');
  const range = bucket === null ? CLIENT_RANGE : bucketRange(bucket);
  const sets = store.setsIn(range, ERASED_SETS_MAX);
  const isCutShort = sets.length === ERASED_SETS_MAX;
  store.unwatched.deleteRange(range.gte, isCutShort ? keyAfter(sets[sets.length - 1].key) : range.lt);
  store.emptyIndexes(bucket);
  if (Number.isFinite(firstExpiry(store)) && (bucket === null || keysIn(store, CLIENT_RANGE, 1).length === 0))
    clearExpiryIndex(store, keys);
  for (const { key, id } of sets) store.unwatched.put(key, encodeStoredSet(id, keys.revision, NEVER));
  const unswept =
    isCutShort && bucket === null ? storedBuckets(store) : sets.map(({ key }) => bucketOf(key).bucket);
  for (const name of new Set(unswept)) dropBucket(keys, name);
}
