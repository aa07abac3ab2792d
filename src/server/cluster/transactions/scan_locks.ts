/**
 * Locks all shards for the scans of this node that have met a change (`instant_scans.ts`). All scans that wait share one lock.
 *
 * The lock is a transaction that writes nothing. A shard begins such a scan only while it has the lock, so all states held at one
 * instant, and no commit is needed. A scan that has begun reads a pinned state. So the lock is given up after a short time, however
 * long the scans take. The node then leaves the shards to the writers for several times as long as it has needed them.
 */

import { size } from '../../../base/sizes.ts';
import { SCAN_LOCK_MARK } from '../../../kv/operations/scanned_keys.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { DEFAULT_TIMEOUTS, type NodeOptions } from '../../options/node_options.ts';
import { Alarm, type ShardCalls, type Task } from '../shards/shard_calls.ts';
import type { ShardMap } from '../shards/shard_map.ts';
import { AGAIN, type Attempt, type TwoPhaseCommit } from './two_phase_commit.ts';

/** How long a lock waits for a shard, and then for the scans to begin, unless the cluster has shown itself to be slower. */
export const HOLD_MS = size('scan-hold-ms', 50, 2);
/** The time that a node has needed includes its wait for other nodes' locks, so it rests longer if many scan. */
const REST_FACTOR = 3;
/** A shard may take this many times as long to lock as the slowest one did last time. */
const STEP_FACTOR = 4;

export interface ScanLockParts {
  readonly options: NodeOptions;
  readonly map: ShardMap;
  readonly calls: ShardCalls;
  readonly commits: TwoPhaseCommit;
}

export interface ScanLock {
  readonly txn: string;
  /** Each scan calls it once, when it has ended or has pinned its states. */
  leave(): void;
}

interface Waiter {
  readonly holdMs: number;
  readonly alarm: Alarm;
  outcome: ScanLock | Result | null;
}

export class ScanLocks {
  readonly #parts: ScanLockParts;
  readonly #waiters: Waiter[] = [];
  #isServing = false;
  #restsUntilMs = 0;
  /** How long the next lock holds some shards while it waits for another. */
  #stepMs = HOLD_MS.value;

  constructor(parts: ScanLockParts) {
    this.#parts = parts;
  }

  /**
   * Waits for the next lock. Returns an error if that has failed: `AGAIN` if the next one may succeed.
   * @param holdMs How long the scan may need to begin in all shards.
   */
  *join(holdMs: number): Task<ScanLock | Result> {
    const { calls } = this.#parts;
    const waiter: Waiter = { holdMs, alarm: new Alarm(), outcome: null };
    this.#waiters.push(waiter);
    if (!this.#isServing) calls.start(this.#serve());
    while (waiter.outcome === null && !calls.isStopped)
      yield { pauseMs: this.#answerMs, alarm: waiter.alarm };
    return waiter.outcome ?? AGAIN;
  }

  /** Scans wait for a lock, or the last one has ended just now. */
  get isBusy(): boolean {
    return this.#isServing || this.#parts.options.clock.monotonicMs() < this.#restsUntilMs;
  }

  get #answerMs(): number {
    return (this.#parts.options.timeouts ?? DEFAULT_TIMEOUTS).answerMs;
  }

  *#serve(): Task<void> {
    const { clock, timing = DEFAULT_TIMING } = this.#parts.options;
    this.#isServing = true;
    while (this.#waiters.length > 0) {
      yield { pauseMs: Math.max(0, Math.ceil(this.#restsUntilMs - clock.monotonicMs())) };
      const startMs = clock.monotonicMs();
      let locked = yield* this.#lock('at once');
      if (locked === AGAIN) locked = yield* this.#lock('in order');
      const lockingMs = clock.monotonicMs() - startMs;
      if ('txn' in locked) yield* this.#share(locked, lockingMs);
      else this.#wake(locked);
      const nowMs = clock.monotonicMs();
      // A longer wait was for an election. Resting for that would make a failover four times as long for scans.
      const neededMs = nowMs - startMs - Math.max(0, lockingMs - timing.electionTimeoutMs);
      this.#restsUntilMs = nowMs + Math.min(REST_FACTOR * neededMs, this.#answerMs);
    }
    this.#isServing = false;
  }

  /** `at once` waits for no other lock. `in order` queues in one shard after the other, so it gets its turn. */
  *#lock(how: 'at once' | 'in order'): Task<Attempt | Result> {
    const { options, map, commits } = this.#parts;
    const { clock } = options;
    const requester = { waitingSinceMs: clock.monotonicMs(), hasGivenUp: false };
    const begun = commits.begin(map.all, 0, requester, null);
    const { shards, asked } = begun;
    const attempt = { ...begun, txn: begun.txn + SCAN_LOCK_MARK, awaited: how === 'in order' ? shards : [] };
    const stepMs = this.#stepMs;
    const patienceMs = this.#holdMs + stepMs * Math.max(1, attempt.awaited.length);
    const locking = commits.lock(attempt, { keys: [], guards: [], patienceMs });
    let [step, longestMs, isLate] = [locking.next(), 0, false];
    const giveWay = (): void => {
      isLate = true;
      commits.abort({ ...attempt, asked: new Set(asked) });
    };
    // While it waits for its first shard, it holds no lock.
    for (let holdsLocks = how === 'at once'; step.done !== true && !isLate; holdsLocks = true) {
      const [sinceMs, timer] = [clock.monotonicMs(), holdsLocks ? clock.after(stepMs, giveWay) : null];
      const answers = yield step.value;
      timer?.cancel();
      if (holdsLocks) longestMs = Math.max(longestMs, clock.monotonicMs() - sinceMs);
      if (!isLate) step = locking.next(answers);
    }
    this.#stepMs = Math.max(HOLD_MS.value, Math.min(Math.ceil(STEP_FACTOR * longestMs), this.#answerMs));
    const outcome = step.done === true ? step.value : AGAIN;
    if (outcome instanceof Map) return attempt;
    // Also after `giveWay`, whose abort may have overtaken a lock that was on its way.
    commits.abort(attempt);
    return outcome;
  }

  get #holdMs(): number {
    return this.#waiters.reduce((most, { holdMs }) => Math.max(most, holdMs), 0);
  }

  /** Keeps the lock until all scans have ended, or have had time to begin. A cluster that locks slowly also reads slowly. */
  *#share(attempt: Attempt, lockingMs: number): Task<void> {
    const [alarm, pauseMs] = [new Alarm(), Math.max(this.#holdMs, Math.ceil(lockingMs))];
    let left = this.#waiters.length;
    const leave = (): void => {
      if (--left === 0) alarm.ring();
    };
    this.#wake({ txn: attempt.txn, leave });
    yield { pauseMs, alarm };
    this.#parts.commits.abort(attempt);
  }

  #wake(outcome: ScanLock | Result): void {
    for (const waiter of this.#waiters.splice(0)) {
      waiter.outcome = outcome;
      waiter.alarm.ring();
    }
  }
}
