/**
 * An ordered overlay of uncommitted writes. Reads see the draft's writes first, then its base.
 *
 * A transaction commits its draft or drops it. A script runs on a fork of the state machine whose whole store is a draft.
 */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type Change, type ChangeTree, findIn, withItem } from './change_tree.ts';
import { DraftIterator } from './draft_iterator.ts';
import { type DeletedRanges, isHidden, rangeOver, withRange } from './draft_ranges.ts';
import type { Cells, IteratorRange, KeyValueIterator, KeyValueStore } from './key_value_store.ts';
import { recordCost } from './slices.ts';
import type { Work } from './work.ts';

export class Draft implements KeyValueStore {
  appliedIndex: Index;
  readonly #base: Cells;
  /** Both are immutable and replaced by each write, so an iterator keeps its snapshot. */
  #changes: ChangeTree = null;
  #deleted: DeletedRanges = [];
  #sequence = 0;
  /** The changed keys, in the order of their first write. */
  readonly #order: Uint8Array[] = [];

  /** @param appliedIndex That of the base. Only a fork needs it. */
  constructor(base: Cells, appliedIndex: Index = 0) {
    this.#base = base;
    this.appliedIndex = appliedIndex;
  }

  beginEntry(index: Index): void {
    this.appliedIndex = index;
  }

  get(key: Uint8Array): Uint8Array | null {
    const change = findIn(this.#changes, key);
    if (change !== null) return this.#valueOf(change);
    return rangeOver(this.#deleted, key) === null ? this.#base.get(key) : null;
  }

  has(key: Uint8Array): boolean {
    return this.get(key) !== null;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#write(key, value.slice());
  }

  delete(key: Uint8Array): void {
    this.#write(key, null);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    if (compareBytes(gte, lt) >= 0) return;
    const range = { gte: gte.slice(), lt: lt.slice(), sequence: ++this.#sequence };
    this.#deleted = withRange(this.#deleted, range);
  }

  iterator(range: IteratorRange = {}): KeyValueIterator {
    return new DraftIterator(this.#base.iterator(range), range, this.#changes, this.#deleted);
  }

  /**
   * Writes the draft to its base: the deleted ranges, then each key once, in the order of its first write. That order must
   * never change, because feeds show it and replicas compare digests of it.
   */
  *commit(): Work<void> {
    for (const { gte, lt } of this.#deleted) {
      this.#base.deleteRange(gte, lt);
      yield recordCost(gte.length, lt.length);
    }
    for (const key of this.#order) {
      const value = this.#valueOf(findIn(this.#changes, key));
      if (value === null) this.#base.delete(key);
      else this.#base.put(key, value);
      yield recordCost(key.length, value?.length ?? 0);
    }
  }

  #valueOf(change: Change | null): Uint8Array | null {
    return change === null || isHidden(change, this.#deleted) ? null : change.value;
  }

  #write(key: Uint8Array, value: Uint8Array | null): void {
    const earlier = findIn(this.#changes, key);
    const change = { key: earlier?.key ?? key.slice(), value, sequence: ++this.#sequence };
    if (earlier === null) this.#order.push(change.key);
    this.#changes = withItem(this.#changes, change);
  }
}
