/**
 * A **matcher** walks the documents of one clause by ascending id. It works in two phases, as Lucene's iterators do: `candidate`
 * proposes an id cheaply, and `matches` decides. Neither loops over documents, so the caller can pause between any two.
 *
 * The ids that a matcher is given never decrease.
 */

import type { Nearness } from '../parse/query.ts';
import type { Scored, Scorer } from './scorer.ts';

/** The candidate after the last. */
export const END = Number.POSITIVE_INFINITY;
/** The `size` of a matcher that can only test the documents which others propose. */
export const ONLY_TESTS = Number.POSITIVE_INFINITY;

export interface Matcher extends Scored {
  /** At most so many documents match. */
  readonly size: number;
  /** An id from `from` on. No document between the two matches. */
  candidate(from: number): number;
  matches(id: number): boolean;
}

const NO_POSITIONS: readonly number[] = [];

/** The base of the matchers that select documents without scoring them. */
export abstract class Filter implements Matcher {
  abstract readonly size: number;
  abstract candidate(from: number): number;

  matches(id: number): boolean {
    return this.candidate(id) === id;
  }

  score(_scorer: Scorer): number {
    return 0;
  }

  positions(): readonly number[] {
    return NO_POSITIONS;
  }
}

/** Asks about each document. */
export class Test extends Filter {
  readonly size = ONLY_TESTS;
  readonly #all: () => Matcher;
  readonly #test: (id: number) => boolean;
  #proposer: Matcher | null = null;

  /** @param all Walks all documents. It is needed only if no other matcher proposes any. */
  constructor(all: () => Matcher, test: (id: number) => boolean) {
    super();
    this.#all = all;
    this.#test = test;
  }

  candidate(from: number): number {
    this.#proposer ??= this.#all();
    return this.#proposer.candidate(from);
  }

  override matches(id: number): boolean {
    return this.#test(id);
  }
}

/** Matches every document, and adds to the score of some. */
export class Optional extends Test {
  readonly #part: Matcher;
  #hasMatched = false;

  constructor(all: () => Matcher, part: Matcher) {
    super(all, () => true);
    this.#part = part;
  }

  override matches(id: number): boolean {
    this.#hasMatched = this.#part.matches(id);
    return true;
  }

  override score(scorer: Scorer): number {
    return this.#hasMatched ? this.#part.score(scorer) : 0;
  }

  override positions(): readonly number[] {
    return this.#hasMatched ? this.#part.positions() : NO_POSITIONS;
  }
}

const PAGE_IDS = 65_536;

/** Ids that were found in any order. They are sorted page by page as the walk reaches them, so no sort is long. */
export class IdSet extends Filter {
  size = 0;
  readonly #pages = new Map<number, number[]>();
  /** The pages that the walk has not reached, descending. */
  #ahead: number[] | null = null;
  #ids = new Float64Array(0);
  #at = 0;

  /** Call it only before the walk. */
  add(id: number): void {
    const number = Math.floor(id / PAGE_IDS);
    const page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, [id]);
    else page.push(id);
    this.size++;
  }

  candidate(from: number): number {
    this.#ahead ??= [...this.#pages.keys()].sort((one, other) => other - one);
    for (;;) {
      const ids = this.#ids;
      while (this.#at < ids.length && ids[this.#at] < from) this.#at++;
      if (this.#at < ids.length) return ids[this.#at];
      const number = this.#ahead.pop();
      if (number === undefined) return END;
      if ((number + 1) * PAGE_IDS <= from) continue;
      this.#ids = Float64Array.from(this.#pages.get(number) ?? []).sort();
      this.#at = 0;
    }
  }
}

export class Weighted implements Matcher {
  readonly size: number;
  readonly #part: Matcher;
  readonly #weight: number;

  constructor(part: Matcher, weight: number) {
    this.size = part.size;
    this.#part = part;
    this.#weight = weight;
  }

  candidate(from: number): number {
    return this.#part.candidate(from);
  }

  matches(id: number): boolean {
    return this.#part.matches(id);
  }

  score(scorer: Scorer): number {
    return this.#weight * this.#part.score(scorer);
  }

  positions(): readonly number[] {
    return this.#part.positions();
  }
}

export class Intersection implements Matcher {
  readonly size: number;
  /** In the order of the query. */
  readonly matched: readonly Matcher[];
  /** The smallest first. */
  readonly #parts: readonly Matcher[];
  /** So many of them propose documents. */
  readonly #proposers: number;
  readonly #nearness: Nearness | null;

  constructor(parts: readonly Matcher[], nearness: Nearness) {
    this.matched = parts;
    this.#parts = parts.toSorted(
      (one, other) => Number(one.size > other.size) - Number(one.size < other.size),
    );
    this.size = this.#parts[0].size;
    this.#proposers = Math.max(1, parts.filter(({ size }) => size !== ONLY_TESTS).length);
    this.#nearness = nearness.slop === undefined && nearness.isInOrder !== true ? null : nearness;
  }

  candidate(from: number): number {
    let id = from;
    for (let at = 0; at < this.#proposers && id !== END; at++) id = this.#parts[at].candidate(id);
    return id;
  }

  matches(id: number): boolean {
    for (const part of this.#parts) if (!part.matches(id)) return false;
    if (this.#nearness === null) return true;
    const { slop = Number.POSITIVE_INFINITY, isInOrder } = this.#nearness;
    const lists = this.matched.map((part) => part.positions()).filter(({ length }) => length > 0);
    return lists.length < 2 || (isInOrder === true ? areNearInOrder(lists, slop) : areNear(lists, slop));
  }

  score(scorer: Scorer): number {
    let sum = 0;
    for (const part of this.matched) sum += part.score(scorer);
    return sum;
  }

  positions(): readonly number[] {
    return mergedPositions(this.matched);
  }
}

interface Branch {
  readonly part: Matcher;
  /** Its place in the query. */
  readonly order: number;
  id: number;
}

export class Union implements Matcher {
  readonly size: number;
  readonly matched: Matcher[] = [];
  /** A binary heap, by each part's next candidate. */
  readonly #heap: Branch[];
  readonly #found: Branch[] = [];

  constructor(parts: readonly Matcher[]) {
    this.size = parts.reduce((sum, { size }) => sum + size, 0);
    this.#heap = parts.map((part, order) => ({ part, order, id: 0 }));
  }

  candidate(from: number): number {
    const heap = this.#heap;
    if (heap.length === 0) return END;
    while (heap[0].id < from) {
      const moved = heap[0];
      moved.id = moved.part.candidate(from);
      let at = 0;
      for (let child = 1; child < heap.length; child = 2 * at + 1) {
        if (child + 1 < heap.length && heap[child + 1].id < heap[child].id) child++;
        if (heap[child].id >= moved.id) break;
        heap[at] = heap[child];
        at = child;
      }
      heap[at] = moved;
    }
    return heap[0].id;
  }

  matches(id: number): boolean {
    if (this.candidate(id) !== id) return false;
    const { matched } = this;
    const found = this.#found;
    found.length = 0;
    matched.length = 0;
    this.#collect(0, id);
    // The order of a sum decides its last bit, and the heap's order depends on the other documents of the shard.
    if (found.length > 1) found.sort((one, other) => one.order - other.order);
    for (const { part } of found) matched.push(part);
    return matched.length > 0;
  }

  score(scorer: Scorer): number {
    let total = 0;
    for (const part of this.matched) total = scorer.unite(total, part.score(scorer));
    return total;
  }

  positions(): readonly number[] {
    return mergedPositions(this.matched);
  }

  #collect(at: number, id: number): void {
    if (at >= this.#heap.length || this.#heap[at].id !== id) return;
    if (this.#heap[at].part.matches(id)) this.#found.push(this.#heap[at]);
    this.#collect(2 * at + 1, id);
    this.#collect(2 * at + 2, id);
  }
}

function mergedPositions(parts: readonly Matcher[]): readonly number[] {
  if (parts.length === 1) return parts[0].positions();
  return parts.flatMap((part) => part.positions()).sort((one, other) => one - other);
}

/** Whether each list has a position after that of the list before, with at most `slop` others between them all. */
function areNearInOrder([first, ...rest]: readonly (readonly number[])[], slop: number): boolean {
  const next = rest.map(() => 0);
  for (const start of first) {
    let last = start;
    for (const [at, list] of rest.entries()) {
      while (list[next[at]] <= last) next[at]++;
      if (next[at] === list.length) return false;
      last = list[next[at]];
    }
    if (last - start - rest.length <= slop) return true;
  }
  return false;
}

/** The same in any order. */
function areNear(lists: readonly (readonly number[])[], slop: number): boolean {
  const next = lists.map(() => 0);
  for (;;) {
    let [lowest, highest] = [0, 0];
    for (const [at, list] of lists.entries()) {
      if (list[next[at]] < lists[lowest][next[lowest]]) lowest = at;
      highest = Math.max(highest, list[next[at]]);
    }
    if (highest - lists[lowest][next[lowest]] - (lists.length - 1) <= slop) return true;
    if (++next[lowest] === lists[lowest].length) return false;
  }
}
