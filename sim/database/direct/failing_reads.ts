/** A store of which one read fails on demand, as a damaged table would. */

import { CorruptionError } from '../../../src/base/errors.ts';
import type {
  IteratorRange,
  KeyValueIterator,
  KeyValueStore,
  PinnedView,
} from '../../../src/kv/records/key_value_store.ts';
import type { Index } from '../../../src/log/entry.ts';
import type { ByHandle, DecodedRecord } from '../../../src/lsm/decoded_record.ts';
import type { AnyValue } from '../../../src/lsm/large_value.ts';
import type { Store } from '../../../src/lsm/store.ts';
import type { ValuePlace } from '../../../src/lsm/value_place.ts';

export class InjectedFailure extends CorruptionError {}

export class FailingReads implements KeyValueStore {
  /** How many more reads succeed. Negative: all. */
  left = -1;
  /** How many reads have failed. */
  failures = 0;
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  get byHandle(): ByHandle {
    return this.#store.byHandle;
  }

  beginEntry(index: Index): void {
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

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#store.keep(key, record);
  }

  approximateBytes(gte: Uint8Array, lt: Uint8Array): number {
    return this.#store.approximateBytes(gte, lt);
  }

  sampleKeys(gte: Uint8Array, lt: Uint8Array, count: number): Uint8Array[] {
    return this.#store.sampleKeys(gte, lt, count);
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#read(this.#store).get(key);
  }

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.#read(this.#store).peek(key, hash);
  }

  find(key: Uint8Array): ValuePlace | null {
    return this.#read(this.#store).find(key);
  }

  has(key: Uint8Array): boolean {
    return this.#read(this.#store).has(key);
  }

  iterator(range?: IteratorRange): KeyValueIterator {
    return this.#read(this.#store).iterator(range);
  }

  pin(): PinnedView {
    const view = this.#store.pin();
    if (this.left < 0) return view;
    return {
      get: (key) => this.#read(view).get(key),
      peek: (key) => this.#read(view).peek(key),
      iterator: (range) => this.#read(view).iterator(range),
      release: () => view.release(),
    };
  }

  #read<Source>(source: Source): Source {
    if (this.left < 0 || this.left-- > 0) return source;
    this.failures++;
    throw new InjectedFailure('/store', 0, 'injected read failure');
  }
}
