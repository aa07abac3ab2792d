/**
 * Keeps later writes from taking the elements of blocked clients. From the proposal of a push until the pops of its waiters are in
 * the log, the key is reserved (`line.ts`). The leader refuses a write that could take from it, and this gate holds that write's batch
 * and executes it again. The waiters' own attempts pass in the order of their calls.
 *
 * Writes that only add always pass, so waiters do not slow producers. A held batch therefore waits only for the pushes before it:
 * under a steady stream of jobs the key may never be free.
 */

import { sometimes } from '../../../base/rare.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import type { Clock } from '../../../io/clock.ts';
import { isPoint, keysOf } from '../../../kv/operations/operation.ts';
import type { BatchDone, BatchOutcome, Caller, RequestBatch } from '../../../kv/operations/request_batch.ts';
import { isEvaluated, type Request, type Write } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { Index, Term } from '../../../log/entry.ts';
import { CALLER_GONE, NOT_LEADER } from '../../../replica/refusal.ts';
import type { WriteGate } from '../../../replica/replica_options.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { visitEffects } from '../../cluster/shards/key_effects.ts';
import { hasPriority } from '../../cluster/shards/priority.ts';
import type { Line, Place } from './line.ts';
import { CALL_MS, type WaitingLines } from './waiting_lines.ts';

/** Keeps a coordinator that begins again at this shard from spinning. */
const GIVE_WAY_MS = 5;
/** The answer to a prepare that did not get its locks. */
const BUSY: BatchOutcome = { results: [{ type: 'nothing' }], refusal: null };

export interface WaiterGateOptions {
  readonly clock: Clock;
  readonly lines: WaitingLines;
  readonly hosted: HostedGroup;
  /** A batch passes after it was held for this long. */
  readonly holdMsMax: number;
  readonly onStop: () => void;
}

/** Why a write was refused. */
interface Hold {
  readonly lines: readonly Line[];
  /** For each line, the last push before the write. */
  readonly addedIndexes: readonly Index[];
  readonly term: Term;
}

interface HeldBatch extends Hold {
  readonly batch: RequestBatch;
  readonly done: BatchDone;
  readonly caller: Caller | null;
  readonly sinceMs: number;
  /** The last call that goes before the batch. Null until those pushes have been checked. */
  lastCall: number | null;
}

export class WaiterGate implements WriteGate {
  readonly #options: WaiterGateOptions;
  readonly #lines: WaitingLines;
  readonly #held = new Set<HeldBatch>();
  readonly #holds = new WeakMap<Result, Hold>();
  /** The waiter whose attempt a request is. */
  readonly #attempts = new WeakMap<Request, Place>();
  /** The first requests of the batches that have been held. They pass once they are executed again. */
  readonly #released = new WeakSet<Request>();
  /** A script's effects are a new write each time, so a script that was held twice lets the next transaction pass. */
  readonly #scriptPasses = new Set<HeldBatch>();

  constructor(options: WaiterGateOptions) {
    this.#options = options;
    this.#lines = options.lines;
    options.lines.onReviewed = () => this.#review();
    options.lines.onCallMissed = (line) => {
      const recentMs = options.clock.monotonicMs() - 2 * CALL_MS;
      for (const held of this.#held)
        if (held.sinceMs > recentMs && held.lines.includes(line)) held.lastCall = null;
    };
  }

  watch(batch: RequestBatch, done: BatchDone, caller: Caller | null): BatchDone {
    if (this.#lines.isEmpty) return done;
    if (batch.length === 1 && this.#lines.coming.size > 0) this.#identify(batch[0]);
    return (outcome) => {
      const hold = outcome.refusal === null ? undefined : this.#holds.get(outcome.refusal);
      if (hold === undefined || outcome.results.length > 0) done(outcome);
      else {
        sometimes('a write waits for blocked clients');
        const sinceMs = this.#options.clock.monotonicMs();
        this.#held.add({ ...hold, batch, done, caller, sinceMs, lastCall: null });
        this.#lines.planReview();
      }
    };
  }

  refusalOf(write: Write): Result | null {
    if (this.#lines.isCalm || this.#released.has(write)) return null;
    if (write.type === 'txn-prepare' && hasPriority(write.txn)) return null;
    const place = this.#attempts.get(write);
    if (place !== undefined && isNext(place)) return null;
    const lines = new Set<Line>();
    visitEffects(write, (key, { takes }) => {
      if (takes) for (const line of this.#lines.of(key)) if (line.isReserved) lines.add(line);
    });
    if (lines.size === 0 || this.#usesPass(write, lines)) return null;
    const refusal = errorResult('unavailable', 'blocked clients are served first');
    const addedIndexes = [...lines].map(({ addedIndex }) => addedIndex);
    const { term } = this.#options.hosted.replica.raft;
    this.#holds.set(refusal, { lines: [...lines], addedIndexes, term });
    return refusal;
  }

  onProposed(write: Write, index: Index): void {
    if (this.#lines.isEmpty || write.type === 'set') return;
    visitEffects(write, (key, { adds }) => {
      if (adds) for (const line of this.#lines.of(key)) this.#lines.onAdding(line, index);
    });
    this.#released.delete(write);
    const place = this.#attempts.get(write);
    this.#attempts.delete(write);
    if (place !== undefined) this.#lines.onAttempt(place, index);
  }

  onApplied(): void {
    this.#lines.onApplied();
  }

  stop(): void {
    this.#options.onStop();
    this.#lines.stop();
    this.#review();
  }

  /**
   * A node sends its attempts soon after their announcements, and in the same order. Taking another client's equal request for one
   * would only change their order.
   */
  #identify(attempt: Request): void {
    const request = attempt.type === 'lane-write' ? attempt.write : attempt;
    if (!isPoint(request) || this.#attempts.has(attempt)) return;
    const isAlike = (place: Place): boolean =>
      place.request.type === request.type && equalBytes(keysOf(place.request)[0].key, keysOf(request)[0].key);
    const alike = [...this.#lines.coming].filter(isAlike);
    const place = alike.find(({ node }) => node === alike[alike.length - 1].node);
    if (place === undefined) return;
    this.#lines.coming.delete(place);
    this.#attempts.set(attempt, place);
  }

  /** A held prepare may have locks in other shards that the waiter needs. Its coordinator must free them and begin again. */
  #mustGiveWay({ batch: [first], lines, sinceMs }: HeldBatch, nowMs: number): boolean {
    if (first.type !== 'txn-prepare' || (first.waits && nowMs < sinceMs + GIVE_WAY_MS)) return false;
    return lines.some(({ called }) => [...called].some((place) => this.#lines.spansShards(place)));
  }

  #usesPass({ type }: Write, lines: ReadonlySet<Line>): boolean {
    if (type !== 'transaction') return false;
    const pass = [...this.#scriptPasses].find((held) => held.lines.some((line) => lines.has(line)));
    return pass !== undefined && this.#scriptPasses.delete(pass);
  }

  #review(): void {
    if (this.#held.size === 0) return;
    const { clock, hosted, holdMsMax } = this.#options;
    const { replica } = hosted;
    const nowMs = clock.monotonicMs();
    for (const held of [...this.#held]) {
      const isLate = nowMs > held.sinceMs + holdMsMax;
      const isDeposed = replica.isStopped || !replica.isLeader || replica.raft.term !== held.term;
      const refusal = held.caller?.hasGivenUp === true ? CALLER_GONE : isDeposed ? NOT_LEADER : null;
      const isDue = refusal === null && (isLate || this.#isDue(held));
      if ((refusal === null && !isDue && !this.#mustGiveWay(held, nowMs)) || !this.#held.delete(held))
        continue;
      if (isDue) this.#release(held);
      else held.done(refusal === null ? BUSY : { results: [], refusal });
    }
  }

  #isDue(held: HeldBatch): boolean {
    const { batch, lines, addedIndexes } = held;
    const place = this.#attempts.get(batch[0]);
    if (place !== undefined && place.call > 0) return isNext(place);
    if (held.lastCall === null) {
      if (lines.some((line, at) => line.places.size > 0 && line.checkedIndex < addedIndexes[at]))
        return false;
      held.lastCall = this.#lines.lastCall;
    }
    const { lastCall } = held;
    return !lines.some((line) => line.awaits(lastCall));
  }

  #release(held: HeldBatch): void {
    const { batch, done, caller } = held;
    const { replica } = this.#options.hosted;
    const [first] = batch;
    if (!isEvaluated(first) || !this.#released.has(first)) {
      this.#released.add(first);
      replica.execute(batch, done, caller);
      return;
    }
    this.#scriptPasses.add(held);
    const onOutcome: BatchDone = (outcome) => {
      this.#scriptPasses.delete(held);
      done(outcome);
    };
    replica.execute([first], onOutcome, caller);
  }
}

/** Whether the waiter is called, and no earlier call for one of its keys waits for its attempt. */
function isNext({ call, lines }: Place): boolean {
  return call > 0 && !lines.some((line) => line.awaits(call - 1));
}
