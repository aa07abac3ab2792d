/** The task that fills a copy's log from the source, beside whatever the follower's user does. It tries again after any error. */

import { toError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { hasCode } from '../history/history_store.ts';
import type { Waits } from '../waits.ts';
import type { Copy } from './copy.ts';
import type { Gap, Intake, Source } from './source.ts';

/** The pause after a passing failure doubles between the first two. */
export const RETRY_MS = { first: 50, last: 1000, ofLasting: 5000 };

/** Whether the same attempt may succeed later, without a person's help. */
export function isPassing(error: unknown): boolean {
  // One node's disk has failed, and the next attempt prefers another replica.
  if (hasCode(error, 'REPLY')) return error.message.startsWith('INTERNAL ');
  return hasCode(error, 'CONNECTION', 'CLOSED', 'STORE_UNAVAILABLE');
}

export interface FetcherParts {
  readonly clock: Clock;
  readonly waits: Waits;
  readonly source: Source;
  /** With null, the source works again. */
  readonly onTrouble: (error: Error | null) => void;
}

export class Fetcher {
  /** Set when the task has ended for it. */
  gap: Gap | null = null;
  /** The last error that needs a person, until the follower's user has been given it. */
  lasting: Error | null = null;
  /** Null unless the source had no later moment when it last answered. Then as in `Intake.onDrained`, or 0. */
  currentAtMs: number | null = null;
  /** See `Intake.onBehind`. */
  ends: Parameters<Intake['onBehind']>[0];
  readonly #parts: FetcherParts;
  #whyStop: Error | null = null;
  #pauseMs = RETRY_MS.first;

  constructor(parts: FetcherParts, copy: Copy) {
    const { clock, waits } = parts;
    const { log } = copy;
    this.#parts = parts;
    const intake: Intake = {
      log,
      *awaitApplied(bytesMax) {
        yield* waits.until(() => log.addedBytes - copy.appliedBytes < bytesMax || !copy.hasStoredMoments);
      },
      onBehind: (ends) => {
        this.ends = ends;
        this.currentAtMs = null;
      },
      onFetched: () => this.#onAnswer(null),
      onDrained: (currentAtMs = 0) => this.#onAnswer(currentAtMs),
    };
    runSteps(
      this.#run(intake),
      clock,
      () => this.#whyStop,
      () => waits.wake(),
    );
  }

  /** The task notices once the source is interrupted, and its waits are woken. */
  stop(): void {
    this.#whyStop ??= new Error('the follower no longer fetches');
  }

  #onAnswer(currentAtMs: number | null): void {
    this.lasting = null;
    this.#pauseMs = RETRY_MS.first;
    this.currentAtMs = currentAtMs;
    this.#parts.onTrouble(null);
    this.#parts.waits.wake();
  }

  *#run(intake: Intake): Steps<void> {
    const { waits, source, onTrouble } = this.#parts;
    while (this.#whyStop === null && this.gap === null) {
      try {
        this.gap = yield* source.follow(intake);
      } catch (error) {
        if (this.#whyStop !== null) return;
        this.currentAtMs = null;
        if (!isPassing(error)) this.lasting = toError(error);
        onTrouble(toError(error));
        waits.wake();
        const pauseMs = isPassing(error) ? this.#pauseMs : RETRY_MS.ofLasting;
        this.#pauseMs = Math.min(2 * this.#pauseMs, RETRY_MS.last);
        yield* waits.pause(pauseMs);
      }
    }
  }
}
