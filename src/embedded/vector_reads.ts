/** Runs an embedded store's reads of vector sets and search indexes. All searches share one time slice, and yield about once a millisecond. */

import type { Signal } from '../base/node_types.ts';
import { TurnShare } from '../io/turn_share.ts';
import { type Reading, SteppedReading } from '../kv/records/reading.ts';
import type { Steps } from '../vector/structure.ts';
import type { Engine } from './engine.ts';

const STEP_RECORDS = 1024;

export class VectorReads {
  readonly #engine: Engine;
  readonly #share: TurnShare;
  /** Callbacks that resume the searches waiting for a worker or for memory. */
  readonly #parked = new Set<() => void>();
  #searches = 0;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#share = new TurnShare(engine.clock);
  }

  now<T>(read: (reading: Reading) => T): T {
    const reading = this.#engine.reading();
    try {
      return read(reading);
    } finally {
      reading.view.release();
    }
  }

  async run<T>(start: (reading: Reading) => Steps<T>, signal: Signal | undefined): Promise<T> {
    this.#searches++;
    try {
      return await new Promise<T>((resolve, reject) => this.#drive(start, signal, resolve, reject));
    } finally {
      if (--this.#searches === 0) this.#engine.vectors.onSearchesEnded();
    }
  }

  giveWay(): Promise<void> {
    return new Promise((resolve) => this.#share.run(resolve));
  }

  /** Fails the searches that wait, after the store was closed. */
  end(): void {
    for (const resume of this.#parked) resume();
  }

  #drive<T>(
    start: (reading: Reading) => Steps<T>,
    signal: Signal | undefined,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ): void {
    let read: SteppedReading<T> | null = null;
    const resume = (): void => {
      if (this.#parked.delete(resume)) this.#share.run(step);
    };
    const step = (): void => {
      try {
        signal?.throwIfAborted();
        this.#engine.assertOpen();
        const memory = this.#engine.machine.readMemory;
        if (read === null ? memory?.hasRoom === false : read.waits(resume)) {
          if (read === null) memory?.awaitRoom(resume);
          this.#parked.add(resume);
          return;
        }
        if (read === null) {
          const reading = this.#engine.reading();
          read = new SteppedReading(reading, start(reading));
        }
        const outcome = read.step(STEP_RECORDS);
        if (outcome !== null) resolve(outcome);
        else this.#share.run(step);
      } catch (error) {
        read?.cancel();
        reject(error);
      }
    };
    this.#share.run(step);
  }
}
