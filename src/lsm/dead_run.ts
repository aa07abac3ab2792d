/**
 * Tracks the consecutive dead keys that an iterator skips. A long run is recorded (`empty_ranges.ts`), so that later
 * iterators can jump over it.
 */
import type { IteratorRange, ReadValues } from './iterator_range.ts';
import type { Memtables, ReadMoment } from './memtables.ts';
import { keyAfter } from './table_format.ts';

export class DeadRun {
  readonly #memtables: Memtables;
  /** The moment at which the iterator sees the store. */
  readonly #moment: ReadMoment;
  readonly #values: ReadValues;
  readonly #isReverse: boolean;
  /** A run of at least this many keys is recorded. */
  readonly #keysMin: number;
  #count = 0;
  /** The start of the run: its first key or, in reverse, its exclusive upper bound. Null until known. */
  #edge: Uint8Array | null = null;

  constructor(
    memtables: Memtables,
    moment: ReadMoment,
    { values = 'all', reverse = false }: IteratorRange,
    keysMin: number,
  ) {
    this.#memtables = memtables;
    this.#moment = moment;
    this.#values = values;
    this.#isReverse = reverse;
    this.#keysMin = keysMin;
  }

  /** True if a run has begun, so that `end` must be called. */
  get isOpen(): boolean {
    return this.#edge !== null || this.#count > 0;
  }

  begin(edge: Uint8Array): Uint8Array {
    this.#edge = edge.slice();
    this.#count = 0;
    return this.#known(edge) ?? edge;
  }

  /** Counts one more dead key. Returns true when it is time to look for a jump, by calling `pass`. */
  add(): boolean {
    return ++this.#count % this.#keysMin === 0;
  }

  /** Given the run's latest key, returns a key to jump to, or null to continue with the next key. */
  pass(key: Uint8Array): Uint8Array | null {
    this.#edge ??= this.#isReverse ? keyAfter(key) : key.slice();
    return this.#known(key);
  }

  /** Ends the run at this live key. */
  end(key: Uint8Array): void {
    if (this.#count >= this.#keysMin) this.#remember(this.#isReverse ? keyAfter(key) : key);
    this.#edge = null;
    this.#count = 0;
  }

  /** Ends the run at the end of the iterator's range. `key` is the last dead key. */
  endWith(key: Uint8Array): void {
    // End the range right after the last key, so that appending to a queue does not split it.
    if (this.#count >= this.#keysMin) this.#remember(this.#isReverse ? key : keyAfter(key));
    this.#edge = null;
    this.#count = 0;
  }

  #known(key: Uint8Array): Uint8Array | null {
    const emptyRanges = this.#memtables.emptyRanges(this.#values);
    if (emptyRanges.isEmpty) return null;
    const { writes } = this.#moment;
    return this.#isReverse ? emptyRanges.startBelow(key, writes) : emptyRanges.endAt(key, writes);
  }

  #remember(other: Uint8Array): void {
    const edge = this.#edge;
    if (edge === null) return;
    const [from, to] = this.#isReverse ? [other, edge] : [edge, other];
    this.#memtables.noteEmpty({ from, to, keys: this.#count }, this.#moment, this.#values);
  }
}
