/**
 * Enlarges a Bloom filter's table where Redis' size would miss the error rate. That size follows from the textbook's formula, which
 * takes an item's bits to be independent. But they follow from two hashes, modulo the table's `m` bits. So with `n` items, about
 * `n / m²` of all others repeat the bits of one of them, whatever the number of hashes. That matters in a small table, and at a low
 * rate. The estimate's factors were fitted to trials with random hashes, and `npm run bench -- sketches accuracy` checks them.
 *
 * Only the number of bits differs from Redis', so Redis loads such a filter and finds every item. The sizes decide what a log entry
 * writes, so this uses only arithmetic that every machine rounds alike.
 */

import { ARRAY_BYTES_MAX } from '../collection/chunk_array.ts';
import { wholePower } from '../json/floats.ts';

export interface TableSize {
  readonly bytes: number;
  readonly hashes: number;
  readonly capacity: number;
  readonly errorRate: number;
}

export const WORD_BYTES = 8;
/** A full filter may exceed the rate that was asked for by this share. It lets most filters keep Redis' sizes. */
const TOLERANCE = 0.15;
/** The multiple of `n / m²` in a table that is nearly empty. */
const REPEATS = 2.6;
/** The share of ones varies between filters. The estimate takes it to be so many standard deviations above its mean. */
const DEVIATIONS = 1.5;
/** A table that is too small grows by a word, or by this share if that is more. */
const GROWTH = 1 / 64;

/** The bytes of a new table after the earlier ones: at least its own. They may be more than an array can have. */
export function sufficientBytes(earlier: readonly TableSize[], table: TableSize): number {
  const tables = [...earlier, table];
  const spent = earlier.reduce((sum, one) => sum + rateWhenFull(one, one.bytes), 0);
  // Such a filter has Redis' sizes, and no later table can make up for them.
  if (earlier.length > 0 && spent > allowedRate(earlier)) return table.bytes;
  const allowed = allowedRate(tables);
  let { bytes } = table;
  while (bytes <= ARRAY_BYTES_MAX && spent + rateWhenFull(table, bytes) > allowed)
    bytes += WORD_BYTES * Math.ceil((GROWTH * bytes) / WORD_BYTES);
  return bytes;
}

/** For all these tables together. It leaves the halved rates of all later ones, and a part of the tolerance that shrinks slowly. */
function allowedRate(tables: readonly TableSize[]): number {
  const [asked, count] = [2 * tables[0].errorRate, tables.length];
  return asked - tables[count - 1].errorRate + (asked * TOLERANCE * count) / (count + 1);
}

/** A cautious estimate of the table's false positives. */
function rateWhenFull({ hashes, capacity, errorRate }: TableSize, bytes: number): number {
  const bits = 8 * bytes;
  // An item that seems to be there already takes none of the capacity.
  const items = capacity * (1 + (2 * errorRate) / (hashes + 1));
  const draws = Math.round(hashes * items);
  const zeros = wholePower(1 - 1 / bits, draws);
  const variance = (zeros * Math.max(0, 1 - (1 + draws / bits) * zeros)) / bits;
  const ones = 1 - zeros + DEVIATIONS * Math.sqrt(variance);
  // The hashes wrap at 2^64, so a step may come back to the same few bits: as many as the odd factor of the table's bits.
  let odd = bytes;
  while (odd % 2 === 0) odd /= 2;
  const cycles = (2 * odd * wholePower(ones, odd)) / bits;
  // An item with such a step may also fill a whole cycle.
  const filledCycles = (items * wholePower(hashes / bits, 3)) / 4;
  // In a fuller table, other bits complete a repeat that is shifted.
  const repeats = (REPEATS * items) / wholePower(bits * zeros, 2);
  return wholePower(ones, hashes) + cycles + filledCycles + repeats;
}
