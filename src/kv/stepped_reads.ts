/** Wrappers that make a `SteppedRead`: of a long read of named keys, and of a read that may meet damage. */

import type { Reading } from '../kinds/vector_set/reading.ts';
import type { SteppedRead } from './long_reads.ts';
import { readPoint } from './point_reads.ts';
import type { PointRead } from './request.ts';
import type { Result } from './result.ts';
import { isWork, Slices } from './slices.ts';
import type { Work } from './work.ts';

/** Reads named keys from a pinned state, a slice in each step. */
export class PinnedRead implements SteppedRead {
  readonly #reading: Reading;
  readonly #slices: Slices<Result>;

  constructor(reading: Reading, request: PointRead) {
    this.#reading = reading;
    this.#slices = new Slices(this.#read(request));
  }

  step(): Result | null {
    const result = this.#slices.next();
    if (result === 'unfinished') return null;
    this.cancel();
    return result;
  }

  cancel(): void {
    this.#reading.view.release();
  }

  *#read(request: PointRead): Work<Result> {
    const started = readPoint(this.#reading.keys, request);
    return isWork(started) ? yield* started : started;
  }
}

/** Turns damage and failed disks into answers. */
export type Guard = <T extends Result | null>(task: () => T) => T | Result;

/** Damage that is met on the way is the answer. */
export class GuardedRead implements SteppedRead {
  readonly #read: SteppedRead;
  readonly #guarded: Guard;

  constructor(read: SteppedRead, guarded: Guard) {
    this.#read = read;
    this.#guarded = guarded;
  }

  step(records: number): Result | null {
    const result = this.#guarded(() => this.#read.step(records));
    if (result?.type === 'error') this.#read.cancel();
    return result;
  }

  waits(resume: () => void): boolean {
    return this.#read.waits?.(resume) ?? false;
  }

  cancel(): void {
    this.#read.cancel();
  }
}
