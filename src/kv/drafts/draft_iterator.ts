/** Merges the changes of a draft with an iterator of its base. It sees the draft as it was when it was created. */

import { compareBytes } from '../../codec/bytes.ts';
import { type AnyValue, wholeOf } from '../../lsm/large_value.ts';
import type { IteratorRange, KeyValueIterator } from '../records/key_value_store.ts';
import { type Change, type ChangeTree, findIn, itemAbove, itemBelow, randomItem } from './change_tree.ts';
import { type DeletedRanges, isHidden, rangeContaining } from './draft_ranges.ts';

const FIRST_KEY = new Uint8Array(0);

export class DraftIterator implements KeyValueIterator {
  readonly #base: KeyValueIterator;
  readonly #gte: Uint8Array;
  readonly #lt: Uint8Array | undefined;
  readonly #direction: 1 | -1;
  readonly #changes: ChangeTree;
  readonly #deleted: DeletedRanges;
  /** Null when the range holds no more changes. */
  #nextChange: Change | null;
  #changesPassed = 0;
  /** The base iterator's state: on a `key` that has not been returned yet, at its `end`, or needing `more` steps. */
  #baseState: 'key' | 'end' | 'more' = 'more';
  /** A copy of the base iterator's value, kept while earlier uncommitted writes are returned. A view could go stale. */
  #heldValue: AnyValue | null = null;
  /** The current entry, or null if it comes from the base iterator. */
  #change: Change | null = null;

  constructor(base: KeyValueIterator, range: IteratorRange, changes: ChangeTree, deleted: DeletedRanges) {
    this.#base = base;
    // The caller may reuse its bytes.
    this.#gte = range.gte?.slice() ?? FIRST_KEY;
    this.#lt = range.lt?.slice();
    this.#direction = range.reverse === true ? -1 : 1;
    this.#changes = changes;
    this.#deleted = deleted;
    this.#nextChange = this.#ifInRange(
      range.reverse === true ? itemBelow(changes, this.#lt) : itemAbove(changes, this.#gte, 'inclusive'),
    );
  }

  get bytes(): number {
    return this.#base.bytes ?? 0;
  }

  get records(): number {
    return this.#base.records + this.#changesPassed;
  }

  next(): boolean {
    let state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    while (state === 'more') state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    return state === 'key';
  }

  nextWithin(records: number): 'key' | 'end' | 'more' {
    if (this.#baseState === 'more') {
      this.#heldValue = null;
      this.#baseState = this.#base.nextWithin(records);
    }
    if (this.#baseState === 'more') return 'more';
    const change = this.#nextChange;
    if (change === null) return this.#baseState === 'end' ? 'end' : this.#takeBase();
    const order =
      this.#baseState === 'end' ? -1 : this.#direction * compareBytes(change.key, this.#base.key());
    if (order > 0) return this.#takeBase();
    if (order === 0) this.#baseState = 'more';
    else if (this.#baseState === 'key') this.#heldValue ??= heldCopy(this.#base.peek());
    return this.#takeChange(change);
  }

  key(): Uint8Array {
    return this.#change?.key ?? this.#base.key();
  }

  value(): Uint8Array {
    return wholeOf(this.peek());
  }

  peek(): AnyValue {
    return this.#change?.value ?? this.#heldValue ?? this.#base.peek();
  }

  /** A reverse iterator seeks to the last key at or below `key`. */
  seek(key: Uint8Array): void {
    this.#base.seek(key);
    this.#baseState = 'more';
    const [changes, lt] = [this.#changes, this.#lt];
    let next: Change | null;
    if (this.#direction === 1)
      next = itemAbove(changes, compareBytes(key, this.#gte) < 0 ? this.#gte : key, 'inclusive');
    else if (lt !== undefined && compareBytes(key, lt) >= 0) next = itemBelow(changes, lt);
    else next = findIn(changes, key) ?? itemBelow(changes, key);
    this.#nextChange = this.#ifInRange(next);
  }

  /** Neither side knows its size, so the draft's changes get half of the draws if the base has a key too. */
  randomKey(random: number): Uint8Array | null {
    const share = (2 * random) % 1;
    const own = randomItem(this.#changes, this.#gte, this.#lt, share)?.key ?? null;
    return own !== null && random < 0.5 ? own : (this.#base.randomKey(share) ?? own);
  }

  close(): void {
    this.#base.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #takeBase(): 'key' | 'more' {
    this.#baseState = 'more';
    this.#change = null;
    const hiding = rangeContaining(this.#deleted, this.#base.key());
    if (hiding === null) return 'key';
    if (this.#direction === 1) this.#base.seek(hiding.lt);
    else if (compareBytes(this.#base.key(), hiding.gte) > 0) this.#base.seek(hiding.gte);
    return 'more';
  }

  #takeChange(change: Change): 'key' | 'more' {
    const { key } = change;
    this.#change = change;
    this.#changesPassed++;
    this.#nextChange = this.#ifInRange(
      this.#direction === 1 ? itemAbove(this.#changes, key, 'exclusive') : itemBelow(this.#changes, key),
    );
    return change.value === null || isHidden(change, this.#deleted) ? 'more' : 'key';
  }

  #ifInRange(change: Change | null): Change | null {
    if (change === null || compareBytes(change.key, this.#gte) < 0) return null;
    return this.#lt === undefined || compareBytes(change.key, this.#lt) < 0 ? change : null;
  }
}

/** The large value of an iterator needs no copy: it can be read until the iterator is closed. */
function heldCopy(value: AnyValue): AnyValue {
  return value instanceof Uint8Array ? value.slice() : value;
}
