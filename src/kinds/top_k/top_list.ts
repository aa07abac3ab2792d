/**
 * A top-k list (Gong et al., "HeavyKeeper: An Accurate Algorithm for Finding Top-k Elephant Flows"). An item has a bucket in each row,
 * which counts the one item whose fingerprint it holds. Each addition of another item lowers the count with the probability
 * `decay ** count`, and takes the bucket at 0. An item enters the heap (`heap.ts`) with its highest count.
 *
 * The head is k, width, depth and the state of the random numbers (4 bytes each), and the decay (a double). The array has the
 * buckets row by row: a fingerprint and a count, 4 bytes each. All are little-endian. The state is stored so that replicas draw alike,
 * while the commands of one entry do not.
 */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import type { ArrayType } from '../collection/array_transfer.ts';
import type { ChunkArray } from '../collection/chunk_array.ts';
import { LAYOUTS, StoredCollection } from '../collection/stored_collection.ts';
import { COUNT_MAX, cellOf, type Grid, gridRefusal, hashCost, isServed } from '../count_min/grid.ts';
import { murmur32 } from '../count_min/murmur32.ts';
import { wholePower } from '../json/floats.ts';
import { Heap } from './heap.ts';

export interface ListShape extends Grid {
  readonly k: number;
  readonly decay: number;
}

/** TOPK.LIST sorts all items, and answers them at once. */
export const K_MAX = 100_000;
export const LIST_LAYOUT = LAYOUTS['TopK-TYPE'];
const BUCKET_BYTES = 8;
const COUNT_OFFSET = 4;
const FINGERPRINT_SEED = 1919;
const DRAWS_PER_COST = 100;
const RANDOM_STEP = 0x9e3779b9;
/** No random number is lower, so a bucket with a smaller chance never decays. */
const DRAW_MIN = 0.5 / 2 ** 32;
const HEAD = new Uint8Array(24);
const VIEW = new DataView(HEAD.buffer);

export const LIST_TYPE: ArrayType = {
  name: 'TopK-TYPE',
  prefix: 'TOPK',
  category: 'topk',
  marker: 'top_k',
  lengthOf(bytes) {
    const shape = bytes.length === HEAD.length ? decodeHead(bytes) : null;
    return shape !== null && isShape(shape) ? bytesOfBuckets(shape) : null;
  },
};

export function isShape(shape: ListShape): boolean {
  return isServed(shape) && shape.k >= 1 && shape.k <= K_MAX && shape.decay > 0 && shape.decay <= 1;
}

/** Why a list cannot be that large. Null if it can. */
export function shapeRefusal(shape: ListShape): string | null {
  return shape.k > K_MAX ? `k is ${shape.k}, the limit is ${K_MAX} (max top items)` : gridRefusal(shape);
}

export function bytesOfBuckets({ width, depth }: Grid): number {
  return BUCKET_BYTES * width * depth;
}

export function fingerprintOf(item: Uint8Array): number {
  return murmur32(item, FINGERPRINT_SEED);
}

export function encodeHead({ k, width, depth, decay }: ListShape, random = 0): Uint8Array {
  VIEW.setUint32(0, k, true);
  VIEW.setUint32(4, width, true);
  VIEW.setUint32(8, depth, true);
  VIEW.setInt32(12, random, true);
  VIEW.setFloat64(16, decay, true);
  return HEAD.slice();
}

export function decodeHead(bytes: Uint8Array): ListShape & { readonly random: number } {
  HEAD.set(bytes);
  return {
    k: VIEW.getUint32(0, true),
    width: VIEW.getUint32(4, true),
    depth: VIEW.getUint32(8, true),
    random: VIEW.getInt32(12, true),
    decay: VIEW.getFloat64(16, true),
  };
}

/** A list, opened for one command. */
export class TopList {
  readonly shape: ListShape;
  readonly heap: Heap;
  /** Its cost is that of the heap too. */
  readonly buckets: ChunkArray;
  readonly #stored: StoredCollection;
  #random: number;

  constructor(stored: StoredCollection) {
    const head = decodeHead(stored.extra);
    this.shape = head;
    this.heap = new Heap(head.k, stored.trees[0], stored.trees[1]);
    this.buckets = stored.openArray();
    this.#stored = stored;
    this.#random = head.random;
  }

  /** @throws Refused if the key is missing, WrongType */
  static open(keys: LiveKeys, key: OfKey): TopList {
    const stored = StoredCollection.find(keys, key, LIST_LAYOUT);
    if (stored === null) throw new Refused('TopK: key does not exist');
    return new TopList(stored);
  }

  /** Returns the item that this one has expelled. */
  *add(item: Uint8Array, increment: number): Work<Uint8Array | null> {
    const { buckets, heap, shape } = this;
    const fingerprint = fingerprintOf(item);
    let highest = 0;
    for (let row = 0; row < shape.depth; row++) {
      highest = Math.max(highest, this.#addTo(this.#bucketOf(item, row), fingerprint, increment));
      if (buckets.isCostDue) yield buckets.takeCost();
    }
    return highest >= heap.lowestCount ? heap.update({ item, count: highest }) : null;
  }

  /** The item's highest count. For an item in the list, a bucket that has decayed below the list's lowest count is left out. */
  *estimate(item: Uint8Array): Work<number> {
    const { buckets, heap, shape } = this;
    const fingerprint = fingerprintOf(item);
    let highest = 0;
    for (let row = 0; row < shape.depth; row++) {
      const offset = this.#bucketOf(item, row);
      if (buckets.uint32(offset) === fingerprint)
        highest = Math.max(highest, buckets.uint32(offset + COUNT_OFFSET));
      if (buckets.isCostDue) yield buckets.takeCost();
    }
    return highest > 0 && highest < heap.lowestCount && heap.placeOf(item) !== null ? 0 : highest;
  }

  save(): Work<void> {
    this.#stored.extra = encodeHead(this.shape, this.#random);
    return this.#stored.save();
  }

  #bucketOf(item: Uint8Array, row: number): number {
    this.buckets.charge(hashCost(item), item.length);
    return BUCKET_BYTES * cellOf(item, row, this.shape.width);
  }

  /** Returns the bucket's count if it is the fingerprint's now, and otherwise 0. */
  #addTo(offset: number, fingerprint: number, increment: number): number {
    const { buckets } = this;
    let count = buckets.uint32(offset + COUNT_OFFSET);
    let left = increment;
    if (count > 0 && buckets.uint32(offset) !== fingerprint) {
      const { decay } = this.shape;
      let chance = wholePower(decay, count);
      if (chance <= DRAW_MIN) {
        this.#random = (this.#random + Math.imul(increment, RANDOM_STEP)) | 0;
        return 0;
      }
      // The addition that empties the bucket is also the first that it counts.
      for (; left > 0; left--) {
        if (chance < 1 && this.#draw() >= chance) continue;
        if (--count === 0) break;
        chance = wholePower(decay, count);
      }
      buckets.charge((increment - left) / DRAWS_PER_COST, increment - left);
      if (count > 0) {
        buckets.setUint32(offset + COUNT_OFFSET, count);
        return 0;
      }
    }
    if (count === 0) buckets.setUint32(offset, fingerprint);
    count = Math.min(COUNT_MAX, count + left);
    buckets.setUint32(offset + COUNT_OFFSET, count);
    return count;
  }

  /** A random number above 0 and below 1: a Weyl sequence through the finalizer of MurmurHash3. */
  #draw(): number {
    this.#random = (this.#random + RANDOM_STEP) | 0;
    let bits = Math.imul(this.#random ^ (this.#random >>> 16), 0x85ebca6b);
    bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
    return (((bits ^ (bits >>> 16)) >>> 0) + 0.5) / 2 ** 32;
  }
}
