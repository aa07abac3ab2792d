/** Runs a long read, written as a generator, in steps. All steps see the store as it was when the read began. */

import type { Outcome } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import type { Result } from '../requests/result.ts';
import type { Work } from '../work.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore, PinnedView, StoreView } from './key_value_store.ts';
import { LiveKeys, type MachineState } from './live_keys.ts';
import { type HeldMemory, type Holder, OWN_ROOM, ReadMemory } from './read_memory.ts';

/** A read as a generator. It yields to end the current step. */
export type Steps<T> = Generator<void, T, void>;

/** Indexes that follow the collections in the background. They are derived state and can be rebuilt from the store. */
export interface DerivedIndexes {
  /** The collection has changed or was freed. */
  wake(collection: number): void;
  /** The record of a live element was written. */
  onElementWritten(collection: number, sequence: number): void;
  /** A raft snapshot has replaced the store. */
  reload(): void;
}

/** The work of reading one record, in nanoseconds. */
const RECORD_WORK = 400;
const SKIPPED_AT_ONCE = size('collection-scan-skipped-records', 256, 2);

export class Reading implements Holder {
  readonly view: PinnedView;
  readonly keys: LiveKeys;
  readonly indexes: DerivedIndexes | null;
  /** False in a script or transaction, which waits for no worker. */
  readonly mayWait: boolean;
  readonly memory: HeldMemory;
  /** Nanoseconds left in this step. */
  allowance = 0;
  /** The nanoseconds that count towards a time limit: all that were spent while `isBilled`. */
  billedWork = 0;
  isBilled = true;
  /** Set while the read waits for a worker. Called when the worker has answered. */
  onAnswer: (() => void) | null = null;
  readonly #store: Pick<KeyValueStore, 'isOutdated' | 'logged'>;

  constructor(
    store: StoreView & Pick<KeyValueStore, 'pin' | 'keep' | 'isOutdated' | 'logged'>,
    state: MachineState,
    indexes: DerivedIndexes | null,
    memory = new ReadMemory(OWN_ROOM),
  ) {
    const view = store.pin?.() ?? {
      get: (key) => store.get(key),
      peek: (key) => store.peek(key),
      iterator: (range) => store.iterator(range),
      release: () => {},
    };
    this.view = view;
    this.mayWait = store.pin !== undefined;
    this.#store = store;
    this.indexes = indexes;
    this.memory = memory.open();
    this.keys = new LiveKeys(
      {
        get: (key) => view.get(key),
        peek: (key) => view.peek(key),
        iterator: (range) => view.iterator(range),
        put: refuse,
        delete: refuse,
        deleteRange: refuse,
      },
      { ...state, drops: new Map(state.drops) },
    );
    this.keys.latest = store;
  }

  /** See `KeyValueStore.isOutdated`. Such a read must neither trust nor fill what an index caches of the records. */
  get isOutdated(): boolean {
    return this.#store.isOutdated === true;
  }

  /** See `KeyValueStore.logged`. */
  get logged(): StoreView | undefined {
    return this.#store.logged;
  }

  /** Charges work to this step. True: the read must pause, which invalidates its views of the store. */
  spend(work: number): boolean {
    this.allowance -= work;
    if (this.isBilled) this.billedWork += work;
    return this.allowance < 0;
  }

  /** Counts memory until the read ends: see `Holder`. If memory is short, the read waits at its next pause. */
  hold(bytes: number): void {
    this.memory.hold(bytes);
  }

  /** Idempotent. */
  release(): void {
    this.view.release();
    this.memory.close();
  }

  /** Suspends the read until the task that `start` begins has called back. */
  *wait<T>(start: (done: (outcome: Outcome<T>) => void) => void): Steps<Outcome<T>> {
    let answer: Outcome<T> | null = null;
    this.onAnswer = () => {};
    start((outcome) => {
      const { onAnswer } = this;
      answer = outcome;
      this.onAnswer = null;
      onAnswer?.();
    });
    while (answer === null) yield;
    return answer;
  }

  /** Runs work and charges its cost to this read. */
  *run<T>(work: Work<T>): Steps<T> {
    for (;;) {
      const next = work.next();
      if (next.done === true) return next.value;
      if (next.value === 'wait' || this.spend(1000 * next.value)) yield;
    }
  }

  /** Visits the records of a range. `visit` may return a generator if it needs to pause. */
  *each(range: KeyRange, visit: (at: KeyValueIterator) => 'more' | 'end' | Steps<unknown>): Steps<void> {
    using iterator = this.view.iterator(range);
    for (;;) {
      const before = iterator.records;
      const next = iterator.nextWithin(SKIPPED_AT_ONCE.value);
      const visited = next === 'key' ? visit(iterator) : next;
      if (visited === 'end') return;
      if (visited !== 'more') yield* visited;
      if (this.spend(RECORD_WORK * (iterator.records - before))) yield;
    }
  }
}

/** Like `SteppedRead`, with any type of result. */
export class SteppedReading<T> {
  readonly #reading: Reading;
  readonly #steps: Steps<T | null>;

  constructor(reading: Reading, steps: Steps<T>) {
    this.#reading = reading;
    this.#steps = steps;
  }

  step(records: number): T | null {
    const reading = this.#reading;
    // In a script, work beyond one step's budget is deducted from the next, so that it counts against the scan limit.
    reading.allowance = (reading.mayWait ? 0 : reading.allowance) + records * RECORD_WORK;
    if (reading.allowance < 0) return null;
    let next: IteratorResult<void, T | null> | null = null;
    try {
      next = this.#steps.next();
      return next.done === true ? next.value : null;
    } finally {
      if (next?.done !== false) reading.release();
    }
  }

  waits(resume: () => void): boolean {
    const reading = this.#reading;
    reading.memory.keep(reading.view.memtables ?? []);
    if (reading.onAnswer === null) return reading.memory.pauses(resume);
    reading.onAnswer = resume;
    return true;
  }

  cancel(): void {
    this.#steps.return(null);
    this.#reading.release();
  }
}

function refuse(): never {
  throw new TypeError('a read writes nothing');
}

export interface SteppedRead {
  /**
   * Examines up to `records` more records, tombstones included. Returns null until the read is finished.
   * @throws CorruptionError, DiskError
   */
  step(records: number): Result | null;
  /** How many of its allowed records the last step did not read, because large records made it stop early. */
  readonly unspent?: number;
  /** Call it right before each step but the first. True: the read waits for a worker or for memory, and calls `resume` when it can continue. */
  waits?(resume: () => void): boolean;
  /** Idempotent. A finished read need not be cancelled. */
  cancel(): void;
}
