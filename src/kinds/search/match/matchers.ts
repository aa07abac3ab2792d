/**
 * A **matcher** walks the documents of one clause by ascending id. It works in two phases, as Lucene's iterators do: `candidate`
 * proposes an id cheaply, and `matches` decides. Neither loops over documents, so the caller can pause between any two.
 *
 * A clause may have thousands of parts, so both also stop when the read's step is used up: `candidate` proposes an earlier id, and
 * `matches` answers `pause`. The ids that a matcher is given never decrease.
 */

import type { Reading } from '../../../kv/records/reading.ts';
import type { Scored, Scorer } from './scorer.ts';

/** The candidate after the last. */
export const END = Number.POSITIVE_INFINITY;
/** The `size` of a matcher that can only test the documents which others propose. */
export const ONLY_TESTS = Number.POSITIVE_INFINITY;

/** After `pause`, the next call must ask about the same id. It continues where this one stopped. */
export type Decision = boolean | 'pause';
/** Of one word in a document, ascending. */
export type Positions = readonly number[];
export type Located = Matcher | Positions;

export interface Matcher extends Scored {
  /** At most so many documents match. */
  readonly size: number;
  /** The inner clauses that match the current document. */
  readonly inner?: readonly Located[] | undefined;
  /** The clauses whose words should be near each other there. */
  readonly matched?: readonly Matcher[];
  /** An id from `from` on. No document between the two matches. */
  candidate(from: number): number;
  matches(id: number): Decision;
}

const NO_POSITIONS: Positions = [];
/** In nanoseconds: asking one part, and moving it down one level of a heap. */
const PART_WORK = 20;
const LEVEL_WORK = 10;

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

  positions(): Positions {
    return NO_POSITIONS;
  }
}

/** Asks about each document. */
export class Test implements Matcher {
  readonly size = ONLY_TESTS;
  readonly #all: () => Matcher;
  readonly #test: (id: number) => Decision;
  #proposer: Matcher | null = null;

  /** @param all Walks all documents. It is needed only if no other matcher proposes any. */
  constructor(all: () => Matcher, test: (id: number) => Decision) {
    this.#all = all;
    this.#test = test;
  }

  candidate(from: number): number {
    this.#proposer ??= this.#all();
    return this.#proposer.candidate(from);
  }

  matches(id: number): Decision {
    return this.#test(id);
  }

  score(_scorer: Scorer): number {
    return 0;
  }
}

export function negated(decision: Decision): Decision {
  return decision === 'pause' ? decision : !decision;
}

/** Matches every document, and adds to the score of some. */
export class Optional extends Test {
  readonly #part: Matcher;
  #hasMatched = false;

  constructor(all: () => Matcher, part: Matcher) {
    super(all, () => true);
    this.#part = part;
  }

  get inner(): readonly Located[] {
    return this.#hasMatched ? [this.#part] : [];
  }

  get matched(): readonly Matcher[] {
    return this.#hasMatched ? [this.#part] : [];
  }

  override matches(id: number): Decision {
    const decision = this.#part.matches(id);
    this.#hasMatched = decision === true;
    return decision === 'pause' ? decision : true;
  }

  override score(scorer: Scorer): number {
    return this.#hasMatched ? this.#part.score(scorer) : 0;
  }
}

export class Weighted implements Matcher {
  readonly size: number;
  readonly inner: readonly Located[];
  readonly part: Matcher;
  readonly weight: number;

  constructor(part: Matcher, weight: number) {
    this.size = part.size;
    this.inner = [part];
    this.part = part;
    this.weight = weight;
  }

  get matched(): readonly Matcher[] {
    return this.part.matched ?? [];
  }

  candidate(from: number): number {
    return this.part.candidate(from);
  }

  matches(id: number): Decision {
    return this.part.matches(id);
  }

  score(scorer: Scorer): number {
    return this.weight * this.part.score(scorer);
  }
}

export class Intersection implements Matcher {
  readonly size: number;
  /** In the order of the query. */
  readonly matched: readonly Matcher[];
  readonly inner: readonly Located[];
  readonly #reading: Reading;
  /** The smallest first. */
  readonly #parts: readonly Matcher[];
  /** So many of them propose documents. */
  readonly #proposers: number;
  /** The part at which `matches` has paused. */
  #next = 0;

  constructor(reading: Reading, parts: readonly Matcher[]) {
    this.matched = parts;
    this.inner = parts;
    this.#reading = reading;
    this.#parts = parts.toSorted(
      (one, other) => Number(one.size > other.size) - Number(one.size < other.size),
    );
    this.size = this.#parts[0].size;
    this.#proposers = Math.max(1, parts.filter(({ size }) => size !== ONLY_TESTS).length);
  }

  candidate(from: number): number {
    let id = from;
    for (let at = 0; at < this.#proposers && id !== END; at++) {
      id = this.#parts[at].candidate(id);
      if (this.#reading.spend(PART_WORK)) break;
    }
    return id;
  }

  matches(id: number): Decision {
    const parts = this.#parts;
    for (let at = this.#next; at < parts.length;) {
      const decision = parts[at].matches(id);
      if (decision === false) {
        this.#next = 0;
        return false;
      }
      if (decision === 'pause' || (++at < parts.length && this.#reading.spend(PART_WORK))) {
        this.#next = at;
        return 'pause';
      }
    }
    this.#next = 0;
    return true;
  }

  score(scorer: Scorer): number {
    let sum = 0;
    for (const part of this.matched) sum += part.score(scorer);
    return sum;
  }
}

interface Branch {
  readonly part: Matcher;
  /** Its place in the query. */
  readonly order: number;
  id: number;
}

export function unionOf(reading: Reading, parts: readonly Matcher[]): Matcher {
  return parts.length === 1 ? parts[0] : new Union(reading, parts);
}

export class Union implements Matcher {
  readonly size: number;
  readonly #reading: Reading;
  /** A binary heap, by each part's next candidate. */
  readonly #heap: Branch[];
  readonly #branchWork: number;
  /** The branches that `matches` has yet to ask, the next one last. */
  readonly #unasked: Branch[] = [];
  #matched: Matcher[] = [];

  constructor(reading: Reading, parts: readonly Matcher[]) {
    this.size = parts.reduce((sum, { size }) => sum + size, 0);
    this.#reading = reading;
    this.#heap = parts.map((part, order) => ({ part, order, id: 0 }));
    this.#branchWork = PART_WORK + LEVEL_WORK * (32 - Math.clz32(parts.length));
  }

  get matched(): readonly Matcher[] {
    return this.#matched;
  }

  get inner(): readonly Located[] {
    return this.#matched;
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
      if (this.#reading.spend(this.#branchWork)) return Math.max(from, heap[0].id);
    }
    return heap[0].id;
  }

  matches(id: number): Decision {
    const unasked = this.#unasked;
    if (unasked.length === 0) {
      if (this.candidate(id) !== id) return false;
      if (this.#heap[0].id < id) return 'pause';
      this.#matched = [];
      this.#collect(0, id);
      // The order of a sum decides its last bit, and the heap's order depends on the other documents of the shard.
      if (unasked.length > 1) unasked.sort((one, other) => other.order - one.order);
    }
    for (;;) {
      const { part } = unasked[unasked.length - 1];
      const decision = part.matches(id);
      if (decision === 'pause') return decision;
      if (decision) this.#matched.push(part);
      unasked.pop();
      if (unasked.length === 0) return this.#matched.length > 0;
      if (this.#reading.spend(this.#branchWork)) return 'pause';
    }
  }

  score(scorer: Scorer): number {
    let total = 0;
    for (const part of this.#matched) total = scorer.unite(total, part.score(scorer));
    return total;
  }

  #collect(at: number, id: number): void {
    if (at >= this.#heap.length || this.#heap[at].id !== id) return;
    this.#unasked.push(this.#heap[at]);
    this.#collect(2 * at + 1, id);
    this.#collect(2 * at + 2, id);
  }
}

/** The lists of one pattern. They are no clauses, so it shows them as little as an `Expansion` can. */
export class PatternUnion extends Union {
  override get matched(): readonly Matcher[] {
    return [];
  }
}
