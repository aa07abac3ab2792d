/**
 * Counts the keys of a long DEL after its entry, from the state before it. Looking them up takes about half of the entry's time, and
 * later writes need not wait for that. Only the DEL's own batch does.
 *
 * Only the replica that has proposed the entry counts late. Nobody waits for the others, so they count while they apply it.
 */

import { toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import { countDeleted, deletedButNotCountedError } from '../kv/delete_keys.ts';
import type { BatchDone, RequestBatch } from '../kv/operations/request_batch.ts';
import { damageGuard } from '../kv/reads/stepped_reads.ts';
import type { Reading } from '../kv/records/reading.ts';
import type { Request, RequestOf, Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { Slices } from '../kv/slices.ts';
import type { StateMachine } from '../kv/state_machine.ts';

/** A DEL of up to so many keys is counted in its entry. */
const KEYS_MAX = size('apply-counted-keys', 4096, 1);
/** Each count pins memtables. While so many are unfinished, a DEL is counted in its entry. */
const COUNTS_MAX = 4;
const STOPPED = deletedButNotCountedError({ code: 'unknown', message: 'the node stopped' });

export interface LateCountsOptions {
  readonly stateMachine: StateMachine;
  readonly clock: Pick<Clock, 'later'>;
  readonly onFailure: (error: Error) => void;
}

interface Pinned {
  readonly write: RequestOf<'delete'>;
  readonly reading: Reading;
}

interface Count extends Pinned {
  /** The entry's result, which others hold already. It gets its content when the count ends. */
  readonly result: Result;
  readonly slices: Slices<Result>;
  readonly waiters: (() => void)[];
}

export class LateCounts {
  readonly #options: LateCountsOptions;
  /** The DELs whose answers pass through `delayed`. No other may be counted late. */
  readonly #awaited = new WeakSet<Request>();
  /** For the entry that is being applied. */
  #pinned: Pinned | null = null;
  /** In log order. The first is running. */
  readonly #counts: Count[] = [];

  constructor(options: LateCountsOptions) {
    this.#options = options;
  }

  /** Wraps the callback of a batch, so that it waits for the counts of its long DELs. */
  delayed(batch: RequestBatch, done: BatchDone): BatchDone {
    if (!batch.some(isLongDelete)) return done;
    for (const write of batch.filter(isLongDelete)) this.#awaited.add(write);
    return (outcome) =>
      after(
        this.#counts.findLast(({ result }) => outcome.results.includes(result)),
        () => done(outcome),
      );
  }

  /** Calls back once the results of all applied entries are complete, possibly before it returns. */
  afterAll(done: () => void): void {
    after(this.#counts.at(-1), done);
  }

  /** Call it right before this replica applies its own proposal. Returns whether the entry need not count. */
  pin(write: Write): boolean {
    if (write.type !== 'delete' || !this.#awaited.has(write) || this.#counts.length >= COUNTS_MAX)
      return false;
    this.#pinned = { write, reading: this.#options.stateMachine.reading() };
    return true;
  }

  /** Takes the result of each entry. */
  onApplied(result: Result): void {
    const pinned = this.#pinned;
    if (pinned === null) return;
    if (result.type !== 'count') {
      this.release();
      return;
    }
    sometimes('a DEL is counted after its entry');
    this.#pinned = null;
    const { keys } = pinned.reading;
    // The entry has moved the time before it deleted anything.
    keys.state.nowMs = this.#options.stateMachine.nowMs;
    const slices = new Slices(countDeleted(keys, pinned.write));
    if (this.#counts.push({ ...pinned, result, slices, waiters: [] }) === 1)
      this.#options.clock.later(this.#step);
  }

  /** Call it when an entry is rolled back. */
  release(): void {
    this.#pinned?.reading.release();
    this.#pinned = null;
  }

  stop(): void {
    this.release();
    while (this.#counts.length > 0) this.#finish(STOPPED);
  }

  readonly #step = (): void => {
    if (this.#counts.length === 0) return;
    try {
      const result = this.#countSlice(this.#counts[0]);
      if (result === null || this.#counts.length > 1) this.#options.clock.later(this.#step);
      if (result !== null) this.#finish(result);
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  };

  /** Null if more slices are needed. */
  #countSlice({ slices }: Count): Result | null {
    const { stateMachine } = this.#options;
    const result = damageGuard((error) => stateMachine.onDamage(error))(() => {
      const next = slices.next();
      return next === 'unfinished' ? null : next;
    });
    return result?.type === 'error' ? deletedButNotCountedError(result) : result;
  }

  #finish(counted: Result): void {
    const [{ reading, result, waiters }] = this.#counts.splice(0, 1);
    reading.release();
    Object.assign(result, counted);
    for (const waiter of waiters) waiter();
  }
}

function isLongDelete(request: Request): boolean {
  return request.type === 'delete' && request.keys.length > KEYS_MAX.value;
}

function after(count: Count | undefined, done: () => void): void {
  if (count === undefined) done();
  else count.waiters.push(done);
}
