/**
 * `DigestWatch` checks that a window of the log has the same digest every time it is applied. `FailingReads` fails a read in
 * the middle of an entry, as a damaged table would, so that the entry is rolled back and applied again.
 */

import { CorruptionError } from '../../../../src/base/errors.ts';
import type {
  KeyRange,
  KeyValueIterator,
  KeyValueStore,
} from '../../../../src/kv/records/key_value_store.ts';
import type { StateDigest } from '../../../../src/kv/state_digest.ts';
import type { Index } from '../../../../src/log/entry.ts';
import type { DecodedRecord } from '../../../../src/lsm/decoded_record.ts';
import type { AnyValue } from '../../../../src/lsm/large_value.ts';

/** Remembers the digest of each window of log entries, keyed by the window's last index. */
export class DigestWatch {
  readonly #digests = new Map<Index, number>();

  /** Call between entries. Describes a digest that differs from an earlier one, or returns null. */
  review(digest: StateDigest): string | null {
    digest.settle();
    for (const { index, digest: found } of digest.windows) {
      const known = this.#digests.get(index) ?? found;
      this.#digests.set(index, known);
      if (found !== known)
        return `the window up to entry ${index} has the digest ${found}, but had ${known} before`;
    }
    return null;
  }
}

/** A store that can fail one read during an entry. */
export class FailingReads implements KeyValueStore {
  /** How many reads have failed. */
  failures = 0;
  readonly #store: KeyValueStore;
  /** How many more reads of the current entry succeed. */
  #left = Number.POSITIVE_INFINITY;
  /** The value of `#left` for the next entry. */
  #leftNext = Number.POSITIVE_INFINITY;

  constructor(store: KeyValueStore) {
    this.#store = store;
  }

  /** Fails one read of the next entry, after `readsBefore` successful ones. */
  failNext(readsBefore: number): void {
    this.#leftNext = readsBefore;
  }

  /** Like `failNext`, outside of an entry. */
  failSoon(readsBefore: number): void {
    this.#left = readsBefore;
  }

  failNoMore(): void {
    this.#left = Number.POSITIVE_INFINITY;
    this.#leftNext = Number.POSITIVE_INFINITY;
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  beginEntry(index: Index): void {
    this.#left = this.#leftNext;
    this.#leftNext = Number.POSITIVE_INFINITY;
    this.#store.beginEntry(index);
  }

  put(key: Uint8Array, value: AnyValue): void {
    this.#store.put(key, value);
  }

  delete(key: Uint8Array): void {
    this.#store.delete(key);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    this.#store.deleteRange(gte, lt);
  }

  get(key: Uint8Array): Uint8Array | null {
    this.#countRead();
    return this.#store.get(key);
  }

  peek(key: Uint8Array): AnyValue | null {
    this.#countRead();
    return this.#store.peek(key);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#store.keep?.(key, record);
  }

  get byHandle(): KeyValueStore['byHandle'] {
    return this.#store.byHandle;
  }

  has(key: Uint8Array): boolean {
    this.#countRead();
    return this.#store.has(key);
  }

  iterator(range?: KeyRange & { readonly reverse?: boolean }): KeyValueIterator {
    this.#countRead();
    return this.#store.iterator(range);
  }

  #countRead(): void {
    if (this.#left-- !== 0) return;
    this.#left = Number.POSITIVE_INFINITY;
    this.failures++;
    throw new CorruptionError('/store', 0, 'injected read failure');
  }
}
