/**
 * A count-min sketch (Cormode and Muthukrishnan, "An Improved Data Stream Summary"). An increment adds to the item's counter in each
 * row, and the smallest of them is the estimate.
 *
 * Its head is its width and depth (4 bytes each) and the sum of all increments (8 bytes). Its array has the counters row by row,
 * 4 bytes each. All are little-endian, as in Redis.
 */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import type { ArrayType } from '../collection/array_transfer.ts';
import type { ChunkArray } from '../collection/chunk_array.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { COUNT_MAX, cellOf, type Grid, hashCost, isServed } from './grid.ts';

export interface SketchHead extends Grid {
  /** It wraps around at 64 bits. */
  readonly count: bigint;
}

export const COUNTER_BYTES = 4;
export const UNDERFLOW = -1;
export const SKETCH_LAYOUT = LAYOUTS['CMSk-TYPE'];
const HEAD = new Uint8Array(16);
const VIEW = new DataView(HEAD.buffer);

export const SKETCH_TYPE: ArrayType = {
  name: 'CMSk-TYPE',
  prefix: 'CMS',
  category: 'cms',
  marker: 'count_min',
  lengthOf(bytes) {
    const head = bytes.length === HEAD.length ? decodeHead(bytes) : null;
    return head !== null && isServed(head) ? bytesOfCounters(head) : null;
  },
};

export function bytesOfCounters({ width, depth }: Grid): number {
  return COUNTER_BYTES * width * depth;
}

export function encodeHead({ width, depth, count }: SketchHead): Uint8Array {
  VIEW.setUint32(0, width, true);
  VIEW.setUint32(4, depth, true);
  VIEW.setBigInt64(8, count, true);
  return HEAD.slice();
}

export function decodeHead(bytes: Uint8Array): SketchHead {
  HEAD.set(bytes);
  return { width: VIEW.getUint32(0, true), depth: VIEW.getUint32(4, true), count: VIEW.getBigInt64(8, true) };
}

/** A sketch, opened for one command. */
export class Sketch {
  readonly head: SketchHead;
  readonly counters: ChunkArray;
  readonly #stored: StoredCollection;
  /** The head's count, with the increments so far. */
  #sum: bigint;

  /** @throws Refused if the key is missing, WrongType */
  constructor(keys: LiveKeys, key: OfKey) {
    const stored = StoredCollection.find(keys, key, SKETCH_LAYOUT);
    if (stored === null) throw new Refused('CMS: key does not exist');
    this.#stored = stored;
    this.head = decodeHead(stored.extra);
    this.#sum = this.head.count;
    this.counters = stored.openArray();
  }

  /**
   * Adds each increment to its item, and returns the estimates. A counter stops at its highest value. Without increments it only reads.
   * A negative increment that would take a counter or the sum below 0 changes nothing, and its estimate is `UNDERFLOW`.
   */
  *count(items: readonly Uint8Array[], increments: readonly bigint[] | null): Work<number[]> {
    const { counters } = this;
    const { width, depth } = this.head;
    const estimates: number[] = [];
    for (let at = 0; at < items.length; at++) {
      const increment = increments === null ? 0 : Number(increments[at]);
      if (increments !== null) {
        const sum = this.#sum + increments[at];
        if (increment < 0 && (sum < 0n || (yield* this.count([items[at]], null))[0] < -increment)) {
          estimates.push(UNDERFLOW);
          continue;
        }
        this.#sum = sum;
      }
      let least = COUNT_MAX;
      for (let row = 0; row < depth; row++) {
        const offset = COUNTER_BYTES * cellOf(items[at], row, width);
        const count = Math.min(COUNT_MAX, counters.uint32(offset) + increment);
        if (increment !== 0) counters.setUint32(offset, count);
        least = Math.min(least, count);
        counters.charge(hashCost(items[at]), items[at].length);
        if (counters.isCostDue) yield counters.takeCost();
      }
      estimates.push(least);
    }
    return estimates;
  }

  save(count = this.#sum): Work<void> {
    const { width, depth } = this.head;
    this.#stored.extra = encodeHead({ width, depth, count });
    return this.#stored.save();
  }
}
