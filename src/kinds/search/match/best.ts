/** Keeps the first few of many items in some order, in a binary heap whose root is the worst that it keeps. */

import type { Work } from '../../../kv/work.ts';

const ITEMS_PER_PAUSE = 256;

export class Best<T> {
  readonly #heap: T[] = [];
  readonly #countMax: number;
  readonly #compare: (one: T, other: T) => number;

  constructor(countMax: number, compare: (one: T, other: T) => number) {
    this.#countMax = countMax;
    this.#compare = compare;
  }

  /** The item that a better one would push out. Undefined while there is room. */
  get worst(): T | undefined {
    return this.#heap.length < this.#countMax ? undefined : this.#heap[0];
  }

  /** Returns the item that it has dropped for this one, which may be this one. */
  add(item: T): T | undefined {
    const heap = this.#heap;
    if (heap.length >= this.#countMax) {
      const [worst] = heap;
      if (heap.length === 0 || this.#compare(item, worst) >= 0) return item;
      this.#sink(item);
      return worst;
    }
    let at = heap.length;
    for (; at > 0 && this.#compare(heap[(at - 1) >> 1], item) < 0; at = (at - 1) >> 1)
      heap[at] = heap[(at - 1) >> 1];
    heap[at] = item;
    return undefined;
  }

  /** Empties it. */
  *sorted(): Work<T[]> {
    const heap = this.#heap;
    const items: T[] = [];
    while (heap.length > 0) {
      items.push(heap[0]);
      const last = heap[heap.length - 1];
      if (--heap.length > 0) this.#sink(last);
      if (items.length % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
    }
    return items.reverse();
  }

  /** Replaces the root. */
  #sink(item: T): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && this.#compare(heap[child + 1], heap[child]) > 0) child++;
      if (this.#compare(heap[child], item) <= 0) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = item;
  }
}

/** The first so many items, in order. */
export function* firstOf<T>(
  items: readonly T[],
  count: number,
  compare: (one: T, other: T) => number,
): Work<T[]> {
  const best = new Best(count, compare);
  for (const [at, item] of items.entries()) {
    best.add(item);
    if (at % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
  }
  return yield* best.sorted();
}
