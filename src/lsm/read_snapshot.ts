/**
 * A snapshot reads the store as of one sequence number, regardless of later writes. While it is held, flushes and
 * compactions keep the versions that it can see. It does not pin any files.
 */
import { EnvelopeError } from '../base/errors.ts';
import type { Index } from '../log/entry.ts';
import type { IteratorRange } from './iterator_range.ts';
import type { ReadMoment } from './memtables.ts';
import type { StoreIterator } from './store_iterator.ts';
import type { ValuePlace } from './value_place.ts';

/** The store, as its snapshots see it. */
export interface SnapshotSource {
  findAt(key: Uint8Array, sequence: Index): ValuePlace | null;
  iteratorAt(range: IteratorRange, sequence: Index, moment: ReadMoment): StoreIterator;
  onSnapshotCopied(sequence: Index): void;
  onSnapshotReleased(sequence: Index): void;
}

export class ReadSnapshot {
  /** The snapshot sees exactly the log entries up to this index. */
  readonly sequence: Index;
  readonly #source: SnapshotSource;
  readonly #moment: ReadMoment;
  #isHeld = true;

  constructor(source: SnapshotSource, sequence: Index, moment: ReadMoment) {
    this.#source = source;
    this.#moment = moment;
    this.sequence = sequence;
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.find(key)?.view ?? null;
  }

  find(key: Uint8Array): ValuePlace | null {
    this.#assertHeld();
    return this.#source.findAt(key, this.sequence);
  }

  has(key: Uint8Array): boolean {
    return this.find(key) !== null;
  }

  getMany(keys: readonly Uint8Array[]): (Uint8Array | null)[] {
    return keys.map((key) => this.get(key));
  }

  /** See `Store.iterator`. The iterator may outlive the snapshot. */
  iterator(range: IteratorRange = {}): StoreIterator {
    this.#assertHeld();
    return this.#source.iteratorAt(range, this.sequence, this.#moment);
  }

  /** Another snapshot of the same state, which is released by itself. */
  copy(): ReadSnapshot {
    this.#assertHeld();
    this.#source.onSnapshotCopied(this.sequence);
    return new ReadSnapshot(this.#source, this.sequence, this.#moment);
  }

  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#source.onSnapshotReleased(this.sequence);
  }

  #assertHeld(): void {
    if (!this.#isHeld) throw new EnvelopeError('RELEASED', 'the snapshot was released');
  }
}
