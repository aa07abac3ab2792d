/**
 * Checks the clients' history during the run and discards the checked part, so that a run may be of any length. Finished
 * operations go to a `HistoryStream`, which advances twice per simulated second.
 *
 * Unanswered operations stay open. If the log shows such a write as committed, it took effect by then. If it was abandoned
 * long ago and no log could still commit it, it is assumed lost; the end of the run verifies that. The log cannot identify a
 * delete, an increment or a drop: once they are that old, they are assumed to have no later effect.
 *
 * With many clients on few keys, every key always has an operation in flight. So in a run that discards its history, clients
 * pause every ten simulated seconds until all operations have finished.
 *
 * An expiry is modelled as a delete of unknown outcome, which stays open while the key may hold the value.
 */

import { CHECK_DEFAULTS } from '../../../check/check_calls.ts';
import type { History, Operation } from '../../../check/history.ts';
import { opOf, toCall, toCalls } from '../../../check/linearizability.ts';
import type { Call } from '../../../check/model.ts';
import { stepBudget } from '../../../check/step_budget.ts';
import { HistoryStream, type StreamVerdict } from '../../../check/stream.ts';
import type { Workload } from '../clients/workload.ts';
import { findWrite, refusedButCommitted } from './acknowledgements.ts';
import { ExpiringWrites } from './expiry.ts';
import type { Invariants } from './invariants.ts';

export interface HistoryWatchOptions {
  readonly history: History;
  readonly invariants: Invariants;
  readonly workload: Workload;
}

/** The outcome of an unanswered write: the time by which it took effect, `never`, or null if unknown. */
export type Fate = number | 'never' | null;

interface PendingExpiry {
  readonly call: Call;
  readonly write: Operation;
}

/** A write that must never commit. `when` completes the message if it does. */
type ForbiddenWrite = Readonly<Record<'bucket' | 'key' | 'value' | 'when', string>>;

const LOOK_EVERY_US = 500_000;
/** A request abandoned this long ago can no longer be in flight. */
const LOST_AFTER_US = 40_000_000;
/** How often clients pause in a long run; the next constant limits the length of a pause. */
const PAUSE_EVERY_US = 10_000_000;
const PAUSE_US_MAX = 20_000_000;
const PIECE_MIN = 24;
const CUT_STATES_MAX = 20_000;
/** The search budget for checking a history that is kept in full. It amounts to a few seconds of CPU time. */
export const SEARCH_STEPS_MAX = 8_000_000;

export class HistoryWatch {
  readonly #history: History;
  readonly #invariants: Invariants;
  readonly #stream: HistoryStream;
  #nextLookUs = LOOK_EVERY_US;
  #pauseAtUs = PAUSE_EVERY_US;
  /** Unanswered writes that the log can identify, with the time at which each was abandoned. */
  readonly #open = new Map<Operation, number>();
  /** Unanswered operations that cannot be recognized in the log, with the time at which each was abandoned. */
  readonly #untraceable = new Map<Operation, number>();
  readonly #vanishing = new Map<number, PendingExpiry>();
  /** Refused writes, kept for a while to check that they are not committed. */
  #refused: { readonly operation: Operation; readonly atUs: number }[] = [];
  readonly #forbidden: ForbiddenWrite[] = [];
  #failed: StreamVerdict | null = null;
  #wronglyCommitted: string | null = null;
  readonly #expiring = new ExpiringWrites();
  #overdue: readonly [write: Operation, read: Operation] | null = null;
  /** The largest number of operations held after a check. */
  peak = 0;
  /** How often the checker had to keep part of the history instead of discarding it, by reason. */
  readonly kept = new Map<string, number>();

  constructor({ history, invariants, workload }: HistoryWatchOptions) {
    this.#history = history;
    this.#invariants = invariants;
    const isSpent = stepBudget(SEARCH_STEPS_MAX);
    this.#stream = new HistoryStream({
      ...CHECK_DEFAULTS,
      order: 'program',
      // Give up only if the whole history is kept, because only then can it be checked again at the end.
      isOver: () => history.isKept && isSpent(),
      pieceMin: PIECE_MIN,
      cutStatesMax: CUT_STATES_MAX,
      onKept: (why) => this.kept.set(why, (this.kept.get(why) ?? 0) + 1),
      onDropped: (calls) => {
        for (const { id } of calls) if (id >= 0) history.forget(id);
      },
    });
    if (joinsKeys(workload)) {
      for (let bucket = 0; bucket < workload.buckets; bucket++)
        this.#stream.declare({ type: 'scan', prefix: `${bucket}/`, from: null, to: null, limit: null });
    }
    history.onEnded = (operation) => this.#onEnded(operation);
  }

  /** The number of operations in memory. */
  get size(): number {
    return this.#stream.size + this.#history.pending.size;
  }

  /** The first read that returned an expired value, with the value's write, or null. */
  get overdue(): readonly [write: Operation, read: Operation] | null {
    return this.#overdue;
  }

  /** The operations that definitely failed and are still in memory. */
  get refused(): readonly Operation[] {
    return [...this.#refused.map(({ operation }) => operation), ...this.#history.refused()];
  }

  /** Discards old refused operations. Describes one that was committed anyway, or returns null. */
  #forgetRefused(nowUs: number): string | null {
    if (this.#history.isKept) return null;
    for (const operation of this.#history.takeRefused()) this.#refused.push({ operation, atUs: nowUs });
    const old = this.#refused.findIndex(({ atUs }) => nowUs - atUs < LOST_AFTER_US);
    const gone = this.#refused.splice(0, old < 0 ? this.#refused.length : old);
    return refusedButCommitted(
      gone.map(({ operation }) => operation),
      (...write) => this.#invariants.committedIndexOf(...write),
    );
  }

  /** Whether clients must pause. */
  get isHolding(): boolean {
    return !this.#history.isKept && this.#nextLookUs > this.#pauseAtUs;
  }

  /** Advances the check if it is due. Returns a violation, or null. Call it after every event. */
  look(nowUs: number): StreamVerdict | null {
    const isQuiet = this.isHolding && this.#history.pending.size === 0;
    if ((nowUs < this.#nextLookUs && !isQuiet) || this.#failed !== null) return null;
    this.#nextLookUs = nowUs + LOOK_EVERY_US;
    this.#wronglyCommitted ??= this.#forgetRefused(nowUs);
    this.#settle(nowUs);
    const pending = [...this.#history.pending].map((one) => ({ op: opOf(one), call: one.invokedAt }));
    const verdict = this.#stream.advance(nowUs, pending, isQuiet ? 1 : undefined);
    this.#retire(nowUs);
    if (isQuiet || nowUs - this.#pauseAtUs > PAUSE_US_MAX) this.#pauseAtUs = nowUs + PAUSE_EVERY_US;
    this.peak = Math.max(this.peak, this.size);
    if (verdict.type === 'linearizable') return null;
    this.#failed = verdict;
    return verdict;
  }

  /**
   * Checks the rest of the history at the end of the run.
   * @param fateOf See `History.narrow`.
   */
  finish(nowUs: number, fateOf: (operation: Operation) => Fate): StreamVerdict {
    if (this.#failed !== null) return this.#failed;
    for (const operation of [...this.#history.pending]) this.#giveUp(operation, nowUs);
    for (const operation of [...this.#open.keys()]) {
      const fate = fateOf(operation);
      if (fate === 'never') this.#stream.discard(openCall(operation));
      else if (fate !== null) this.#stream.settle(openCall(operation), Math.max(fate, operation.invokedAt));
    }
    this.#open.clear();
    return this.#stream.finishPiece();
  }

  /** Fails the run at its end if the write commits. */
  forbid(write: Operation, when: string): void {
    findWrite(write, (bucket, key, value) => this.#forbidden.push({ bucket, key, value, when }));
  }

  /** Describes a write that took effect although it was refused or forbidden, or returns null. */
  findReturned(): string | null {
    if (this.#wronglyCommitted !== null) return this.#wronglyCommitted;
    for (const { bucket, key, value, when } of this.#forbidden) {
      if (this.#invariants.committedIndexOf(bucket, key, value) !== null)
        return `${bucket}/${key} ${value} was committed ${when}`;
    }
    return null;
  }

  #onEnded(operation: Operation): void {
    if (operation.returnedAt === null) {
      this.#giveUp(operation, this.#nextLookUs);
      return;
    }
    for (const call of toCalls(operation)) this.#add(call, operation);
    this.#expiring.add(operation);
    const write = this.#expiring.overdueIn(operation);
    if (write !== null) this.#overdue ??= [write, operation];
  }

  #giveUp(operation: Operation, atUs: number): void {
    const [, ...others] = toCalls(operation);
    const committedAt = findWrite(operation, (...write) => this.#invariants.committedAtUs(...write));
    const call = openCall(operation);
    if (committedAt === null) {
      this.#stream.add(call);
      const isTraceable = findWrite(operation, () => true) === true;
      (isTraceable ? this.#open : this.#untraceable).set(operation, atUs);
    } else this.#stream.add({ ...call, return: Math.max(committedAt, operation.invokedAt) });
    for (const other of others) this.#add(other, operation);
  }

  #add(call: Call, write: Operation): void {
    this.#stream.add(call);
    if (call.id < 0) this.#vanishing.set(call.id, { call, write });
  }

  #settle(nowUs: number): void {
    for (const [operation, givenUpUs] of this.#open) {
      const at = findWrite(operation, (...write) => this.#invariants.committedAtUs(...write));
      if (at !== null) this.#stream.settle(openCall(operation), Math.max(at, operation.invokedAt));
      else if (nowUs - givenUpUs < LOST_AFTER_US || this.#mayYetCommit(operation)) continue;
      else {
        this.#stream.discard(openCall(operation));
        this.forbid(operation, 'long after its client abandoned it');
        this.#history.forget(operation.id);
      }
      this.#open.delete(operation);
    }
  }

  #mayYetCommit(operation: Operation): boolean {
    return findWrite(operation, (...write) => this.#invariants.mayYetCommit(...write)) === true;
  }

  /** Closes operations that can no longer take effect: expiries of overwritten values, and long-abandoned requests. */
  #retire(nowUs: number): void {
    for (const [id, { call, write }] of this.#vanishing) {
      if (this.#open.has(write) || this.#stream.mayHold(write.key, write.argument ?? '')) continue;
      if (!this.#stream.retire(call)) continue;
      this.#vanishing.delete(id);
      this.#expiring.remove(write);
    }
    for (const [operation, givenUpUs] of this.#untraceable) {
      if (nowUs - givenUpUs < LOST_AFTER_US || !this.#stream.retire(openCall(operation))) continue;
      this.#untraceable.delete(operation);
      this.#history.forget(operation.id);
    }
  }
}

/** Converts the operation to a call with an unknown outcome, unordered relative to its client's other calls. */
function openCall(operation: Operation): Call {
  return { ...toCall(operation), process: -1 - operation.id, return: null, result: { type: 'unknown' } };
}

/** Whether the workload has multi-key operations, which force a bucket's keys to be checked together. */
function joinsKeys({ scanPermille, dropPermille, manyPermille, transactionPermille }: Workload): boolean {
  return scanPermille + dropPermille + manyPermille + transactionPermille > 0;
}
