/**
 * Iterates over the records that a memtable held when the cursor was created, the newest version of each key first. Later
 * writes have higher addresses and are skipped, even those of the same log entry.
 */
import type { Index } from '../log/entry.ts';
import type { Memtable } from './memtable.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import type { ValuePlace } from './value_place.ts';

const EMPTY = new Uint8Array(0);

export class MemtableCursor implements TwoWayCursor {
  readonly #memtable: Memtable;
  readonly #end: number;
  readonly #versions: 'all' | 'newest';
  #node = 0;
  #key: Uint8Array | null = null;
  #value: Uint8Array | null = null;
  readonly shared = 0;

  /** @param versions With `newest`, `next` skips the older versions of a key. */
  constructor(memtable: Memtable, versions: 'all' | 'newest' = 'all') {
    this.#versions = versions;
    this.#memtable = memtable;
    this.#end = memtable.end;
  }

  get isValid(): boolean {
    return this.#node !== 0;
  }

  get key(): Uint8Array {
    this.#key ??= this.#memtable.keyAt(this.#node);
    return this.#key;
  }

  get sequence(): Index {
    return this.#memtable.sequenceAt(this.#node);
  }

  get kind(): RecordKind {
    return this.#memtable.kindAt(this.#node);
  }

  get value(): Uint8Array {
    this.#value ??= this.kind === RecordKind.Tombstone ? EMPTY : this.#memtable.valueAt(this.#node);
    return this.#value;
  }

  placeValue(place: ValuePlace): void {
    this.#memtable.placeValue(this.#node, place);
  }

  next(): void {
    if (this.#versions === 'newest') this.#node = this.#memtable.anchorOf(this.#node);
    this.#skipLater(this.#memtable.after(this.#node));
  }

  seekToFirst(): void {
    this.#skipLater(this.#memtable.after(0));
  }

  seek(key: Uint8Array): void {
    this.#skipLater(this.#memtable.seek(key));
  }

  seekToLast(): void {
    this.#skipLaterBackwards(this.#memtable.last());
  }

  seekBelow(key: Uint8Array): void {
    this.#skipLaterBackwards(this.#memtable.below(key));
  }

  previous(): void {
    this.#skipLaterBackwards(this.#memtable.before(this.#node));
  }

  #skipLater(from: number): void {
    let node = from;
    while (node >= this.#end) node = this.#memtable.after(node);
    this.#moveTo(node);
  }

  /** Moves backwards from node `from` to the first key that has a version written before the cursor was created. */
  #skipLaterBackwards(from: number): void {
    let newest = from;
    while (newest !== 0 && this.#memtable.anchorOf(newest) >= this.#end)
      newest = this.#memtable.before(newest);
    this.#skipLater(newest);
  }

  #moveTo(node: number): void {
    this.#node = node;
    this.#key = null;
    this.#value = null;
  }
}
