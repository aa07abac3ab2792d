/**
 * The parameters and counters of a cuckoo filter. The first table has `buckets`, a power of two, and each further one `expansion`
 * times as many as the one before. The head is packed, little-endian:
 *
 *     items (8), buckets (8), deletes (8), tables (8), bucket size (2), iterations (2), expansion (2)
 */

import { EXPANSION_MAX } from '../bloom/filter_parts.ts';
import { PackedNumbers } from '../bloom/packed_numbers.ts';
import { ARRAY_BYTES_MAX } from '../collection/chunk_array.ts';

export interface CuckooHead {
  items: number;
  readonly buckets: number;
  /** Since the last compaction. */
  deletes: number;
  tables: number;
  readonly bucketSize: number;
  /** How many fingerprints an addition may move. */
  readonly iterations: number;
  /** A power of two, or 0 if the filter never grows. */
  readonly expansion: number;
}

export const HEAD_BYTES = 38;
export const BUCKET_SIZE_MAX = 255;
export const ITERATIONS_MAX = 65_535;
/** Redis' offsets in a table have 32 bits. */
export const TABLE_BYTES_MAX = 2 ** 32;
/** A lookup reads all tables without a pause. */
export const TABLES_MAX = 4096;

/** The offset of each table, and then the end of the last. Null if they pass a limit. */
export function boundsOf({ buckets, bucketSize, expansion }: CuckooHead, tables: number): number[] | null {
  if (tables > TABLES_MAX) return null;
  const bounds = [0];
  for (let at = 0, bytes = buckets * bucketSize; at < tables; at++, bytes *= expansion) {
    if (bytes === 0 || bytes > TABLE_BYTES_MAX || bounds[at] + bytes > ARRAY_BYTES_MAX) return null;
    bounds.push(bounds[at] + bytes);
  }
  return bounds;
}

/** The lowest power of two that is at least the number; 0 for 0. */
export function roundedUp(number: number): number {
  let power = Math.min(number, 1);
  while (power < number) power *= 2;
  return power;
}

export function encodeHead(head: CuckooHead): Uint8Array {
  const packed = new PackedNumbers(new Uint8Array(HEAD_BYTES));
  packed.write(8, head.items).write(8, head.buckets).write(8, head.deletes).write(8, head.tables);
  return packed.write(2, head.bucketSize).write(2, head.iterations).write(2, head.expansion).bytes;
}

export function decodeHead(encoded: Uint8Array): CuckooHead {
  const packed = new PackedNumbers(encoded);
  return {
    items: packed.read(8),
    buckets: packed.read(8),
    deletes: packed.read(8),
    tables: packed.read(8),
    bucketSize: packed.read(2),
    iterations: packed.read(2),
    expansion: packed.read(2),
  };
}

/** Like `boundsOf`, for a head that a client has given. Null unless it is that of a filter that can be served. */
export function checkedBounds(head: CuckooHead): number[] | null {
  const { items, buckets, deletes, tables, bucketSize, iterations, expansion } = head;
  const isValid =
    Math.max(items, deletes) <= 2 ** 52 &&
    tables >= 1 &&
    buckets === roundedUp(buckets) &&
    bucketSize <= BUCKET_SIZE_MAX &&
    iterations >= 1 &&
    iterations <= ITERATIONS_MAX &&
    expansion <= EXPANSION_MAX &&
    expansion === roundedUp(expansion);
  return isValid ? boundsOf(head, tables) : null;
}
