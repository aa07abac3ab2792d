/** Adapters that run long point reads and collection scans in steps, and turn their errors into results. */

import { CorruptionError, DiskError, EnvelopeError } from '../../base/errors.ts';
import { operationOf, runPoint } from '../operations/operation.ts';
import { answerBytes } from '../operations/request_batch.ts';
import { wrongTypeResult } from '../records/live_keys.ts';
import type { Reading, SteppedRead, Steps } from '../records/reading.ts';
import { answerTooLong } from '../requests/answers.ts';
import type { CollectionScan, PointRead } from '../requests/request.ts';
import { ANSWER_BYTES_MAX } from '../requests/request.ts';
import { errorResult, type Result } from '../requests/result.ts';
import { isWork, Slices } from '../slices.ts';
import type { Work } from '../work.ts';

/** Reads named keys from a snapshot, for one time slice per step. */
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
    const started = runPoint(this.#reading.keys, request);
    return isWork(started) ? yield* started : started;
  }
}

/** Turns corruption and disk errors into error results. */
export type DamageGuard = <T extends Result | null>(task: () => T) => T | Result;

/** A read that answers with an error when a step finds damage. */
export class GuardedRead implements SteppedRead {
  readonly #read: SteppedRead;
  readonly guarded: DamageGuard;

  constructor(read: SteppedRead, guarded: DamageGuard) {
    this.#read = read;
    this.guarded = guarded;
  }

  step(records: number): Result | null {
    const result = this.guarded(() => this.#read.step(records));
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

/** Runs the scan of a collection. Its errors and an answer that is too long become error results. */
export function* scanCollection(reading: Reading, read: CollectionScan): Steps<Result> {
  try {
    const result = yield* operationOf(read).scan(reading, read);
    return answerBytes(result) > ANSWER_BYTES_MAX ? answerTooLong() : result;
  } catch (error) {
    // For example, a filter that does not compile.
    if (error instanceof EnvelopeError && error.code === 'INVALID')
      return errorResult('invalid', error.message);
    return wrongTypeResult(error);
  }
}

/** Turns corruption and disk errors into error results. */
export function damageGuard(onDamage: (error: CorruptionError) => void): DamageGuard {
  return (task) => {
    try {
      return task();
    } catch (error) {
      if (error instanceof CorruptionError) {
        onDamage(error);
        return errorResult('corruption', error.message);
      }
      if (error instanceof DiskError) return errorResult('internal', error.message);
      throw error;
    }
  };
}
