/** A whole store as it would be after some writes, which never reach the real one. See `StateMachine.fork`. */

import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type ChangeTree, findIn, itemAbove, itemBelow, withItem } from './change_tree.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore } from './key_value_store.ts';

interface Change {
  readonly key: Uint8Array;
  /** Null: deleted. */
  readonly value: Uint8Array | null;
  /** How many ranges had been deleted before it. Only later ones hide it. */
  readonly rangesBefore: number;
}

type Ranges = readonly Required<KeyRange>[];
type IteratorRange = KeyRange & { readonly reverse?: boolean };

const FIRST_KEY = new Uint8Array(0);

export class DraftStore implements KeyValueStore {
  appliedIndex: Index;
  readonly #under: KeyValueStore;
  /** A write replaces these two and never changes them, so iterators keep their moment. */
  #changes: ChangeTree<Change> = null;
  #deleted: Ranges = [];

  constructor(under: KeyValueStore) {
    this.#under = under;
    this.appliedIndex = under.appliedIndex;
  }

  beginEntry(index: Index): void {
    this.appliedIndex = index;
  }

  get(key: Uint8Array): Uint8Array | null {
    const change = findIn(this.#changes, key);
    if (rangeOver(key, this.#deleted, change?.rangesBefore ?? 0) !== null) return null;
    return change === null ? this.#under.get(key) : change.value;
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
    this.#deleted = [...this.#deleted, { gte: gte.slice(), lt: lt.slice() }];
  }

  iterator(range: IteratorRange = {}): KeyValueIterator {
    return new MergedIterator(this.#under.iterator(range), range, this.#changes, this.#deleted);
  }

  #write(key: Uint8Array, value: Uint8Array | null): void {
    this.#changes = withItem(this.#changes, { key: key.slice(), value, rangesBefore: this.#deleted.length });
  }
}

/** A range from position `first` on that holds the key. */
function rangeOver(key: Uint8Array, ranges: Ranges, first: number): Required<KeyRange> | null {
  for (let at = first; at < ranges.length; at++) {
    const range = ranges[at];
    if (compareBytes(key, range.gte) >= 0 && compareBytes(key, range.lt) < 0) return range;
  }
  return null;
}

class MergedIterator implements KeyValueIterator {
  readonly #under: KeyValueIterator;
  readonly #gte: Uint8Array;
  readonly #lt: Uint8Array | undefined;
  readonly #direction: 1 | -1;
  readonly #changes: ChangeTree<Change>;
  readonly #deleted: Ranges;
  /** Null: no more changes lie in the range. */
  #nextChange: Change | null;
  #changesPassed = 0;
  /** `key`: the iterator underneath stands on a key that was not handed out yet. */
  #underState: 'key' | 'end' | 'more' = 'more';
  /** A copy of its value, if changes come first: a view would not outlast a pause of the reader. */
  #heldValue: Uint8Array | null = null;
  /** The current entry; null: it is that of the iterator underneath. */
  #change: Change | null = null;

  constructor(under: KeyValueIterator, range: IteratorRange, changes: ChangeTree<Change>, deleted: Ranges) {
    this.#under = under;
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
    return this.#under.bytes ?? 0;
  }

  get records(): number {
    return this.#under.records + this.#changesPassed;
  }

  next(): boolean {
    let state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    while (state === 'more') state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    return state === 'key';
  }

  nextWithin(records: number): 'key' | 'end' | 'more' {
    if (this.#underState === 'more') {
      this.#heldValue = null;
      this.#underState = this.#under.nextWithin(records);
    }
    if (this.#underState === 'more') return 'more';
    const change = this.#nextChange;
    if (change === null) return this.#underState === 'end' ? 'end' : this.#takeUnder();
    const order =
      this.#underState === 'end' ? -1 : this.#direction * compareBytes(change.key, this.#under.key());
    if (order > 0) return this.#takeUnder();
    if (order === 0) this.#underState = 'more';
    else if (this.#underState === 'key') this.#heldValue ??= this.#under.value().slice();
    return this.#takeChange(change);
  }

  key(): Uint8Array {
    return this.#change?.key ?? this.#under.key();
  }

  value(): Uint8Array {
    return this.#change?.value ?? this.#heldValue ?? this.#under.value();
  }

  /** Reversed, it goes to the last key that is not above `key`. */
  seek(key: Uint8Array): void {
    this.#under.seek(key);
    this.#underState = 'more';
    const [changes, lt] = [this.#changes, this.#lt];
    let next: Change | null;
    if (this.#direction === 1)
      next = itemAbove(changes, compareBytes(key, this.#gte) < 0 ? this.#gte : key, 'inclusive');
    else if (lt !== undefined && compareBytes(key, lt) >= 0) next = itemBelow(changes, lt);
    else next = findIn(changes, key) ?? itemBelow(changes, key);
    this.#nextChange = this.#ifInRange(next);
  }

  close(): void {
    this.#under.close();
  }

  #takeUnder(): 'key' | 'more' {
    this.#underState = 'more';
    this.#change = null;
    const hiding = this.#deleted.length === 0 ? null : rangeOver(this.#under.key(), this.#deleted, 0);
    if (hiding === null) return 'key';
    if (this.#direction === 1) this.#under.seek(hiding.lt);
    else if (compareBytes(this.#under.key(), hiding.gte) > 0) this.#under.seek(hiding.gte);
    return 'more';
  }

  #takeChange(change: Change): 'key' | 'more' {
    const { key, value, rangesBefore } = change;
    this.#change = change;
    this.#changesPassed++;
    this.#nextChange = this.#ifInRange(
      this.#direction === 1 ? itemAbove(this.#changes, key, 'exclusive') : itemBelow(this.#changes, key),
    );
    return value === null || rangeOver(key, this.#deleted, rangesBefore) !== null ? 'more' : 'key';
  }

  #ifInRange(change: Change | null): Change | null {
    if (change === null || compareBytes(change.key, this.#gte) < 0) return null;
    return this.#lt === undefined || compareBytes(change.key, this.#lt) < 0 ? change : null;
  }
}
