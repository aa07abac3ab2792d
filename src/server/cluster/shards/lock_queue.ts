/**
 * Holds the batches that a shard's leader cannot execute because a key is locked, in order of arrival. A waiting batch also keeps
 * later transactions from locking its keys until it is done, so nothing starves.
 *
 * No deadlock arises: a transaction waits here only while it holds locks in lower shards alone (`two_phase_commit.ts`). A prepare
 * that does not `wait` may hold any, so it waits only briefly, and only behind plain requests.
 */

import { sometimes } from '../../../base/rare.ts';
import type { Clock } from '../../../io/clock.ts';
import { LOCKED, type LockNames, lockNamesOf, overlap } from '../../../kv/operations/footprint.ts';
import type { BatchDone, BatchOutcome, Caller, RequestBatch } from '../../../kv/operations/request_batch.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { isEvaluated } from '../../../kv/requests/request.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import { NOT_LEADER } from '../../../replica/refusal.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import { isStaleRead } from '../routing/router_job.ts';
import { hasPriority } from './priority.ts';

interface Waiter {
  readonly batch: RequestBatch;
  readonly done: BatchDone;
  readonly caller: Caller | null;
  readonly names: LockNames;
  readonly sinceMs: number;
  /** The applied index at the last attempt. Infinite during an attempt. */
  triedAt: number;
  /** Its transaction has ended. If it got the lock now, nobody would free that before its patience is over. */
  isAborted: boolean;
}

/** How long such a prepare waits. Giving up costs its whole round an abort and another attempt. */
const IMPATIENT_MS = 50;
const BUSY: BatchOutcome = { results: [{ type: 'nothing' }], refusal: null };
const STILL_LOCKED: BatchOutcome = { results: [], refusal: LOCKED };
/** The router takes the batch to the next leader, however long it has waited here. */
const DEPOSED: BatchOutcome = { results: [], refusal: NOT_LEADER };

export class LockQueue {
  readonly #group: Pick<HostedGroup, 'replica' | 'stateMachine'>;
  readonly #clock: Clock;
  readonly #waitMs: () => number;
  readonly #waiters = new Set<Waiter>();
  /** When the last split was proposed. */
  #splitAtMs = Number.NEGATIVE_INFINITY;

  constructor(group: Pick<HostedGroup, 'replica' | 'stateMachine'>, clock: Clock, waitMs: () => number) {
    this.#group = group;
    this.#clock = clock;
    this.#waitMs = waitMs;
  }

  get isEmpty(): boolean {
    return this.#waiters.size === 0;
  }

  /** Like `Replica.execute`. */
  execute(batch: RequestBatch, done: BatchDone, caller: Caller | null): void {
    const { replica } = this.#group;
    const [first] = batch;
    if (first.type === 'txn-finish') this.#onFinish(first.txn);
    if (first.type === 'txn-prepare' && this.#isReserved(first.txn, lockNamesOf(first), null)) {
      if (first.waits || !this.#hasWaitingTransaction()) this.#add(batch, done, caller, -1);
      else done(BUSY);
      return;
    }
    const triedAt = replica.appliedIndex;
    const onOutcome: BatchDone = (outcome) => {
      if (!this.#mustWait(outcome) || isStaleRead(first)) done(outcome);
      else if (isImpatient(first)) done(BUSY);
      else this.#add(batch, done, caller, triedAt);
    };
    this.#attempt(batch, onOutcome, caller);
  }

  /** Retries the batches whose keys may be free, and refuses those that have waited too long. */
  review(): void {
    if (this.#waiters.size === 0) return;
    const { replica, stateMachine } = this.#group;
    const nowMs = this.#clock.monotonicMs();
    const waitMs = this.#waitMs();
    for (const waiter of [...this.#waiters]) {
      const [first] = waiter.batch;
      if (waiter.triedAt === Number.POSITIVE_INFINITY || !this.#waiters.has(waiter)) continue;
      if (waiter.isAborted || nowMs >= waiter.sinceMs + givesWayAfterMs(first)) this.#end(waiter, BUSY);
      else if (!replica.isLeader || replica.isStopped) this.#end(waiter, DEPOSED);
      else if (nowMs >= this.#waitsSinceMs(waiter) + waitMs || waiter.caller?.hasGivenUp === true)
        this.#end(waiter, STILL_LOCKED);
      else if (replica.appliedIndex > waiter.triedAt && stateMachine.shardRefusal(first) !== LOCKED) {
        if (first.type !== 'txn-prepare' || !this.#isReserved(first.txn, waiter.names, waiter))
          this.#retry(waiter);
      }
    }
  }

  #onFinish(txn: string): void {
    for (const waiter of this.#waiters) {
      const [first] = waiter.batch;
      if (first.type === 'txn-prepare' && first.txn === txn) waiter.isAborted = true;
    }
  }

  #hasWaitingTransaction(): boolean {
    for (const { batch } of this.#waiters) if (batch[0].type === 'txn-prepare') return true;
    return false;
  }

  #mustWait(outcome: BatchOutcome): boolean {
    const { replica } = this.#group;
    return isLocked(outcome) && replica.isLeader && !replica.isStopped;
  }

  /** Whether a batch before `self` waits for one of the transaction's keys. */
  #isReserved(txn: string, names: LockNames, self: Waiter | null): boolean {
    for (const waiter of this.#waiters) {
      if (waiter === self) break;
      // The retry may itself be held for the blocked client whose transaction this is.
      if (waiter.triedAt === Number.POSITIVE_INFINITY && hasPriority(txn)) continue;
      if (overlap(waiter.names, names)) return true;
    }
    return false;
  }

  #add(batch: RequestBatch, done: BatchDone, caller: Caller | null, triedAt: number): void {
    const [first] = batch;

    sometimes('a request waits for a lock');
    // A script may touch keys that it has not declared.
    const names = isEvaluated(first) ? null : lockNamesOf(first);
    this.#waiters.add({
      batch,
      done,
      caller,
      names,
      sinceMs: this.#clock.monotonicMs(),
      triedAt,
      isAborted: false,
    });
    this.#group.replica.review();
  }

  #retry(waiter: Waiter): void {
    const { replica } = this.#group;
    const triedAt = replica.appliedIndex;
    waiter.triedAt = Number.POSITIVE_INFINITY;
    const onOutcome: BatchDone = (outcome) => {
      waiter.triedAt = triedAt;
      if (!isLocked(outcome)) this.#end(waiter, outcome);
      else if (!this.#mustWait(outcome)) this.#end(waiter, DEPOSED);
      else if (replica.appliedIndex > triedAt) replica.review();
    };
    this.#attempt(waiter.batch, onOutcome, waiter.caller);
  }

  #attempt(batch: RequestBatch, done: BatchDone, caller: Caller | null): void {
    const { replica } = this.#group;
    const { proposals } = replica.counts;
    replica.execute(batch, done, caller);
    if (batch[0].type === 'shard-split' && replica.counts.proposals > proposals)
      this.#splitAtMs = this.#clock.monotonicMs();
  }

  /** A split gets its own wait, however long the locks before it took. A prepare may hold other locks, so it gets none. */
  #waitsSinceMs({ batch, sinceMs }: Waiter): number {
    return batch[0].type === 'txn-prepare' ? sinceMs : Math.max(sinceMs, this.#splitAtMs);
  }

  #end(waiter: Waiter, outcome: BatchOutcome): void {
    this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) this.#group.replica.review();
    waiter.done(outcome);
  }
}

function isLocked({ results, refusal }: BatchOutcome): boolean {
  return results.length === 0 && hasReason(refusal, 'locked');
}

function isImpatient(request: Request): boolean {
  return request.type === 'txn-prepare' && !request.waits;
}

/** A round gives way early too, so that its coordinator can run the members whose keys are free. */
function givesWayAfterMs(request: Request): number {
  if (isImpatient(request)) return IMPATIENT_MS;
  const isOfRound = request.type === 'txn-prepare' && request.locks !== null && request.points.length === 0;
  return isOfRound ? request.patienceMs / 2 : Number.POSITIVE_INFINITY;
}
