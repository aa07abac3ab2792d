/** A pinned state of a store, in the shape of a store, so that several reads and drafts can begin on it later. */

import { assert } from '../../base/assert.ts';
import type { Index } from '../../log/entry.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import type { ScanContext } from '../operations/operation.ts';
import type {
  IteratorRange,
  KeyValueIterator,
  KeyValueStore,
  PinnedView,
} from '../records/key_value_store.ts';

/** With `pinned`, a scan reads that earlier state. The field never leaves its node. */
export interface OnPin {
  readonly pinned?: ScanContext;
}

export class PinnedStore implements KeyValueStore {
  readonly appliedIndex: Index;
  readonly #view: PinnedView;
  #holders = 0;

  /** It takes over the view, and releases it after the last of its own pins. So pin it at once. */
  constructor(view: PinnedView, appliedIndex: Index) {
    this.#view = view;
    this.appliedIndex = appliedIndex;
  }

  pin(): PinnedView {
    const view = this.#view;
    let isHeld = true;
    this.#holders++;
    return {
      get: (key) => view.get(key),
      peek: (key) => view.peek(key),
      iterator: (range) => view.iterator(range),
      memtables: view.memtables ?? [],
      release: () => {
        if (isHeld && --this.#holders === 0) view.release();
        isHeld = false;
      },
    };
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#heldView().get(key);
  }

  peek(key: Uint8Array): AnyValue | null {
    return this.#heldView().peek(key);
  }

  has(key: Uint8Array): boolean {
    return this.peek(key) !== null;
  }

  iterator(range?: IteratorRange): KeyValueIterator {
    return this.#heldView().iterator(range);
  }

  readonly beginEntry = refuse;
  readonly put = refuse;
  readonly delete = refuse;
  readonly deleteRange = refuse;

  #heldView(): PinnedView {
    assert(this.#holders > 0, 'a pinned store is read only while it is held');
    return this.#view;
  }
}

function refuse(): never {
  throw new TypeError('a pinned store takes no write');
}
