/**
 * The records of collections. A value that is too large for one record keeps its members under a collection id, not under its key,
 * so RENAME moves one record. `upkeep.ts` frees the members when no key holds the id any more.
 *
 * | key             | value                                                                     |
 * | `00 'u'`        | the last collection id handed out                                         |
 * | `00 'u' id`     | the collection's header, if its kind keeps one apart from the key         |
 * | `00 'v' id ...` | a member; the kind chooses the rest of the key                            |
 * | `00 'v' id`     | empty: the collection has had many records, see `markLarge`               |
 * | `00 'w'`        | the catalogue, as MessagePack                                             |
 * | `00 'w' key`    | owner record: the id that this store key holds, then its tag unless that is 1 |
 *
 * A number in a key is a length byte and then its bytes, big-endian, because short keys are found faster.
 */

import { decode, encode } from '@msgpack/msgpack';
import { size } from '../../base/sizes.ts';
import { concatBytes, copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { Owner, systemKey } from './key_space.ts';
import type { Cells, KeyRange, KeyValueStore, StoreView } from './key_value_store.ts';
import { valueKinds } from './kind.ts';
import type { Catalogue } from './live_keys.ts';
import type { Head } from './stored_value.ts';
import { PLAIN } from './stored_value.ts';

/** Fewer records than this are deleted one by one, because many range tombstones slow every read. Replicas must agree on it. */
export const RANGE_RECORDS = size('erased-range-records', 1024, 8);
/** The type tag assumed when an owner record has none. The first format had no tag, as only one type had members. */
const IMPLIED_TAG = 1;

export const lastIdKey = systemKey(Owner.Collection, 0);
export const catalogueKey = systemKey(Owner.Catalogue, 0);

export function newCollectionId(cells: Cells): number {
  const id = leadingVarint(cells.get(lastIdKey)) + 1;
  cells.put(lastIdKey, pack([id]));
  return id;
}

export function memberKey(id: number, member: Uint8Array): Uint8Array {
  const key = blankMemberKey(id, member.length);
  key.set(member, key.length - member.length);
  return key;
}

/** A member key whose last `bytes` bytes the caller fills in. */
export function blankMemberKey(id: number, bytes: number): Uint8Array {
  const key = systemKey(Owner.Members, numberBytes(id) + bytes);
  writeNumber(key, 2, id);
  return key;
}

/** By the length of the two numbers. */
const lentRecordKeys = Array.from({ length: 17 }, (_none, length) => systemKey(Owner.Members, length));

/** The key of a collection's numbered record, in memory that the next call may write over. */
export function lentRecordKey(id: number, number: number): Uint8Array {
  const key = lentRecordKeys[numberBytes(id) + numberBytes(number)];
  writeNumber(key, writeNumber(key, 2, id), number);
  return key;
}

export function memberRange(id: number): Required<KeyRange> {
  return { gte: blankMemberKey(id, 0), lt: blankMemberKey(id + 1, 0) };
}

/** Has the collection freed by a range tombstone, without a scan. A scan would pass the tombstones of all its former records. */
export function markLarge(cells: Cells, id: number): void {
  cells.put(blankMemberKey(id, 0), new Uint8Array(0));
}

export function eraseCollection(store: KeyValueStore, id: number): Work<void> {
  const range = memberRange(id);
  return store.has(range.gte)
    ? eraseRecords(store, range, RANGE_RECORDS.value)
    : eraseUncounted(store, range);
}

export function ownerKey(key: Uint8Array): Uint8Array {
  const whole = systemKey(Owner.Catalogue, key.length);
  whole.set(key, 2);
  return whole;
}

/** One reusable buffer for each common key length. */
const lentOwnerKeys = Array.from({ length: 128 }, (_none, length) => systemKey(Owner.Catalogue, length));

/** As `ownerKey`, in memory that the next call may write over. */
export function lentOwnerKey(key: Uint8Array): Uint8Array {
  if (key.length >= lentOwnerKeys.length) return ownerKey(key);
  const whole = lentOwnerKeys[key.length];
  copyRange(whole, 2, key, 0, key.length);
  return whole;
}

export function encodeOwner({ tag, collection }: Head): Uint8Array {
  return pack(tag === IMPLIED_TAG ? [collection] : [collection, tag]);
}

/** Decodes the record that says which collection a key holds. A missing record means that it holds none. */
export function decodeOwner(bytes: Uint8Array | null): Head {
  if (bytes === null) return PLAIN;
  const reader = new VarintReader(bytes, 0);
  const collection = reader.read();
  return { tag: reader.offset < bytes.length ? reader.read() : IMPLIED_TAG, collection };
}

export function emptyCatalogue(): Catalogue {
  return Object.assign({ sets: 0 }, ...valueKinds().map((kind) => kind.catalogue));
}

export function loadCatalogue(store: StoreView): Catalogue {
  const bytes = store.get(catalogueKey);
  return { ...emptyCatalogue(), ...(bytes && (decode(new Uint8Array(bytes)) as Catalogue)) };
}

export function saveCatalogue(cells: Cells, catalogue: Catalogue): void {
  cells.put(catalogueKey, encode(catalogue, { sortKeys: true }));
}

/** Deletes a range that holds at most `recordsMax` records. */
export function* eraseRecords(
  store: KeyValueStore,
  range: Required<KeyRange>,
  recordsMax: number,
): Work<void> {
  if (recordsMax >= RANGE_RECORDS.value) {
    store.deleteRange(range.gte, range.lt);
    return;
  }
  const keys: Uint8Array[] = [];
  const iterator = store.iterator(range);
  try {
    while (iterator.next()) {
      keys.push(new Uint8Array(iterator.key()));
      yield 2 * recordCost(iterator.key().length, iterator.peek().length);
    }
  } finally {
    iterator.close();
  }
  for (const key of keys) store.delete(key);
}

/** Deletes a range whose size is not known. */
export function* eraseUncounted(store: KeyValueStore, range: Required<KeyRange>): Work<void> {
  const keys = keysIn(store, range, RANGE_RECORDS.value);
  if (keys.length === RANGE_RECORDS.value) store.deleteRange(range.gte, range.lt);
  else for (const key of keys) store.delete(key);
  yield 2 * keys.length * recordCost(range.gte.length, 0);
}

/** Copies of the first keys of a range. */
export function keysIn(
  store: StoreView,
  range: Parameters<StoreView['iterator']>[0],
  countMax = Number.POSITIVE_INFINITY,
): Uint8Array[] {
  const keys: Uint8Array[] = [];
  const iterator = store.iterator(range);
  try {
    while (keys.length < countMax && iterator.next()) keys.push(new Uint8Array(iterator.key()));
  } finally {
    iterator.close();
  }
  return keys;
}

/** Yields copies of the records of a range. */
export function* recordsIn(
  store: KeyValueStore,
  range: Parameters<KeyValueStore['iterator']>[0],
): Generator<[key: Uint8Array, value: Uint8Array]> {
  using iterator = store.iterator(range);
  while (iterator.next()) yield [new Uint8Array(iterator.key()), new Uint8Array(iterator.value())];
}

/** The lowest key above this one. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return concatBytes([key, new Uint8Array(1)]);
}

export function numberBytes(number: number): number {
  let bytes = 1;
  // Stop at eight bytes, since a damaged checkpoint may contain an arbitrarily large number.
  for (let above = 1; number >= above && bytes < 8; above *= 256) bytes++;
  return bytes;
}

/** Returns the offset after the number. */
export function writeNumber(key: Uint8Array, start: number, number: number): number {
  const end = start + numberBytes(number);
  key[start] = end - start - 1;
  for (let at = end - 1, rest = number; at > start; at--, rest = Math.floor(rest / 256)) key[at] = rest;
  return end;
}

/** Encodes the numbers as varints, followed by the byte strings. */
export function pack(numbers: readonly number[], ...parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const number of numbers) length += varintSize(number);
  for (const part of parts) length += part.length;
  const bytes = slabBytes(length);
  let at = 0;
  for (const number of numbers) at = writeVarint(bytes, at, number);
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** The varint at the start of a record; 0 if there is no record. */
export function leadingVarint(bytes: Uint8Array | null): number {
  return bytes === null ? 0 : new VarintReader(bytes, 0).read();
}
