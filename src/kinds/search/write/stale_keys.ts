/**
 * The queue of **stale keys**. An entry writes only so much for the indexes, since a replica must hold all its writes in memory. It
 * queues the keys that it has no room for, and ticks index them. Meanwhile a search allows for them, as it does for expired keys.
 *
 * A record of the queue is a **batch**: the highest id of an index that needs it, then store keys, each after its length. The batch
 * of a deleted range is for one index: 0, that index's id, then the range's bounds. It stands for all keys that the index has there.
 */

import { size } from '../../../base/sizes.ts';
import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { compareBytes } from '../../../codec/bytes.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { keysIn, newCollectionId } from '../../../kv/records/collections.ts';
import { keyInStoreKey, storeKey } from '../../../kv/records/key_space.ts';
import type { Cells, KeyRange } from '../../../kv/records/key_value_store.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import type { SearchIndex } from '../define/definition.ts';
import { idText, Part, Records } from '../records.ts';

export interface StaleKeys {
  /** The collection of the batches, and their numbers `[first, end)`. */
  readonly id: number;
  readonly first: number;
  readonly end: number;
  /** The indexes with lower ids have had the first batch, and this one has had so many of its keys. */
  readonly index: number;
  readonly doneKeys: number;
}

declare module '../../../kv/records/live_keys.ts' {
  interface Catalogue {
    readonly staleKeys?: StaleKeys | null;
  }
}

export interface StaleBatch {
  readonly lastIndex: number;
  readonly keys: readonly Uint8Array[];
}

export interface StaleRange extends Required<KeyRange> {
  readonly index: number;
}

/** It decides what an entry writes, so all replicas must have the same value. */
const BATCH_KEYS = size('search-stale-batch-keys', 512, 2);
const BATCH_BYTES = 64 * 1024;

/** A deleted range with up to so many keys lists them. */
export function listedKeysMax(): number {
  return 2 * BATCH_KEYS.value;
}

/** Returns the longer queue. */
export function queueRange(cells: Cells, old: StaleKeys | null, range: StaleRange): StaleKeys {
  const queue = old ?? newQueue(cells);
  putRange(cells, queue, queue.end, range);
  return { ...queue, end: queue.end + 1 };
}

export function putRange(
  cells: Cells,
  { id }: StaleKeys,
  number: number,
  { index, gte, lt }: StaleRange,
): void {
  const batch = new ByteWriter(64);
  batch.varint(0);
  batch.varint(index);
  for (const key of [gte, lt]) {
    batch.varint(key.length);
    batch.range(key, 0, key.length);
  }
  new Records(cells, id).put(idText(number), batch.view());
}

/** The first store keys of the range that the index has as documents, or as skipped. */
export function indexedKeysIn(
  cells: Cells,
  { id, bucket }: SearchIndex,
  { gte, lt }: Required<KeyRange>,
): Uint8Array[] {
  const records = new Records(cells, id);
  const keysOf = (part: string): Uint8Array[] =>
    keysIn(
      cells,
      { ...records.range(part), gte: records.key(part + byteTextOf(keyInStoreKey(gte))) },
      BATCH_KEYS.value,
    )
      .map((record) => storeKey(bucket, bytesOfText(records.nameAfter(part, record))))
      .filter((key) => compareBytes(key, lt) < 0);
  return [...keysOf(Part.Document), ...keysOf(Part.Skipped)].sort(compareBytes).slice(0, BATCH_KEYS.value);
}

function newQueue(cells: Cells): StaleKeys {
  return { id: newCollectionId(cells), first: 0, end: 0, index: 0, doneKeys: 0 };
}

/** Returns the longer queue. */
export function* queueKeys(
  cells: Cells,
  old: StaleKeys | null,
  { lastIndex, keys }: StaleBatch,
): Work<StaleKeys> {
  const queue = old ?? newQueue(cells);
  const records = new Records(cells, queue.id);
  let { end } = queue;
  for (let at = 0; at < keys.length;) {
    const batch = new ByteWriter(1024);
    batch.varint(lastIndex);
    for (
      const last = Math.min(keys.length, at + BATCH_KEYS.value);
      at < last && batch.length < BATCH_BYTES;
      at++
    ) {
      batch.varint(keys[at].length);
      batch.range(keys[at], 0, keys[at].length);
    }
    records.put(idText(end++), batch.view());
    yield recordCost(0, 4 * batch.length);
  }
  return { ...queue, end };
}

export function readBatch(cells: Cells, { id }: StaleKeys, number: number): StaleBatch | StaleRange {
  const bytes = new Uint8Array(new Records(cells, id).need(idText(number)));
  const reader = new VarintReader(bytes);
  const lastIndex = reader.read();
  const index = lastIndex === 0 ? reader.read() : null;
  const keys: Uint8Array[] = [];
  while (reader.offset < bytes.length) {
    const length = reader.read();
    keys.push(bytes.subarray(reader.offset, reader.offset + length));
    reader.offset += length;
  }
  return index === null ? { lastIndex, keys } : { index, gte: keys[0], lt: keys[1] };
}

/** Returns the rest of the queue, if any. */
export function dropFirstBatch(cells: Cells, queue: StaleKeys): StaleKeys | null {
  new Records(cells, queue.id).delete(idText(queue.first));
  return queue.first + 1 === queue.end ? null : { ...queue, first: queue.first + 1, index: 0, doneKeys: 0 };
}
