/**
 * The parameters and counters of a scalable Bloom filter (Almeida and others, 2007). Each table has half the error
 * rate of the one before, so their sum stays below the rate that was asked for. The head is packed, little-endian:
 *
 *     items (8), tables (4), options (4), expansion (4)
 *     for each table: bytes (8), bits (8), items (8), error rate (double), bits per item (double), hashes (4), capacity (8), log (1)
 */

import { equalBytes } from '../../codec/bytes.ts';
import { ARRAY_BYTES_MAX } from '../collection/chunk_array.ts';
import { exponentOf, powerOfTwo } from '../json/floats.ts';
import { nearestLogarithm } from '../json/logarithm.ts';
import { PackedNumbers } from './packed_numbers.ts';
import { sufficientBytes, WORD_BYTES } from './table_size.ts';

export interface Table {
  /** Its offset in the array. */
  readonly start: number;
  readonly bytes: number;
  items: number;
  readonly errorRate: number;
  readonly bitsPerItem: number;
  readonly hashes: number;
  readonly capacity: number;
  /** If it is not 0, the table uses 2 to this power of its bits. Only early releases of RedisBloom make such filters. */
  readonly bitsLog: number;
}

export interface BloomHead {
  readonly options: number;
  readonly expansion: number;
  readonly tables: Table[];
}

/** `safe`: a table is larger than in Redis where its error rate needs that (`table_size.ts`). */
export type Sizing = 'safe' | 'redis';

export const Option = { ExactSize: 1, LongHash: 4, NonScaling: 8 } as const;
/** An error rate can be halved only so often before it is 0. */
export const TABLES_MAX = 1075;
export const ERROR_RATE_MIN = 1e-300;
const HASHES_MAX = 1075;
const START_BYTES = 20;
const TABLE_BYTES = 53;
const WORD_BITS = 8 * WORD_BYTES;
/** With Redis' digits, on which the sizes depend. */
const LN_2_SQUARED = 0.480453013918201;
// biome-ignore lint/suspicious/noApproximativeNumericConstant: see above
const LN_2 = 0.693147180559945;

/** The table that follows the last one. Null if its error rate is too low, or if it would end after `ARRAY_BYTES_MAX`. */
export function nextTable(head: BloomHead, wanted: number, errorRate: number, sizing: Sizing): Table | null {
  if (errorRate < ERROR_RATE_MIN || wanted === 0 || head.tables.length === TABLES_MAX) return null;
  const bitsPerItem = -nearestLogarithm(errorRate) / LN_2_SQUARED;
  const needed = wanted * bitsPerItem;
  const bitsLog = head.options & Option.ExactSize ? 0 : exponentOf(needed) + 1;
  const bits = bitsLog === 0 ? Math.max(1, Math.floor(needed)) : powerOfTwo(bitsLog);
  const capacity = bitsLog === 0 ? wanted : wanted + Math.floor(Math.floor(bits - needed) / bitsPerItem);
  const [start, bytes] = [lengthOf(head), WORD_BYTES * Math.ceil(bits / WORD_BITS)];
  const table = {
    start,
    bytes,
    items: 0,
    errorRate,
    bitsPerItem,
    hashes: hashesFor(bitsPerItem),
    capacity,
    bitsLog,
  };
  if (sizing === 'safe' && bitsLog === 0) table.bytes = sufficientBytes(head.tables, table);
  return isValidTable(table) ? table : null;
}

function hashesFor(bitsPerItem: number): number {
  return Math.ceil(LN_2 * bitsPerItem);
}

export function lengthOf({ tables }: BloomHead): number {
  const last = tables.at(-1);
  return last === undefined ? 0 : last.start + last.bytes;
}

export function itemsIn({ tables }: BloomHead): number {
  return tables.reduce((sum, { items }) => sum + items, 0);
}

export function encodeHead(head: BloomHead): Uint8Array {
  const { options, expansion, tables } = head;
  const packed = new PackedNumbers(new Uint8Array(START_BYTES + TABLE_BYTES * tables.length));
  packed.write(8, itemsIn(head)).write(4, tables.length).write(4, options).write(4, expansion);
  for (const { bytes, items, errorRate, bitsPerItem, hashes, capacity, bitsLog } of tables) {
    packed
      .write(8, bytes)
      .write(8, 8 * bytes)
      .write(8, items);
    packed.writeDouble(errorRate).writeDouble(bitsPerItem);
    packed.write(4, hashes).write(8, capacity).write(1, bitsLog);
  }
  return packed.bytes;
}

/** For a stored head. */
export function decodeHead(encoded: Uint8Array): BloomHead {
  const packed = new PackedNumbers(encoded);
  packed.read(8);
  const count = packed.read(4);
  const head: BloomHead = { options: packed.read(4), expansion: packed.read(4), tables: [] };
  for (let start = 0; head.tables.length < count;) {
    const bytes = packed.read(8);
    packed.read(8);
    head.tables.push({
      start,
      bytes,
      items: packed.read(8),
      errorRate: packed.readDouble(),
      bitsPerItem: packed.readDouble(),
      hashes: packed.read(4),
      capacity: packed.read(8),
      bitsLog: packed.read(1),
    });
    start += bytes;
  }
  return head;
}

/** For a client's bytes. Null unless they are the head of a filter that can be served. */
export function checkedHead(encoded: Uint8Array): BloomHead | null {
  const count = new PackedNumbers(encoded.subarray(8)).read(4);
  if (!(count >= 1 && count <= TABLES_MAX) || encoded.length !== START_BYTES + TABLE_BYTES * count)
    return null;
  const head = decodeHead(encoded);
  const isValid =
    isKnown(head.options) &&
    head.tables.every(isValidTable) &&
    // This checks the sum of the items, and each table's bits.
    equalBytes(encodeHead(head), encoded);
  return isValid ? head : null;
}

/** RedisBloom 1 hashed to 32 bits. */
export function isKnown(options: number): boolean {
  return options < 16 && (options & ~(Option.ExactSize | Option.NonScaling)) === Option.LongHash;
}

export function isValidTable(table: Table): boolean {
  const { start, bytes, items, errorRate, bitsPerItem, hashes, capacity, bitsLog } = table;
  return (
    bytes > 0 &&
    start + bytes <= ARRAY_BYTES_MAX &&
    bitsLog >= 0 &&
    bitsLog < WORD_BITS &&
    powerOfTwo(bitsLog) <= 8 * bytes &&
    errorRate > 0 &&
    errorRate < 1 &&
    hashes === hashesFor(bitsPerItem) &&
    hashes >= 1 &&
    hashes <= HASHES_MAX &&
    Math.max(items, capacity) <= 8 * ARRAY_BYTES_MAX
  );
}
