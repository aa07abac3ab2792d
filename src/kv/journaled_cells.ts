/** Wraps the store, and records each written user key in the journal of the change feed. It also reports the key to a listener. */

import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';
import type { ByHandle, DecodedRecord } from '../lsm/decoded_record.ts';
import type { AnyValue } from '../lsm/large_value.ts';
import { ChangeKind, type Journal } from './journal.ts';
import { isUserKey } from './records/key_space.ts';
import type { Cells, IteratorRange, KeyValueIterator, KeyValueStore } from './records/key_value_store.ts';

interface KeyListener {
  onKeyWritten(key: Uint8Array): void;
}

export class JournaledCells implements Cells {
  readonly journal: Journal;
  readonly #store: KeyValueStore;
  readonly byHandle: ByHandle | undefined;
  readonly #listener: KeyListener;

  constructor(store: KeyValueStore, journal: Journal, listener: KeyListener) {
    this.#listener = listener;
    this.#store = store;
    this.byHandle = store.byHandle;
    this.journal = journal;
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#store.get(key);
  }

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.#store.peek(key, hash);
  }

  noteChange(checksum: number): void {
    this.#store.noteChange?.(checksum);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#store.keep?.(key, record);
  }

  put(key: Uint8Array, value: AnyValue): void {
    this.#store.put(key, value);
    this.#note(key, ChangeKind.Key);
  }

  delete(key: Uint8Array, order?: 'after-put'): void {
    this.#store.delete(key);
    this.#note(key, order === 'after-put' ? ChangeKind.Key : ChangeKind.Delete);
  }

  /** Only for internal records: the journal cannot list the user keys of a range. */
  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    assert(!isUserKey(gte), 'a command deletes user keys one by one');
    this.#store.deleteRange(gte, lt);
  }

  notify(event: Uint8Array): void {
    this.journal.events.add(this.#store.appliedIndex, ChangeKind.Key, event);
  }

  iterator(range?: IteratorRange): KeyValueIterator {
    return this.#store.iterator(range);
  }

  /** The store's last entry is the one being applied. */
  #note(key: Uint8Array, kind: ChangeKind): void {
    if (!isUserKey(key)) return;
    this.journal.add(this.#store.appliedIndex, kind, key);
    this.#listener.onKeyWritten(key);
  }
}
