/** The stores that a view reads: a group's pinned state, and that state with its open transactions ended. */

import { assert } from '../../base/assert.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { Draft } from '../../kv/drafts/draft.ts';
import { userRange } from '../../kv/records/key_space.ts';
import type { PinnedView } from '../../kv/records/key_value_store.ts';
import { PinnedStore } from '../../kv/shard/pinned_store.ts';
import type { ByHandle, DecodedRecord, Handle } from '../../lsm/decoded_record.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import type { Store } from '../../lsm/store.ts';

/**
 * A pin has no resident set, so each read of a collection would decode its nodes. But most of the time the follower waits, and the
 * store still is the pinned state. Lookups then go to the store itself.
 */
export class MomentStore extends PinnedStore implements ByHandle {
  readonly byHandle: ByHandle = this;
  isOutdated = false;
  readonly #store: Store;

  /** @param pinned The store's present state. */
  constructor(store: Store, pinned: PinnedView) {
    super(pinned, store.appliedIndex);
    this.#store = store;
  }

  /** The follower has not begun another entry. */
  get isLatest(): boolean {
    return this.#store.begunIndex === this.appliedIndex;
  }

  get hasResidentSet(): boolean {
    return this.#store.byHandle.hasResidentSet;
  }

  override peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.isLatest ? this.#store.peek(key, hash) : super.peek(key);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    if (this.isLatest) this.#store.keep(key, record);
  }

  peekAt(handle: Handle): DecodedRecord | null {
    return this.isLatest ? this.#store.byHandle.peekAt(handle) : null;
  }

  putAt(): void {
    assert(false, 'a pinned store takes no write');
  }
}

/** It no longer changes once the view is shown, so long reads can pin it. */
export class EndedStore extends Draft {
  /** The ended transactions have changed vectors. */
  hasOwnVectors = false;
  /** They have deleted a range of keys, which no listener hears one by one. */
  hasErased = false;
  readonly #base: MomentStore;

  constructor(base: MomentStore) {
    super(base);
    this.appliedIndex = base.appliedIndex;
    this.#base = base;
  }

  override get isOutdated(): boolean {
    return this.hasOwnVectors || this.#base.isOutdated;
  }

  override get logged(): MomentStore | undefined {
    return this.hasOwnVectors ? this.#base : undefined;
  }

  override deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    this.hasErased ||= compareBytes(gte, userRange.lt) < 0 && compareBytes(lt, userRange.gte) > 0;
    super.deleteRange(gte, lt);
  }

  pin(): PinnedView {
    return {
      ...this.#base.pin(),
      get: (key) => this.get(key),
      peek: (key) => this.peek(key),
      iterator: (range) => this.iterator(range),
    };
  }
}
