/**
 * A consistent read view that holds the memtables and tables of one moment, as an iterator does. Unlike a snapshot it does
 * not constrain compaction, so it survives a raft snapshot or a repair. Meant for reads that last a few turns, not hours.
 */
import type { Index } from '../log/entry.ts';
import type { IteratorRange } from './iterator_range.ts';
import type { ValueOrLarge } from './large_value.ts';
import type { Memtable } from './memtable.ts';
import type { ReadCounters } from './read_counters.ts';
import type { StoreIterator } from './store_iterator.ts';
import { findInMemtables, finishLookup } from './store_reads.ts';
import { ValuePlace } from './value_place.ts';
import type { Version } from './version.ts';

export class PinnedState {
  readonly iterator: (range?: IteratorRange) => StoreIterator;
  readonly memtables: readonly Memtable[];
  readonly #version: Version;
  readonly #visible: Index;
  readonly #counters: ReadCounters;
  readonly #place = new ValuePlace();
  #isHeld = true;

  constructor(
    memtables: readonly Memtable[],
    version: Version,
    visible: Index,
    counters: ReadCounters,
    iterator: PinnedState['iterator'],
  ) {
    this.memtables = memtables;
    this.#version = version.hold();
    this.#visible = visible;
    this.#counters = counters;
    this.iterator = iterator;
    for (const memtable of memtables) memtable.hold();
  }

  /** See `Store.get`. */
  get(key: Uint8Array): Uint8Array | null {
    return this.#find(key)?.view ?? null;
  }

  /** See `Store.peek`. */
  peek(key: Uint8Array): ValueOrLarge | null {
    return this.#find(key)?.peeked ?? null;
  }

  #find(key: Uint8Array): ValuePlace | null {
    const found = findInMemtables(this.memtables, key, this.#visible, this.#place);
    return finishLookup(found, this.#version, key, this.#visible, this.#counters, this.#place);
  }

  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    for (const memtable of this.memtables) memtable.release();
    this.#version.release();
  }
}
