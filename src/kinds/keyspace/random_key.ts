/**
 * RANDOMKEY without counting the keys. The store names a random record (`lsm/random_key.ts`), which may be dead or hidden from the
 * user. So the answer is a random number of live keys further on, going round at the bucket's end. That also evens out the store's
 * estimates in a small bucket. Keys after many dead records are drawn more often than others.
 */

import { fractions } from '../../base/fractions.ts';
import { size } from '../../base/sizes.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { keyInStoreKey, prefixRange } from '../../kv/records/key_space.ts';
import type { StoreView } from '../../kv/records/key_value_store.ts';
import { bytesOf, itemsOf } from '../../kv/requests/division.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';

const STEPS_MAX = size('random-key-page-keys', 16, 2);
const EMPTY: Uint8Array = new Uint8Array(0);

/** Yields page requests, and is resumed with their results. @throws CorruptionError, DiskError */
export function* drawKey(
  store: StoreView,
  { seed, ...read }: RequestOf<'random-key'>,
): Generator<RequestOf<'range'>, Result, Result> {
  const random = fractions(seed);
  const page = (from: Uint8Array, limit: number): RequestOf<'range'> => ({
    ...read,
    type: 'range',
    from,
    to: null,
    prefix: EMPTY,
    limit,
    answer: 'keys',
    order: 'ascending',
  });
  let steps = 1 + Math.floor(random() * STEPS_MAX.value);
  let keys = keysIn(yield page(drawStart(store, read, random()), steps));
  if (keys.length < steps) {
    // This page may cover the whole bucket, so the answer is null only if the bucket was empty at one moment.
    steps -= keys.length;
    keys = keysIn(yield page(EMPTY, steps));
  }
  const key = keys[steps - 1] ?? keys[Math.floor(random() * keys.length)];
  return { type: 'value', value: key === undefined ? null : bytesOf(key) };
}

function drawStart(
  store: StoreView,
  { bucket, visible }: Omit<RequestOf<'random-key'>, 'seed'>,
  random: number,
): Uint8Array {
  using iterator = store.iterator(prefixRange(bucket, new Visibility(visible).narrow(EMPTY)));
  const key = iterator.randomKey(random);
  return key === null ? EMPTY : keyInStoreKey(key);
}

function keysIn(page: Result): readonly Result[] {
  return itemsOf(itemsOf(page)[1]);
}
