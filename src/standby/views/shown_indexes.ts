/**
 * The vector indexes of one group of a copy. They follow the shown state, not the store. An index that ran ahead would drop vectors
 * that searches must still find, and its tables of fields would be filled with attributes that it takes for replaced.
 */

import { VectorIndexes, type VectorIndexesOptions } from '../../kinds/vector_set/indexes.ts';
import type { SkippedKeys } from '../../kinds/vector_set/skipped_keys.ts';
import type { PinnedView, StoreView } from '../../kv/records/key_value_store.ts';
import type { DerivedIndexes } from '../../kv/records/reading.ts';

export class ShownIndexes implements DerivedIndexes {
  readonly vectors: VectorIndexes;
  #shown: PinnedView;
  /** What the follower has applied since then: the collections, and pairs of a collection and an element. */
  readonly #changed = new Set<number>();
  #written: number[] = [];
  #isStopped = false;

  /** It takes over the pin. */
  constructor(shown: PinnedView, options: Omit<VectorIndexesOptions, 'store' | 'isReady'>) {
    this.#shown = shown;
    const store: StoreView = {
      get: (key) => this.#shown.get(key),
      peek: (key) => this.#shown.peek(key),
      iterator: (range) => this.#shown.iterator(range),
    };
    this.vectors = new VectorIndexes({ ...options, store, isReady: () => true });
  }

  get skipped(): SkippedKeys {
    return this.vectors.skipped;
  }

  wake(collection: number): void {
    if (!this.#isStopped) this.#changed.add(collection);
  }

  onElementWritten(collection: number, sequence: number): void {
    if (!this.#isStopped) this.#written.push(collection, sequence);
  }

  reload(): void {
    this.vectors.reload();
  }

  /** Call it in the turn in which requests begin to see the store's present state. It takes over the pin. */
  show(shown: PinnedView): void {
    const [vectors, written] = [this.vectors, this.#written];
    this.#shown.release();
    this.#shown = shown;
    for (let at = 0; at < written.length; at += 2) vectors.onElementWritten(written[at], written[at + 1]);
    for (const collection of this.#changed) vectors.wake(collection);
    this.#written = [];
    this.#changed.clear();
    vectors.review();
  }

  stop(): void {
    this.#isStopped = true;
    this.vectors.stop();
    this.#shown.release();
  }
}
