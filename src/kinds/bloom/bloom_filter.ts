/**
 * A Bloom filter, opened for one command. An item has two hashes of 64 bits, `a` and `b`, and in each table the bits
 * `(a + i * b) mod 2^64 mod bits`, for each `i` below the table's number of hashes. These are Redis' bits.
 */

import { Refused } from '../../kv/records/live_keys.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { isWork } from '../../kv/slices.ts';
import { DONE, type Work } from '../../kv/work.ts';
import { ARRAY_BYTES_MAX, type ChunkArray } from '../collection/chunk_array.ts';
import type { StoredCollection } from '../collection/stored_collection.ts';
import { powerOfTwo } from '../json/floats.ts';
import type { Murmur64 } from '../string_views/murmur64.ts';
import { hashOf, itemCost, NO, YES } from './filter_parts.ts';
import {
  type BloomHead,
  decodeHead,
  ERROR_RATE_MIN,
  encodeHead,
  nextTable,
  Option,
  type Sizing,
  type Table,
} from './head.ts';

export interface BloomSettings {
  readonly errorRate: number;
  readonly capacity: number;
  readonly expansion: number;
  readonly scales: boolean;
  /** It also holds for the tables that the command adds to an existing filter. */
  readonly sizing: Sizing;
}

const SEED_HIGH = 0xc6a4a793 | 0;
const SEED_LOW = 0x5bd1e995;
const LIMITS = `a filter has at most ${ARRAY_BYTES_MAX} bytes, and each of its tables an error rate of at least ${ERROR_RATE_MIN} (max filter bytes). A very low rate takes many bytes: raise it, or accept more errors with REDISSIZE`;
const FULL = errorResult('invalid', 'non scaling filter is full');
const CANNOT_GROW = errorResult('invalid', `problem inserting into filter: ${LIMITS}`);
const PROBE_COST = 0.2;

export class BloomFilter {
  readonly #stored: StoredCollection;
  readonly #head: BloomHead;
  readonly #array: ChunkArray;
  #isChanged = false;
  /** Finding that no further table fits takes as long as some dozens of additions. */
  #mayGrow = true;

  constructor(stored: StoredCollection, head = decodeHead(stored.extra)) {
    this.#stored = stored;
    this.#head = head;
    this.#array = stored.openArray();
  }

  /** @param stored An empty collection. @throws Refused if the filter would be too large. */
  static create(
    stored: StoredCollection,
    { errorRate, capacity, expansion, scales, sizing }: BloomSettings,
  ): BloomFilter {
    const options = Option.ExactSize | Option.LongHash | (scales ? 0 : Option.NonScaling);
    const head: BloomHead = { options, expansion, tables: [] };
    const first = nextTable(head, capacity, scales ? errorRate / 2 : errorRate, sizing);
    if (first === null) throw new Refused(`could not create filter: ${LIMITS}`);
    head.tables.push(first);
    const filter = new BloomFilter(stored, head);
    filter.#isChanged = true;
    return filter;
  }

  /**
   * Answers for each item whether the filter has it, or whether adding it was new. An item that does not fit ends the answers.
   * @param action A sizing adds the items.
   */
  *each(items: readonly Uint8Array[], action: 'find' | Sizing): Work<Result[]> {
    const array = this.#array;
    const answers: Result[] = [];
    for (const item of items) {
      let a = hashOf(item, SEED_HIGH, SEED_LOW);
      if (isWork(a)) a = yield* a;
      let b = hashOf(item, a.high, a.low);
      if (isWork(b)) b = yield* b;
      const answer =
        action !== 'find' ? this.#add(a, b, action) : this.#has(this.#head.tables.length, a, b) ? YES : NO;
      answers.push(answer);
      if (answer === FULL) break;
      array.charge(itemCost(item), 0);
      if (array.isCostDue) yield array.takeCost();
    }
    yield array.takeCost();
    return answers;
  }

  /** Writes nothing if nothing has changed. */
  save(): Work<void> {
    if (!this.#isChanged) return DONE;
    this.#stored.extra = encodeHead(this.#head);
    return this.#stored.save();
  }

  #add(a: Murmur64, b: Murmur64, sizing: Sizing): Result {
    const { tables, options, expansion } = this.#head;
    let last = tables[tables.length - 1];
    const isFull = last.items >= last.capacity;
    // Setting the bits of the last table also tells whether it had them.
    if (this.#has(isFull ? tables.length : tables.length - 1, a, b)) return NO;
    if (isFull) {
      if (options & Option.NonScaling) return FULL;
      if (!this.#mayGrow) return CANNOT_GROW;
      const next = nextTable(this.#head, last.capacity * expansion, last.errorRate / 2, sizing);
      this.#mayGrow = next !== null;
      if (next === null) return CANNOT_GROW;
      tables.push(next);
      last = next;
    }
    if (this.#probe(last, a, b, 'set')) return NO;
    last.items++;
    this.#isChanged = true;
    return YES;
  }

  /** Looks into the first so many tables, beginning with the largest. */
  #has(count: number, a: Murmur64, b: Murmur64): boolean {
    for (let at = count - 1; at >= 0; at--) if (this.#probe(this.#head.tables[at], a, b, 'test')) return true;
    return false;
  }

  /** Returns whether the table had all bits of the item. */
  #probe(
    { start, bytes, hashes, bitsLog }: Table,
    a: Murmur64,
    b: Murmur64,
    action: 'test' | 'set',
  ): boolean {
    const array = this.#array;
    const bits = bitsLog === 0 ? 8 * bytes : powerOfTwo(bitsLog);
    let high = a.high >>> 0;
    let low = a.low >>> 0;
    let hadAll = true;
    for (let left = hashes; left > 0; left--) {
      // A table has at most 2^38 bits, so both steps stay below 2^52.
      const bit = remainder(remainder(high * 2 ** 20 + (low >>> 12), bits) * 2 ** 12 + (low & 0xfff), bits);
      const offset = start + Math.floor(bit / 8);
      const byte = array.byte(offset);
      const mask = 1 << (bit & 7);
      array.charge(PROBE_COST, 1);
      if ((byte & mask) === 0) {
        if (action === 'test') return false;
        hadAll = false;
        array.setByte(offset, byte | mask);
      }
      const sum = low + (b.low >>> 0);
      low = sum >>> 0;
      high = (high + b.high + (sum === low ? 0 : 1)) >>> 0;
    }
    return hadAll;
  }
}

/** Exact for whole numbers below 2^52. For those above 2^31, `%` calls into C. */
function remainder(number: number, divisor: number): number {
  return number - divisor * Math.floor(number / divisor);
}
