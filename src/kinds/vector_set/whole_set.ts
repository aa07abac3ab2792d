/**
 * COPY and MEMORY USAGE of a vector set. Both read many elements, so both are bounded and work in slices. Either may be part of a
 * log entry, so its result depends on the live records alone, never on how a replica's tables hold them.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { Head } from '../../kv/records/stored_value.ts';
import { type OfKey, TRANSACTION_VALUE_BYTES_MAX, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { FLOAT_BYTES } from '../../vector/floats.ts';
import { Collection } from './collection.ts';
import { lastNumberOf, liveKey, liveRange, StoredChange, VECTOR_SET_TAG } from './records.ts';
import { findSet } from './set_points.ts';

/** A copy is one log entry: it must fit into memory, and other writes wait for it. */
const COPY_BYTES_MAX = TRANSACTION_VALUE_BYTES_MAX;
/** Each element counts this much more, which bounds the number of small ones. */
const ELEMENT_OVERHEAD_BYTES = 256;
const TOO_LARGE = errorResult(
  'invalid',
  `the vector set has more than ${COPY_BYTES_MAX} bytes (max copied set bytes): use export and import`,
);
/** MEMORY USAGE reads at most this many elements and about this many bytes, and extrapolates from them. */
const SAMPLES_MAX = 1000;
const SAMPLED_BYTES_MAX = VALUE_BYTES_MAX;
/** The iterator passes at most this many records of removed elements between two yields. */
const STEP_RECORDS = size('vector-step-records', 16, 2);
/** Adding an element costs about as much as writing this many records. */
const RECORDS_PER_ELEMENT = 6;

/** What a copy counts towards its limit, without names and attributes, which only a scan can count. */
export function leastCopiedBytes(keys: LiveKeys, key: OfKey): number {
  const { size, spec } = existingSet(keys, key);
  return size * (ELEMENT_OVERHEAD_BYTES + spec.dimensions * FLOAT_BYTES);
}

/** Reads all elements before it writes one, so a set that is too large leaves nothing behind. */
export function* copySet(keys: LiveKeys, key: OfKey): Work<Head | Result> {
  let bytes = leastCopiedBytes(keys, key);
  if (bytes > COPY_BYTES_MAX) return TOO_LARGE;
  const set = existingSet(keys, key);
  const records: Uint8Array[] = [];
  yield* eachElement(keys, set, 0, (record) => {
    const { name, attributes } = new StoredChange(record);
    bytes += name.length + attributes.length;
    records.push(new Uint8Array(record));
    return bytes <= COPY_BYTES_MAX;
  });
  if (bytes > COPY_BYTES_MAX) return TOO_LARGE;
  const copy = Collection.create(keys.cells, set.spec);
  copy.inputDimensions = set.inputDimensions;
  for (const record of records) {
    copy.put(keys.cells, new StoredChange(record));
    yield RECORDS_PER_ELEMENT * recordCost(0, record.length);
  }
  copy.save(keys.cells);
  return { tag: VECTOR_SET_TAG, collection: copy.id };
}

/** The bytes of vectors, names and attributes. For a large set, the last two are estimated from evenly spread elements. */
export function* setBytes(keys: LiveKeys, key: OfKey): Work<number> {
  const set = existingSet(keys, key);
  const stride = set.size <= SAMPLES_MAX ? 0 : Math.floor(set.sequence / SAMPLES_MAX);
  const seen = { elements: 0, bytes: 0, nameBytes: 0, withAttributes: 0, attributeBytes: 0 };
  yield* eachElement(keys, set, stride, (record) => {
    const { name, attributes } = new StoredChange(record);
    seen.bytes += record.length;
    seen.nameBytes += name.length;
    seen.withAttributes += Math.sign(attributes.length);
    seen.attributeBytes += attributes.length;
    return ++seen.elements < SAMPLES_MAX && seen.bytes < SAMPLED_BYTES_MAX;
  });
  return (
    set.size * set.spec.dimensions * FLOAT_BYTES +
    Math.round((seen.nameBytes * set.size) / (seen.elements || 1)) +
    Math.round((seen.attributeBytes * set.withAttributes) / (seen.withAttributes || 1))
  );
}

/**
 * Visits live records, oldest first, until `visit` returns false. The record is a view that `visit` must not keep.
 * @param stride The n-th record visited has a sequence number of at least n times this. 0 visits all.
 */
function* eachElement(
  keys: LiveKeys,
  { id }: Collection,
  stride: number,
  visit: (record: Uint8Array) => boolean,
): Work<void> {
  if (keys.cells.prepareIterator !== undefined) yield* keys.cells.prepareIterator();
  using iterator = keys.cells.iterator(liveRange(id, 0));
  for (let next = stride; ;) {
    const state = iterator.nextWithin(STEP_RECORDS.value);
    if (state === 'end') return;
    let bytes = 0;
    if (state === 'key') {
      const record = iterator.value();
      bytes = record.length;
      keys.touchedBytes += bytes;
      if (!visit(record)) return;
      next += stride;
      if (next > lastNumberOf(iterator.key()) + 1) iterator.seek(liveKey(id, next));
    }
    yield STEP_RECORDS.value + recordCost(0, 2 * bytes);
  }
}

function existingSet(keys: LiveKeys, key: OfKey): Collection {
  const set = findSet(keys, key);
  assert(set !== null, 'the caller has found the vector set');
  return set;
}
