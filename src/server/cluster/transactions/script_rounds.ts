/**
 * Runs the scripts of this node's clients that need several shards. They run in **rounds**, each one transaction (`cross_shard.ts`):
 *
 * 1. Lock the shards that the waiting scripts are known to need, as a whole.
 * 2. Run the scripts here, one after the other, on forks of those shards (`locked_shards.ts`).
 * 3. Give each shard its writes, and commit.
 *
 * So all waiting scripts share one set of locks and one commit. A script that touches a shard that is not locked is undone, and the
 * next round locks that one too, as in Calvin's reconnaissance (Thomson et al., SIGMOD 2012, section 3.2.1). Unlike Calvin this locks
 * shards and not keys: a job queue names its keys by a counter, so two runs of a script seldom touch the same ones.
 */

import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import {
  Evaluation,
  failedEvaluation,
  type Interpreter,
  type Place,
  type ScriptEnding,
  TooLongInPlace,
} from '../../../kv/evaluation/evaluation.ts';
import { LockLost } from '../../../kv/evaluation/locked_shard.ts';
import { hasReason } from '../../../kv/operations/footprint.ts';
import { isUnavailable } from '../../../kv/operations/request_batch.ts';
import { OK } from '../../../kv/requests/answers.ts';
import type { Evaluated } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { Slices } from '../../../kv/slices.ts';
import { DEFAULT_SCRIPT_LIMITS, TooLarge } from '../../../kv/transactions/script_limits.ts';
import { cancel, type Work } from '../../../kv/work.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import { DEFAULT_TIMEOUTS, type NodeOptions } from '../../options/node_options.ts';
import type { OutdatedMember } from '../../peers/member_versions.ts';
import { type Done, isUnknown, type Requester, STOPPING } from '../routing/router_job.ts';
import { localAccess, remoteAccess } from '../shards/lock_access.ts';
import type { Shard } from '../shards/shard.ts';
import { Alarm, isError, type ShardCalls, type Task } from '../shards/shard_calls.ts';
import type { ShardMap } from '../shards/shard_map.ts';
import { AGAIN, type Attempt, type CrossShard } from './cross_shard.ts';
import { LockedShards, NotLocked } from './locked_shards.ts';
import { laneSlotOf, ScriptQueue } from './script_queue.ts';
import { SpanningScripts } from './spanning_scripts.ts';

/** A round starts no further script after this many, or this time, or these bytes of writes. Others wait for its locks. */
const ROUND_SCRIPTS = size('round-scripts', 256, 2);
const ROUND_MS = 50;
const ROUND_BYTES = size('round-bytes', 1024 * 1024, 256);
/** A round that has lost its locks while its scripts ran asks for this many times as long. */
const PATIENCE_FACTOR = 4;
/** The pause after a failed round, during which the map may learn of a split. */
const RETRY_MS = 5;
const WAIT_MS = 1;
const GUARD_FAILED: Result = { type: 'transaction', branch: 'failure', results: [] };

export interface ScriptRoundsParts {
  readonly options: NodeOptions;
  readonly map: ShardMap;
  readonly calls: ShardCalls;
  readonly transactions: CrossShard;
  readonly interpret: Interpreter;
  readonly earliestMember: () => OutdatedMember | null;
}

/** The results that a round has for the first requests of each queue. They hold once it commits. */
type Results = Map<ScriptQueue, Result[]>;

export class ScriptRounds {
  readonly seen = new SpanningScripts();
  readonly #parts: ScriptRoundsParts;
  /** Oldest first, including those of the current round. */
  readonly #queues = new Set<ScriptQueue>();
  readonly #alarm = new Alarm();
  #isRunning = false;

  constructor(parts: ScriptRoundsParts) {
    this.#parts = parts;
  }

  /** Runs the requests in order, and calls `done` with the results of a non-empty prefix. */
  execute(requests: readonly Evaluated[], requester: Requester, done: Done): void {
    const queue: ScriptQueue = new ScriptQueue(requests, requester, (results) => {
      this.#queues.delete(queue);
      done(results);
    });
    this.#queues.add(queue);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#parts.calls.start(this.#runRounds());
  }

  *#runRounds(): Task<void> {
    const { calls } = this.#parts;
    // Each pause lets the clients that were just answered join the next round.
    for (yield { pauseMs: 0 }; this.#queues.size > 0; yield { pauseMs: 0 }) {
      for (const queue of this.#queues)
        if (calls.isStopped || queue.requester.hasGivenUp)
          queue.fail(calls.isStopped ? STOPPING : CALLER_GONE);
      const [first, ...others] = this.#queues;
      if (first === undefined) break;
      const queues =
        first.guards.length > 0 ? [first] : [first, ...others.filter(({ guards }) => guards.length === 0)];
      const outcome = yield* this.#runRound(queues.slice(0, ROUND_SCRIPTS.value));
      if (outcome === 'failed') yield { pauseMs: RETRY_MS };
    }
    this.#isRunning = false;
  }

  *#runRound(queues: readonly ScriptQueue[]): Task<'committed' | 'failed'> {
    const { map, transactions } = this.#parts;
    const [{ failures, guards, requester }] = queues;
    const shards = new Set(queues.flatMap((queue) => queue.shardsIn(map)));
    const patienceMs = Math.max(...queues.map((queue) => queue.patienceMs));
    // The first client's leaving must not fail the others.
    const all: Requester = { waitingSinceMs: this.#nowMs, hasGivenUp: false };
    const attempt = transactions.begin([...shards], failures, queues.length === 1 ? requester : all);
    const ends = attempt.shards.map(({ end }) => end);
    const branch = yield* transactions.lockShards(attempt, guards, patienceMs);
    const results: Results = new Map();
    let failure = typeof branch === 'string' ? null : branch;
    if (typeof branch === 'string') {
      const store = yield* this.#open(attempt, ends);
      failure = yield* this.#drive(this.#runScripts(queues, store, branch, results), queues);
      failure ??= yield* this.#commit(attempt, store, results);
    }
    if (failure === null) {
      for (const [queue, own] of results) if (own.length > 0) queue.done(own);
      return 'committed';
    }
    if (!isUnknown(failure)) transactions.abort(attempt);
    this.#onFailure(queues, results, failure);
    return 'failed';
  }

  get #nowMs(): number {
    return this.#parts.options.clock.monotonicMs();
  }

  /** @param ends Those of the attempt's shards, which the locks have confirmed. */
  *#open({ txn, shards }: Attempt, ends: readonly number[]): Task<LockedShards> {
    const { options } = this.#parts;
    // A follower hears of the lock's commit a little later. A linearizable read waits for that.
    const behind = shards.filter((shard) => shard.servesReads && shard.state?.intents.has(txn) !== true);
    if (behind.length > 0) yield behind.map((target) => ({ target, batch: [{ type: 'shard-mark' }] }));
    const locked = shards.map((shard, at) => ({
      shard,
      end: ends[at],
      access: localAccess(shard.hosted, txn, options) ?? remoteAccess(shard.router, txn, this.#alarm.ring),
    }));
    const times = shards.flatMap(({ state }) => state?.intents.get(txn)?.timeMs ?? []);
    return new LockedShards(
      locked,
      times.length > 0 ? Math.max(...times) : Math.floor(options.clock.wallMs()),
      this.#parts.earliestMember,
    );
  }

  /** Runs the work in slices. Returns why the round has failed, or null. */
  *#drive(work: Work<null>, queues: readonly ScriptQueue[]): Task<Result | null> {
    const startMs = this.#nowMs;
    try {
      for (const slices = new Slices(work); slices.next() === 'unfinished'; ) {
        if (this.#parts.calls.isStopped) return STOPPING;
        yield { pauseMs: slices.isWaiting ? WAIT_MS : 0, alarm: this.#alarm };
      }
      return null;
    } catch (error) {
      if (!(error instanceof LockLost)) throw error;
      sometimes('a round of scripts loses a lock');
      return AGAIN;
    } finally {
      cancel(work);
      // Running is no waiting, and the next round's locks must outlast it.
      const ms = this.#nowMs - startMs;
      for (const queue of queues) {
        queue.deadlineMs += ms;
        queue.patienceMs = Math.max(queue.patienceMs, Math.ceil(PATIENCE_FACTOR * ms));
      }
    }
  }

  *#runScripts(
    queues: readonly ScriptQueue[],
    store: LockedShards,
    branch: 'success' | 'failure',
    results: Results,
  ): Work<null> {
    const untilMs = this.#nowMs + ROUND_MS;
    let count = 0;
    for (const queue of queues) {
      const own: Result[] = [];
      results.set(queue, own);
      for (const request of queue.requests) {
        const isFull =
          count >= ROUND_SCRIPTS.value || store.bytes >= ROUND_BYTES.value || this.#nowMs >= untilMs;
        if ((isFull && count > 0) || queue.requester.hasGivenUp) break;
        count++;
        const result = yield* this.#runOnce(request, store, branch);
        if (result instanceof NotLocked) {
          sometimes('a script needs a shard that its round has not locked');
          queue.onMiss(result.slots);
          break;
        }
        own.push(result);
      }
    }
    return null;
  }

  /** Runs the script, unless its lane has the answer. */
  *#runOnce(
    request: Evaluated,
    store: LockedShards,
    branch: 'success' | 'failure',
  ): Work<Result | NotLocked> {
    const { once } = request;
    const slot = laneSlotOf(request);
    const known = once === undefined ? null : yield* store.answerInLane(once, slot);
    if (known !== null) return known;
    const ending: ScriptEnding | NotLocked =
      branch === 'failure' ? { end: 'failed', result: GUARD_FAILED } : yield* this.#evaluate(request, store);
    const isKept = !(ending instanceof NotLocked) && ending.end === 'returned';
    if (!isKept) yield* store.discard();
    if (ending instanceof NotLocked) return ending;
    const hasWritten = isKept && (yield* store.keep());
    if (once !== undefined) store.record(once, slot, { result: ending.result, hasWritten });
    if (branch === 'success') store.executed.set(request, ending.result);
    return ending.result;
  }

  *#evaluate(request: Evaluated, store: LockedShards): Work<ScriptEnding | NotLocked> {
    const { interpret, options } = this.#parts;
    const { clock, scriptLimits: limits = DEFAULT_SCRIPT_LIMITS } = options;
    for (let place: Place = 'in-place'; ; place = 'thread') {
      try {
        return yield* new Evaluation(store, { interpret, clock, limits }, place).run(request);
      } catch (error) {
        if (error instanceof NotLocked) return error;
        if (error instanceof TooLarge)
          return { end: 'failed', result: failedEvaluation(request, error.message) };
        if (!(error instanceof TooLongInPlace) || place === 'thread') throw error;
      }
      yield* store.discard();
    }
  }

  /** Returns why the round has failed, or null. */
  *#commit(attempt: Attempt, store: LockedShards, results: Results): Task<Result | null> {
    const { txn } = attempt;
    const calls = [...store.writes].map(([target, writes]) => ({
      target,
      batch: [{ type: 'txn-write', txn, writes } as const],
    }));
    for (const [result] of yield calls) {
      // Without a commit nothing takes effect, so an unknown outcome of this step is not one of the round.
      if (result.type !== 'ok') return isError(result) && !isUnknown(result) ? result : AGAIN;
    }
    for (const [request, result] of store.executed) witness?.onCommitting(txn, request, result);
    const decided = yield* this.#parts.transactions.commit(
      attempt,
      { result: OK, writes: calls.length > 0 },
      null,
    );
    if (isError(decided)) return decided;
    if ([...results.values()].filter(({ length }) => length > 0).length > 1)
      sometimes('scripts share a round');
    for (const request of store.executed.keys()) this.seen.add(request);
    return null;
  }

  #onFailure(queues: readonly ScriptQueue[], results: Results, failure: Result): void {
    const { map, options } = this.#parts;
    const { answerMs } = options.timeouts ?? DEFAULT_TIMEOUTS;
    const isPassing = failure === AGAIN || hasReason(failure, 'wrong-shard');
    const hasNoLeader = (shard: Shard): boolean => shard.leader === null;
    // A shard without a leader fails only the scripts that need it.
    const cutOff = isUnavailable(failure)
      ? queues.filter((queue) => queue.shardsIn(map).some(hasNoLeader))
      : [];
    for (const queue of queues) {
      const own = results.get(queue) ?? [];
      if (queue.failures++ === 0) queue.deadlineMs = this.#nowMs + answerMs;
      if (isUnknown(failure)) {
        if (own.length > 0) queue.done(own.map(() => failure));
      } else if (
        this.#nowMs >= queue.deadlineMs ||
        (!isPassing && (cutOff.length === 0 || cutOff.includes(queue)))
      )
        queue.fail(failure);
    }
  }
}
