/** A whole store as it would be after some writes, which never reach the real one. See `StateMachine.fork`. */

import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { type Change, Draft } from './draft.ts';
import { isUserKey } from './key_space.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore } from './key_value_store.ts';

export class DraftStore extends Draft implements KeyValueStore {
  appliedIndex: Index;
  readonly #under: KeyValueStore;

  constructor(under: KeyValueStore) {
    super(under);
    this.#under = under;
    this.appliedIndex = under.appliedIndex;
  }

  beginEntry(index: Index): void {
    this.appliedIndex = index;
  }

  has(key: Uint8Array): boolean {
    return this.get(key) !== null;
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    // Other ranges hold vectors that nothing refers to any more, and may be millions.
    if (!isUserKey(gte)) return;
    const iterator = this.iterator({ gte, lt });
    try {
      while (iterator.next()) this.delete(iterator.key());
    } finally {
      iterator.close();
    }
  }

  iterator(range: KeyRange & { readonly reverse?: boolean } = {}): KeyValueIterator {
    const { gte, lt } = range;
    const changes = [...this.changes].filter(
      ({ key }) =>
        (gte === undefined || compareBytes(key, gte) >= 0) && (lt === undefined || compareBytes(key, lt) < 0),
    );
    return new MergedIterator(this.#under.iterator(range), changes, range.reverse === true ? -1 : 1);
  }
}

class MergedIterator implements KeyValueIterator {
  readonly #under: KeyValueIterator;
  readonly #changes: readonly Change[];
  readonly #direction: 1 | -1;
  /** The next change. */
  #at = 0;
  /** `key`: the iterator underneath stands on a key that was not handed out yet. */
  #underState: 'key' | 'end' | 'more' = 'more';
  /** The current entry; null: it is that of the iterator underneath. */
  #change: Change | null = null;

  constructor(under: KeyValueIterator, changes: Change[], direction: 1 | -1) {
    this.#under = under;
    this.#changes = changes.sort((a, b) => direction * compareBytes(a.key, b.key));
    this.#direction = direction;
  }

  get records(): number {
    return this.#under.records + this.#at;
  }

  next(): boolean {
    let state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    while (state === 'more') state = this.nextWithin(Number.MAX_SAFE_INTEGER);
    return state === 'key';
  }

  nextWithin(records: number): 'key' | 'end' | 'more' {
    if (this.#underState === 'more') this.#underState = this.#under.nextWithin(records);
    if (this.#underState === 'more') return 'more';
    const change = this.#changes[this.#at];
    if (change === undefined && this.#underState === 'end') return 'end';
    let order = change === undefined ? 1 : -1;
    if (change !== undefined && this.#underState === 'key')
      order = this.#direction * compareBytes(change.key, this.#under.key());
    if (order >= 0) this.#underState = 'more';
    this.#change = order <= 0 ? this.#changes[this.#at++] : null;
    return this.#change?.value === null ? 'more' : 'key';
  }

  key(): Uint8Array {
    return this.#change?.key ?? this.#under.key();
  }

  value(): Uint8Array {
    return this.#change?.value ?? this.#under.value();
  }

  /** Forwards only. */
  seek(key: Uint8Array): void {
    this.#under.seek(key);
    this.#underState = 'more';
    while (this.#at < this.#changes.length && compareBytes(this.#changes[this.#at].key, key) < 0) this.#at++;
  }

  close(): void {
    this.#under.close();
  }
}
