/**
 * Sets of ids, and numbers by id. Both are cut into pages, so no step of theirs is long. A page lists its ids while they are few,
 * and then has a place for every id, as in Roaring bitmaps. So a million ids in a row take 128 KiB.
 */

import type { Holder } from '../../../kv/records/read_memory.ts';
import { END, Filter } from './matchers.ts';

export const PAGE_IDS = 65_536;
const PAGE_BYTES = 200;
/** What an id takes at most in a set, and a number in a table, apart from their pages. */
export const LISTED_ID_BYTES = 12;
export const LISTED_NUMBER_BYTES = 64;
/** From so many on, the dense form is smaller. */
const LISTED_IDS_MAX = 512;
const LISTED_NUMBERS_MAX = 8192;

/** Ids that are found in any order. Add all of them before the first question. */
export class IdSet extends Filter {
  /** An id may count as often as it was added. */
  size = 0;
  readonly #memory: Holder;
  /** The offsets of each page's ids, or a bit for each offset. */
  readonly #pages = new Map<number, number[] | Uint16Array | Int32Array>();
  /** The pages that the walk has not left, descending. */
  #ahead: number[] | null = null;
  #candidate = 0;

  constructor(memory: Holder) {
    super();
    this.#memory = memory;
  }

  add(id: number): void {
    const number = Math.floor(id / PAGE_IDS);
    const offset = id % PAGE_IDS;
    const page = this.#pages.get(number);
    this.size++;
    if (page instanceof Int32Array) page[offset >> 5] |= 1 << offset;
    else if (!Array.isArray(page)) {
      this.#pages.set(number, [offset]);
      this.#memory.hold(PAGE_BYTES);
    } else if (page.push(offset) < LISTED_IDS_MAX) this.#memory.hold(LISTED_ID_BYTES);
    else {
      const bits = new Int32Array(PAGE_IDS / 32);
      for (const listed of page) bits[listed >> 5] |= 1 << listed;
      this.#pages.set(number, bits);
      this.#memory.hold(bits.byteLength - LISTED_ID_BYTES * page.length);
    }
  }

  /** Unlike `matches`, it takes ids in any order. */
  has(id: number): boolean {
    const offset = id % PAGE_IDS;
    const page = this.#page(Math.floor(id / PAGE_IDS));
    if (page instanceof Int32Array) return (page[offset >> 5] & (1 << offset)) !== 0;
    return page !== undefined && listedFrom(page, offset) === offset;
  }

  candidate(from: number): number {
    if (this.#candidate >= from) return this.#candidate;
    this.#ahead ??= [...this.#pages.keys()].sort((one, other) => other - one);
    for (const ahead = this.#ahead; ahead.length > 0; ahead.pop()) {
      const number = ahead[ahead.length - 1];
      const least = Math.max(0, from - number * PAGE_IDS);
      const page = least < PAGE_IDS ? this.#page(number) : undefined;
      if (page === undefined) continue;
      const offset = page instanceof Int32Array ? bitFrom(page, least) : listedFrom(page, least);
      if (offset < 0) continue;
      this.#candidate = number * PAGE_IDS + offset;
      return this.#candidate;
    }
    this.#candidate = END;
    return END;
  }

  #page(number: number): Uint16Array | Int32Array | undefined {
    const page = this.#pages.get(number);
    if (!Array.isArray(page)) return page;
    const sorted = new Uint16Array(page).sort();
    this.#pages.set(number, sorted);
    return sorted;
  }
}

/** The first offset from `least` on, or -1. */
function listedFrom(offsets: Uint16Array, least: number): number {
  let low = 0;
  for (let high = offsets.length; low < high;) {
    const middle = (low + high) >> 1;
    if (offsets[middle] < least) low = middle + 1;
    else high = middle;
  }
  return low < offsets.length ? offsets[low] : -1;
}

function bitFrom(bits: Int32Array, least: number): number {
  let at = least >> 5;
  let word = bits[at] & (-1 << least);
  while (word === 0 && ++at < bits.length) word = bits[at];
  return word === 0 ? -1 : 32 * at + 31 - Math.clz32(word & -word);
}

/** A number for some ids, such as their score. */
export class IdNumbers {
  readonly #memory: Holder;
  /** NaN stands for no number. */
  readonly #pages = new Map<number, Map<number, number> | Float64Array>();

  constructor(memory: Holder) {
    this.#memory = memory;
  }

  get(id: number): number | undefined {
    const page = this.#pages.get(Math.floor(id / PAGE_IDS));
    if (!(page instanceof Float64Array)) return page?.get(id % PAGE_IDS);
    const value = page[id % PAGE_IDS];
    return Number.isNaN(value) ? undefined : value;
  }

  set(id: number, value: number): void {
    const number = Math.floor(id / PAGE_IDS);
    let page = this.#pages.get(number);
    if (page instanceof Float64Array) {
      page[id % PAGE_IDS] = value;
      return;
    }
    if (page === undefined) {
      page = new Map();
      this.#pages.set(number, page);
      this.#memory.hold(PAGE_BYTES);
    }
    if (page.size === page.set(id % PAGE_IDS, value).size) return;
    this.#memory.hold(LISTED_NUMBER_BYTES);
    if (page.size < LISTED_NUMBERS_MAX) return;
    const values = new Float64Array(PAGE_IDS).fill(Number.NaN);
    for (const [offset, listed] of page) values[offset] = listed;
    this.#pages.set(number, values);
  }
}
