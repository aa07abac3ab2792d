/** Reads the history of one generation of a collection from the store, as the store is at each call. */

import type { KeyValueIterator, StoreView } from '../../kv/records/key_value_store.ts';
import { lendFloats } from '../../vector/floats.ts';
import type { Change, History } from '../../vector/structure.ts';
import type { Collection } from './collection.ts';
import { historyRange, lastNumberOf, liveRange, StoredChange } from './records.ts';

const END = Number.POSITIVE_INFINITY;

export class StoredHistory implements History {
  readonly base: number;
  readonly baseSize: number;
  /** The collection's header. The caller must update it before each use of the index that reads this history. */
  collection: Collection;
  /** Set when the centre of the index no longer fits the vectors, so that a new index replaces it. */
  hasDrifted = false;
  readonly #store: StoreView;

  constructor(store: StoreView, collection: Collection) {
    this.#store = store;
    this.collection = collection;
    this.base = collection.base;
    this.baseSize = collection.baseSize;
  }

  get sequence(): number {
    return this.collection.sequence;
  }

  get isSuperseded(): boolean {
    return this.collection.base !== this.base || this.hasDrifted;
  }

  read(after: number, count: number, take: (change: Change) => void, bytesMax = END): void {
    const { id, removals } = this.collection;
    const live = this.#store.iterator(liveRange(id, after));
    let past: KeyValueIterator | null = null;
    try {
      if (removals > 0 && !this.isSuperseded) past = this.#store.iterator(historyRange(id, this.base, after));
      let [nextLive, nextPast] = [advance(live), advance(past)];
      for (
        let left = count, bytes = 0;
        left > 0 && bytes < bytesMax && Math.min(nextLive, nextPast) < END;
        left--
      ) {
        if (past !== null && nextPast < nextLive) {
          take(changeOf(nextPast, past.value()));
          nextPast = advance(past);
        } else {
          const record = live.value();
          bytes += record.length;
          take(changeOf(nextLive, record));
          nextLive = advance(live);
        }
      }
    } finally {
      live.close();
      past?.close();
    }
  }
}

function advance(iterator: KeyValueIterator | null): number {
  return iterator?.next() === true ? lastNumberOf(iterator.key()) : END;
}

function changeOf(sequence: number, bytes: Uint8Array): Change {
  const { target, name, vector } = new StoredChange(bytes);
  return target === 0
    ? { type: 'add', sequence, name, vector: lendFloats(vector) }
    : { type: 'remove', sequence, target };
}
