/**
 * The queue of **stale keys**. An entry writes only so much for the indexes, since a replica must hold all its writes in memory. It
 * queues the keys that it has no room for, and ticks index them. Meanwhile a search allows for them, as it does for expired keys.
 *
 * A record of the queue is a **batch**: the highest id of an index that needs it, then store keys, each after its length.
 */

import { size } from '../../../base/sizes.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { newCollectionId } from '../../../kv/records/collections.ts';
import type { Cells } from '../../../kv/records/key_value_store.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { idText, Records } from '../records.ts';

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

/** It decides what an entry writes, so all replicas must have the same value. */
const BATCH_KEYS = size('search-stale-batch-keys', 512, 2);
const BATCH_BYTES = 64 * 1024;

/** Returns the longer queue. */
export function* queueKeys(
  cells: Cells,
  old: StaleKeys | null,
  { lastIndex, keys }: StaleBatch,
): Work<StaleKeys> {
  const queue = old ?? { id: newCollectionId(cells), first: 0, end: 0, index: 0, doneKeys: 0 };
  const records = new Records(cells, queue.id);
  let { end } = queue;
  for (let at = 0; at < keys.length; ) {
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

export function readBatch(cells: Cells, { id }: StaleKeys, number: number): StaleBatch {
  const bytes = new Uint8Array(new Records(cells, id).need(idText(number)));
  const reader = new VarintReader(bytes);
  const lastIndex = reader.read();
  const keys: Uint8Array[] = [];
  while (reader.offset < bytes.length) {
    const length = reader.read();
    keys.push(bytes.subarray(reader.offset, reader.offset + length));
    reader.offset += length;
  }
  return { lastIndex, keys };
}

/** Returns the rest of the queue, if any. */
export function dropFirstBatch(cells: Cells, queue: StaleKeys): StaleKeys | null {
  new Records(cells, queue.id).delete(idText(queue.first));
  return queue.first + 1 === queue.end ? null : { ...queue, first: queue.first + 1, index: 0, doneKeys: 0 };
}
