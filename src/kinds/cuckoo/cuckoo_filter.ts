/**
 * A cuckoo filter (Fan and others, 2014), opened for one command. A table is a row of buckets, and each byte of a bucket is a slot
 * with a fingerprint, or 0. An item's hash gives its fingerprint and its first bucket in each table. Either of its two buckets
 * follows from the other and the fingerprint, so a fingerprint can move without its item. All choices are those of Redis.
 */

import { assert } from '../../base/assert.ts';
import { isWork } from '../../kv/slices.ts';
import { DONE, type Work } from '../../kv/work.ts';
import { hashOf, itemCost } from '../bloom/filter_parts.ts';
import type { ChunkArray } from '../collection/chunk_array.ts';
import type { StoredCollection } from '../collection/stored_collection.ts';
import { boundsOf, type CuckooHead, decodeHead, encodeHead } from './head.ts';

/** `full`: the filter never grows. `too-large`: it cannot grow any more. */
export type Addition = 'added' | 'present' | 'full' | 'too-large';

/** What the filter knows of an item. */
interface Mark {
  readonly fingerprint: number;
  /** Its lowest bits are the number of a bucket. */
  readonly place: number;
}

const FINGERPRINTS = 255;
const FINGERPRINT_FACTOR = 0x5bd1e995;
const FREE = 0;
const NONE = -1;
/** A deletion compacts the filter once the deletions exceed this share of the items. */
const DELETED_SHARE = 0.1;
/** A compaction ends after so many searches for a free slot, so it fits into a log entry. It must never change. */
const COMPACTION_SEARCHES_MAX = 50_000;
const SLOT_COST = 0.02;

export class CuckooFilter {
  readonly head: CuckooHead;
  readonly #stored: StoredCollection;
  readonly #array: ChunkArray;
  #bounds: number[];
  #isChanged: boolean;

  /** @param created The head of a new filter. */
  constructor(stored: StoredCollection, created?: CuckooHead) {
    this.head = created ?? decodeHead(stored.extra);
    this.#isChanged = created !== undefined;
    this.#stored = stored;
    this.#array = stored.openArray();
    const bounds = boundsOf(this.head, this.head.tables);
    assert(bounds !== null, 'a filter is within its limits');
    this.#bounds = bounds;
  }

  /** How many slots in the item's buckets have its fingerprint. It may stop counting at `enough`. */
  *count(item: Uint8Array, enough = Number.POSITIVE_INFINITY): Work<number> {
    const hash = hashOf(item, 0, 0);
    const count = this.#count(markOf(isWork(hash) ? yield* hash : hash), enough);
    yield itemCost(item) + this.#array.takeCost();
    return count;
  }

  *add(item: Uint8Array, when: 'always' | 'if-missing'): Work<Addition> {
    const hash = hashOf(item, 0, 0);
    const mark = markOf(isWork(hash) ? yield* hash : hash);
    let addition: Addition = 'added';
    if (when === 'if-missing' && this.#count(mark, 1) > 0) addition = 'present';
    else if (!this.#replaceInAny(mark, FREE, mark.fingerprint) && !(yield* this.#displace(mark)))
      addition = this.#addToNewTable(mark);
    if (addition === 'added') {
      this.head.items++;
      this.#isChanged = true;
    }
    yield itemCost(item) + this.#array.takeCost();
    return addition;
  }

  /** Returns whether it has found the item's fingerprint. */
  *delete(item: Uint8Array): Work<boolean> {
    const { head } = this;
    const hash = hashOf(item, 0, 0);
    const mark = markOf(isWork(hash) ? yield* hash : hash);
    const isFound = this.#replaceInAny(mark, mark.fingerprint, FREE);
    yield itemCost(item) + this.#array.takeCost();
    if (!isFound) return false;
    this.#isChanged = true;
    head.items = Math.max(0, head.items - 1);
    head.deletes++;
    if (head.tables > 1 && head.deletes > head.items * DELETED_SHARE) yield* this.compact('while-tables-go');
    return true;
  }

  /** Moves fingerprints into free slots of earlier tables, from the last table on, and drops the last table whenever it is empty. */
  *compact(extent: 'all-tables' | 'while-tables-go'): Work<void> {
    const { head } = this;
    const budget = { searches: COMPACTION_SEARCHES_MAX };
    this.#isChanged ||= head.deletes > 0;
    head.deletes = 0;
    for (let table = head.tables - 1; table > 0 && budget.searches > 0; table--) {
      const isEmpty = yield* this.#drain(table, budget);
      if (isEmpty && table === head.tables - 1) {
        head.tables--;
        this.#bounds.pop();
        this.#isChanged = true;
      } else if (extent === 'while-tables-go') break;
    }
    yield this.#array.takeCost();
  }

  /** Writes nothing if nothing has changed. */
  save(): Work<void> {
    if (!this.#isChanged) return DONE;
    this.#stored.extra = encodeHead(this.head);
    return this.#stored.save();
  }

  #count({ fingerprint, place }: Mark, enough: number): number {
    const { tables, bucketSize } = this.head;
    let count = 0;
    for (let turn = 0; turn < 2 * tables && count < enough; turn++) {
      const start = this.#bucket(turn >> 1, turn & 1 ? otherPlace(place, fingerprint) : place);
      for (let at = start; at < start + bucketSize; at++) if (this.#array.byte(at) === fingerprint) count++;
    }
    return count;
  }

  /**
   * Like `#replace`, in the last table that allows it. Items that share their buckets in a table also do in the smaller ones before
   * it. So if a deletion takes the fingerprint of another item, the one that it leaves stands for that item.
   */
  #replaceInAny(mark: Mark, old: number, wanted: number): boolean {
    for (let table = this.head.tables - 1; table >= 0; table--)
      if (this.#replace(table, mark, old, wanted)) return true;
    return false;
  }

  /** Changes the first slot of the mark's two buckets that holds `old`, and returns whether one does. */
  #replace(table: number, { fingerprint, place }: Mark, old: number, wanted: number): boolean {
    let slot = this.#find(table, place, old);
    if (slot === NONE) slot = this.#find(table, otherPlace(place, fingerprint), old);
    if (slot !== NONE) this.#array.setByte(slot, wanted);
    return slot !== NONE;
  }

  #find(table: number, place: number, byte: number): number {
    const start = this.#bucket(table, place);
    for (let at = start; at < start + this.head.bucketSize; at++)
      if (this.#array.byte(at) === byte) return at;
    return NONE;
  }

  /** The offset of a bucket. It counts the cost of reading that. */
  #bucket(table: number, place: number): number {
    const { bucketSize } = this.head;
    const start = this.#bounds[table];
    const buckets = (this.#bounds[table + 1] - start) / bucketSize;
    this.#array.charge(SLOT_COST * bucketSize, bucketSize);
    return start + ((place & (buckets - 1)) >>> 0) * bucketSize;
  }

  /**
   * Makes room in the last table: each fingerprint takes the slot of another, which goes to its other bucket. The moves are written
   * only if the last one finds a free slot.
   */
  *#displace(mark: Mark): Work<boolean> {
    const { tables, bucketSize, iterations } = this.head;
    const array = this.#array;
    const moves = new Map<number, number>();
    let { fingerprint, place } = mark;
    for (let turn = 0; turn < iterations; turn++) {
      const slot = this.#bucket(tables - 1, place) + (turn % bucketSize);
      const displaced = moves.get(slot) ?? array.byte(slot);
      moves.set(slot, fingerprint);
      fingerprint = displaced;
      place = otherPlace(place, fingerprint);
      const free = this.#find(tables - 1, place, FREE);
      if (array.isCostDue) yield array.takeCost();
      if (free === NONE) continue;
      array.setByte(free, fingerprint);
      for (const [offset, byte] of moves) {
        array.setByte(offset, byte);
        if (array.isCostDue) yield array.takeCost();
      }
      return true;
    }
    return false;
  }

  #addToNewTable(mark: Mark): Addition {
    const { head } = this;
    if (head.expansion === 0) return 'full';
    const bounds = boundsOf(head, head.tables + 1);
    if (bounds === null) return 'too-large';
    this.#bounds = bounds;
    this.#replace(head.tables++, mark, FREE, mark.fingerprint);
    return 'added';
  }

  /** Returns whether all fingerprints of the table have moved. */
  *#drain(table: number, budget: { searches: number }): Work<boolean> {
    const array = this.#array;
    const start = this.#bounds[table];
    let isEmpty = true;
    for (const run of array.runs(start, this.#bounds[table + 1])) {
      if (typeof run === 'number') {
        yield run;
        continue;
      }
      const { offset, bytes } = run;
      for (let at = 0; at < bytes.length; at++) {
        if (bytes[at] === FREE) continue;
        if (budget.searches <= 0) return false;
        const mark = {
          fingerprint: bytes[at],
          place: Math.floor((offset + at - start) / this.head.bucketSize),
        };
        let target = 0;
        while (target < table && !this.#replace(target, mark, FREE, mark.fingerprint)) target++;
        budget.searches -= Math.min(target + 1, table);
        if (target === table) isEmpty = false;
        else {
          array.setByte(offset + at, FREE);
          this.#isChanged = true;
        }
        if (array.isCostDue) yield array.takeCost();
      }
    }
    return isEmpty;
  }
}

/** 2^32 is 1 more than a multiple of 255, so the hash has the same remainder as the sum of its halves. */
function markOf({ high, low }: { readonly high: number; readonly low: number }): Mark {
  return { fingerprint: (((high >>> 0) + (low >>> 0)) % FINGERPRINTS) + 1, place: low };
}

function otherPlace(place: number, fingerprint: number): number {
  return place ^ Math.imul(fingerprint, FINGERPRINT_FACTOR);
}
