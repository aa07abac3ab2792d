/**
 * Tracks the consecutive dead (deleted or expired) keys that an iterator skips. A long run is recorded (`empty_ranges.ts`),
 * so that later iterators can jump over it.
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
  /** How many consecutive dead keys it takes for their range to be remembered as empty. */
  readonly #keysMin: number;
  #count = 0;
  /** Where the dead keys began: the first one or, in reverse, their exclusive upper bound. Null until known. */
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

  /** True while the iterator is in a stretch of dead keys. It must call `end` at the next live key. */
  get isOpen(): boolean {
    return this.#edge !== null || this.#count > 0;
  }

  begin(edge: Uint8Array): Uint8Array {
    this.#edge = edge.slice();
    this.#count = 0;
    return this.#known(edge) ?? edge;
  }

  /** Counts one more dead key. Returns true when the iterator should ask `pass` whether it can skip ahead. */
  add(): boolean {
    return ++this.#count % this.#keysMin === 0;
  }

  /** If this dead key lies in a range known to be empty, returns the key to skip to. Otherwise returns null. */
  pass(key: Uint8Array): Uint8Array | null {
    this.#edge ??= this.#isReverse ? keyAfter(key) : key.slice();
    return this.#known(key);
  }

  /** Called at the first live key after dead ones. Remembers their range as empty if there were enough of them. */
  end(key: Uint8Array): void {
    if (this.#count >= this.#keysMin) this.#remember(this.#isReverse ? keyAfter(key) : key);
    this.#edge = null;
    this.#count = 0;
  }

  /** Like `end`, for an iterator that found no further live key. `key` is the last dead key. */
  endWith(key: Uint8Array): void {
    // End the empty range right after the last dead key, so that writes of later keys (as in a queue) do not split it.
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
