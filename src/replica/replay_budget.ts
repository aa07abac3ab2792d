/**
 * Bounds the work that a node repeats when it starts after a crash. It applies again whatever no flush has covered, and an entry
 * may take long and write little: `LREM` of an element that is missing reads the whole list. Such entries never fill a memtable.
 *
 * So the node counts the time that it has spent on unflushed entries, in all its groups. Past the limit it flushes the group
 * that has the most.
 */
import { Queue } from '../base/queue.ts';
import type { Index } from '../log/entry.ts';
import type { Store } from '../lsm/store.ts';

/** A new process needs up to three times as long, since its code is not compiled and its records are not decoded. */
const WORK_MS_MAX = 1200;
/** Work is remembered in portions of this length. Less is not worth a flush. */
const PORTION_MS = 10;

type FlushedStore = Pick<Store, 'appliedIndex' | 'flushedIndex' | 'flush'>;

interface Unflushed {
  /** The last entry of each portion, and its work. */
  readonly portions: Queue<{ readonly index: Index; readonly ms: number }>;
  portionsMs: number;
  /** The work after the last portion. */
  restMs: number;
  isFlushing: boolean;
}

export class ReplayBudget {
  readonly #stores = new Map<FlushedStore, Unflushed>();
  /** The portions of all stores. It may include some that are flushed already. */
  #totalMs = 0;

  /** The store's latest entries have taken this long. */
  add(store: FlushedStore, ms: number): void {
    const own = this.#stores.getOrInsertComputed(store, () => ({
      portions: new Queue(),
      portionsMs: 0,
      restMs: 0,
      isFlushing: false,
    }));
    own.restMs += ms;
    if (own.restMs < PORTION_MS) return;
    own.portions.push({ index: store.appliedIndex, ms: own.restMs });
    own.portionsMs += own.restMs;
    this.#totalMs += own.restMs;
    own.restMs = 0;
    if (this.#totalMs > WORK_MS_MAX) this.#review();
  }

  remove(store: FlushedStore): void {
    this.#stores.delete(store);
  }

  #review(): void {
    let dearest: [FlushedStore, Unflushed] | null = null;
    let uncoveredMs = 0;
    this.#totalMs = 0;
    for (const [store, own] of this.#stores) {
      while (own.portions.first !== null && own.portions.first.index <= store.flushedIndex)
        own.portionsMs -= own.portions.shift()?.ms ?? 0;
      this.#totalMs += own.portionsMs;
      if (own.isFlushing || own.portions.size === 0) continue;
      uncoveredMs += own.portionsMs;
      if (dearest === null || own.portionsMs > dearest[1].portionsMs) dearest = [store, own];
    }
    if (dearest === null || uncoveredMs <= WORK_MS_MAX) return;
    const [store, own] = dearest;
    own.isFlushing = true;
    // The store reports a failed flush itself.
    store.flush(() => {
      own.isFlushing = false;
    });
  }
}
