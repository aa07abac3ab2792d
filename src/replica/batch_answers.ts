/**
 * Collects the results of a batch that the leader executes request by request (`mixed_batches.ts`), and answers it in order.
 *
 * A read or a script that writes nothing has no entry. Its result is predicted from a log that may never commit, so it is
 * held until something confirms it: an entry of the same batch and term that commits, or a round of heartbeats.
 */

import type { BatchDone, BatchOutcome } from '../kv/operations/request_batch.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import { NOT_LEADER } from './refusal.ts';

/** The answer to a read before a write whose outcome is unknown. It cannot be retried, since it might then see that write. */
const UNCONFIRMED = errorResult('unavailable', 'no leader');

export interface HeldResult {
  /** The request's position in its batch. */
  readonly at: number;
  readonly result: Result;
}

export class BatchAnswers {
  readonly #outcomes: BatchOutcome[] = [];
  readonly #results: Result[] = [];
  #done: BatchDone | null;

  constructor(done: BatchDone) {
    this.#done = done;
  }

  get isDone(): boolean {
    return this.#done === null;
  }

  /** Gives a request the same outcome as the one before it. */
  repeatLast(at: number): void {
    this.set(at, this.#outcomes[at - 1]);
  }

  #has(at: number): boolean {
    return this.#outcomes[at] !== undefined;
  }

  /** Sets the outcome of one request. The batch is answered up to the first outcome without a result. */
  set(at: number, outcome: BatchOutcome): void {
    this.#outcomes[at] = outcome;
    for (let done = this.#done; done !== null && this.#has(this.#results.length); done = this.#done) {
      const { results, refusal } = this.#outcomes[this.#results.length];
      if (results.length > 0) this.#results.push(results[0]);
      else {
        this.#done = null;
        done({ results: this.#results, refusal });
      }
    }
  }

  /** Releases held results, given the outcome of the entry or heartbeat round that was to confirm them. */
  settle(
    held: readonly HeldResult[],
    confirmation: BatchOutcome,
    place: 'before a write' | 'at the end',
  ): void {
    const [applied] = confirmation.results;
    const isUnknown = applied?.type === 'error' && applied.code === 'unknown';
    const refusal = confirmation.refusal ?? (isUnknown && place === 'at the end' ? NOT_LEADER : null);
    for (const { at, result } of held)
      this.set(at, { results: refusal === null ? [isUnknown ? UNCONFIRMED : result] : [], refusal });
  }
}
