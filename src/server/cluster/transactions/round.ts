/**
 * One **round**: a transaction across shards (`two_phase_commit.ts`) that several clients' commands, transactions and scripts share.
 * Nothing else writes several shards.
 *
 * 1. Lock what its members are known to need.
 * 2. Run their requests here, one after the other, on forks of the shards (`locked_shards.ts`). Each fails by itself.
 * 3. Commit their writes.
 *
 * With one member and no script there is nothing to share, and the shards run the requests as they lock (`run_in_shards.ts`).
 *
 * A script that touches a key without its lock is undone, and waits for another round.
 */

import { maybe, sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { slotOf } from '../../../codec/slots.ts';
import { mayBuild } from '../../../kv/evaluation/built_bytes.ts';
import type { Place, ScriptEnding } from '../../../kv/evaluation/evaluation.ts';
import { Evaluation, failedEvaluation, TooLongInPlace } from '../../../kv/evaluation/evaluation.ts';
import { LockLost } from '../../../kv/evaluation/locked_shard.ts';
import { isPoint } from '../../../kv/operations/operation.ts';
import { answerBytes, isUnavailable } from '../../../kv/operations/request_batch.ts';
import { inOnePiece } from '../../../kv/reads/long_answer.ts';
import { toWallMs } from '../../../kv/records/wall_time.ts';
import { answerTooLong, OK } from '../../../kv/requests/answers.ts';
import { DEFECT } from '../../../kv/requests/defect.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX, isEvaluated } from '../../../kv/requests/request.ts';
import { hasReason, type Result } from '../../../kv/requests/result.ts';
import { encodeIntentWrites } from '../../../kv/shard/intents.ts';
import { Slices } from '../../../kv/slices.ts';
import { isGivenUp } from '../../../kv/transactions/lanes.ts';
import { hasMessages } from '../../../kv/transactions/messages.ts';
import { mayReach } from '../../../kv/transactions/reach.ts';
import { DEFAULT_SCRIPT_LIMITS, TooLarge } from '../../../kv/transactions/script_limits.ts';
import type { Work } from '../../../kv/work.ts';
import { cancel } from '../../../kv/work.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { KILLED } from '../../../replica/mixed_batches.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import type { Requester } from '../routing/router_job.ts';
import { isUnknown, STOPPING, waitingSince } from '../routing/router_job.ts';
import { fenceOf } from '../routing/write_order.ts';
import { takesFilled } from '../shards/key_effects.ts';
import { DefectInShard, remoteAccess } from '../shards/lock_access.ts';
import type { Shard } from '../shards/shard.ts';
import type { Task } from '../shards/shard_calls.ts';
import { Alarm, isError, orDefect } from '../shards/shard_calls.ts';
import type { LockPlanner } from './lock_planner.ts';
import { LockSet } from './lock_set.ts';
import type { Locked } from './locked_shards.ts';
import { LockedShards, NotLocked } from './locked_shards.ts';
import { asUnknown, type RoundMember } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import { commandOf, guardsOf, laneOf, laneSlotOf, mayRunInShards, onceOf } from './round_request.ts';
import { runInShards } from './run_in_shards.ts';
import { type Branch, pointsOf } from './transaction_plan.ts';
import { AGAIN, type Attempt, branchOf, type Commit, othersOf } from './two_phase_commit.ts';

/** A round starts no further request after this many, or this time, or these bytes of writes and answers. Others wait for its locks. */
export const ROUND_REQUESTS = size('round-scripts', 1024, 2);
const ROUND_MS = 50;
export const ROUND_BYTES = size('round-bytes', 1024 * 1024, 256);
/** Up to this size the commit carries the writes. More would make the home store much that is not its own. */
const CARRIED_BYTES_MAX = size('carried-bytes', 128 * 1024, 150);
/** A round that has lost its locks while its requests ran asks for this many times as long. */
const PATIENCE_FACTOR = 4;
/** A script that runs longer starts again in a round of its own, and frees the keys of the others. */
const SHARED_SCRIPT_MS = 200;
const WAIT_MS = 1;
const GUARD_FAILED: Result = { type: 'transaction', branch: 'failure', results: [] };

/** What a round tells and asks the node's queue of members. */
export interface RoundHost {
  readonly planner: LockPlanner;

  /** A long script has run for this time. That does not count as waiting. */
  onRun(ms: number): void;
}

export class Round {
  readonly members: readonly RoundMember[];
  readonly locks: LockSet;
  readonly startedAtMs: number;
  readonly isInShards: boolean;
  /** How many requests it had run when it was full. Null if it never was. */
  capacity: number | null = null;
  /** Ring it when a replica has had a turn. */
  readonly applied = new Alarm();
  readonly #answered = new Alarm();
  readonly #parts: RoundParts;
  readonly #host: RoundHost;
  /** Those of each member's first requests. They hold once the round commits. */
  readonly #results = new Map<RoundMember, readonly Result[]>();
  /** The requests that have run on the forks, the size of their answers, and until when further ones may start. */
  readonly #used = { requests: 0, bytes: 0, untilMs: 0 };

  constructor(parts: RoundParts, host: RoundHost, members: readonly RoundMember[]) {
    this.#parts = parts;
    this.#host = host;
    this.members = members;
    this.locks = new LockSet(parts.map);
    this.startedAtMs = this.#nowMs;
    const [first] = members;
    const { requests, needsShards } = first;
    for (const { locks } of members) this.locks.add(locks);
    // Requests of one shard are mostly here because they have left it.
    first.needsForks ||= !needsShards && first.locks.shards.size === 1 && requests.some(mayReach);
    this.isInShards =
      members.length === 1 &&
      !first.needsForks &&
      (needsShards || (mayRunInShards(requests) && !maybe('lone-round')));
  }

  /** Answers the members that it has run. Returns why it has failed without effect, or null. */
  *run(): Task<Result | null> {
    const { commits } = this.#parts;
    const { members } = this;
    const [first] = members;
    // The first client's leaving must not fail the others.
    const requester: Requester =
      members.length === 1
        ? waitingSince(first.requester, this.startedAtMs)
        : { waitingSinceMs: this.startedAtMs, hasGivenUp: false };
    // A write in a SESSION is its round's only request. It may reach a higher shard than the one that keeps its answer.
    const [request] = first.requests;
    const homeSlot = request.type === 'shard-session-write' ? laneSlotOf(request) : undefined;
    const attempt = commits.begin([...this.locks.shards], first.failures, requester, first.busy, homeSlot);
    // After a defect the round is aborted, and its members part. So only the one that meets it again fails.
    const commit = yield* orDefect(
      this.isInShards ? this.#runInShards(attempt, first) : this.#runOnForks(attempt),
    );
    const outcome = 'hasWrites' in commit ? yield* commits.commit(attempt, commit) : commit;
    if (!('type' in outcome)) {
      if (this.#results.size > 1) sometimes('clients share a round');
      // Only the home knows a lane's answer, and the result of a write of whole shards.
      const isFromHome = 'hasWrites' in commit && (commit.once !== undefined || commit.result === null);
      for (const [member, results] of this.#results) member.answer(isFromHome ? [outcome.answer] : results);
    } else if (isUnknown(outcome)) {
      const fence = fenceOf(attempt.home.router);
      for (const [member, { length }] of this.#results)
        member.answer(member.lane ? [outcome] : asUnknown(member.requests.slice(0, length), outcome), fence);
    } else {
      commits.abort(attempt);
      for (const member of members) member.busy = attempt.busy;
      return outcome;
    }
    return null;
  }

  get #nowMs(): number {
    return this.#parts.options.clock.monotonicMs();
  }

  /** Returns what is to be committed, or why the round has failed. */
  *#runInShards(attempt: Attempt, member: RoundMember): Task<Commit | Result> {
    const { requests, requester, lane } = member;
    const run = yield* runInShards(this.#parts.commits, attempt, member);
    if ('type' in run && hasReason(run, 'leaves-shard')) {
      member.needsForks = true;
      member.needsShards = false;
      this.#host.planner.plan(member);
      return AGAIN;
    }
    if ('type' in run) return run;
    if (requester.hasGivenUp) return CALLER_GONE;
    const { results, hasWrites } = run;
    if (hasWrites && results !== null && results.length < requests.length) {
      // The shards have kept the writes of the later requests too.
      this.#host.planner.plan(member, results.length);
      return AGAIN;
    }
    for (const [at, result] of (results ?? [null]).entries())
      witness?.onCommitting(attempt.txn, requests[at], result);
    const answers = lane ? [listOf(results ?? [])] : (results ?? [OK]);
    this.#results.set(member, answers);
    const once = lane?.once ?? onceOf(requests[0]);
    return { result: results && answers[0], hasWrites, ...(once && { once }) };
  }

  /** Returns what is to be committed, or why the round has failed. */
  *#runOnForks(attempt: Attempt): Task<Commit | Result> {
    const { map, commits } = this.#parts;
    const { members, locks } = this;
    const whole = locks.wholeShards;
    const locked = attempt.shards.map((shard) => ({
      shard,
      end: shard.end,
      keys: whole.has(shard) ? null : locks.keys,
    }));
    const prepared = yield* commits.lock(attempt, {
      keys: [...locks.keys.values()].filter(({ key }) => !whole.has(map.ofKey(key))),
      guards: guardsOf(commandOf(members[0].requests[0])),
      patienceMs: Math.max(...members.map(({ patienceMs }) => patienceMs)),
    });
    if (!(prepared instanceof Map)) return prepared;
    for (const [{ hosted }, { results }] of prepared)
      hosted?.replica.learnCommit(countOf(results[0]), countOf(results[1]));
    const store = yield* this.#open(attempt, locked);
    const commit =
      (yield* this.#drive(this.#runMembers(store, branchOf(prepared)))) ??
      (yield* this.#write(attempt, store));
    return 'type' in commit ? commit : this.#inSession(commit);
  }

  /** The home keeps the answer of a write in a SESSION. */
  #inSession(commit: Commit): Commit {
    const [member] = this.members;
    const [request] = member.requests;
    const [result] = this.#results.get(member) ?? [];
    const once = request.type === 'shard-session-write' ? onceOf(request) : undefined;
    return once === undefined || result === undefined ? commit : { ...commit, result, once };
  }

  *#open({ txn, shards }: Attempt, locked: readonly Omit<Locked, 'access'>[]): Task<LockedShards> {
    const { options, peers, calls } = this.#parts;
    const isBehind = (shard: Shard): boolean => shard.state?.intents.has(txn) !== true && shard.servesReads;
    const untilMs = this.#nowMs + (options.timing ?? DEFAULT_TIMING).heartbeatMs;
    while (shards.some(isBehind) && this.#nowMs < untilMs && !calls.isStopped)
      yield { pauseMs: Math.max(WAIT_MS, Math.ceil(untilMs - this.#nowMs)), alarm: this.applied };
    const times = shards
      .flatMap(({ state }) => state?.intents.get(txn) ?? [])
      .map((intent) => toWallMs(intent, intent.timeMs));
    return new LockedShards(
      locked.map(({ shard, end, keys }) => ({
        shard,
        end,
        keys,
        access: shard.localAccess(txn) ?? remoteAccess(shard.router, txn, this.#answered.ring),
      })),
      times.length > 0 ? Math.max(...times) : Math.floor(options.clock.wallMs()),
      () => peers.earliestMember(),
      this.#parts.joins,
    );
  }

  /** Runs the work in slices. Returns why the round has failed, or null. */
  *#drive(work: Work<null>): Task<Result | null> {
    const startMs = this.#nowMs;
    try {
      for (let slices = new Slices(work), lastMs = startMs; slices.next() === 'unfinished';) {
        if (this.#parts.calls.isStopped) return STOPPING;
        yield { pauseMs: slices.isWaiting ? WAIT_MS : 0, alarm: this.#answered };
        // The killed script may be within a command. The next round answers it without running it.
        if (this.members.some(({ running, killed }) => running?.request === killed)) return AGAIN;
        if (this.#nowMs < lastMs + 2 * ROUND_MS) continue;
        this.#host.onRun(this.#nowMs - lastMs);
        lastMs = this.#nowMs;
        const slow = this.members.find(
          ({ running }) => running !== null && lastMs > running.sinceMs + SHARED_SCRIPT_MS,
        );
        if (slow === undefined || this.members.length === 1) continue;
        slow.isSolitary = true;
        return AGAIN;
      }
      return null;
    } catch (error) {
      if (error instanceof DefectInShard) return DEFECT;
      if (!(error instanceof LockLost)) throw error;
      sometimes('a round of scripts loses a lock');
      return AGAIN;
    } finally {
      cancel(work);
      const patienceMs = Math.ceil(PATIENCE_FACTOR * (this.#nowMs - startMs));
      for (const member of this.members) {
        member.patienceMs = Math.max(member.patienceMs, patienceMs);
        const { running, killed } = member;
        if (running?.request === killed || this.#nowMs < (running?.sinceMs ?? 0) + SHARED_SCRIPT_MS)
          member.running = null;
      }
    }
  }

  *#runMembers(store: LockedShards, branch: Branch): Work<null> {
    this.#used.untilMs = this.#nowMs + ROUND_MS;
    for (const member of this.members) {
      const { lane } = member;
      const slot = lane === undefined ? 0 : slotOf(lane.key.key);
      const known = lane === undefined ? null : yield* store.answerInLane(lane.once, slot);
      const bytesBefore = store.bytes;
      const results = known === null ? yield* this.#runMember(member, store, branch) : [known];
      if (results.length > 0) this.#results.set(member, results);
      if (results.length > 0 && lane !== undefined && known === null) {
        const result = listOf(results);
        store.record(lane.once, slot, {
          result,
          hasWritten: store.bytes > bytesBefore || results.some(hasMessages),
        });
        this.#results.set(member, [result]);
      }
      if (this.capacity !== null) break;
    }
    return null;
  }

  /** Returns the results of a prefix, which may be empty. */
  *#runMember(member: RoundMember, store: LockedShards, branch: Branch): Work<Result[]> {
    const results = member.requests.length > 1 ? yield* this.#runCommands(member, store) : [];
    if (results === null) return [];
    for (const request of member.requests.slice(results.length)) {
      // The last request may be repeated in pieces, and no later one may overtake it: see `member_window.ts`.
      if (hasReason(results.at(-1), 'string-too-long') || !this.#admits(member, request, store)) break;
      const result = yield* this.#runOnce(member, request, store, branch);
      // A lane's refusal is a member's only result, so that no later request overtakes the refused one.
      if (result === null || (isUnavailable(result) && results.length > 0)) break;
      results.push(result);
      if (isUnavailable(result) || isGivenUp(result) || request === member.killed) break;
      this.#used.bytes += answerBytes(result);
    }
    return results;
  }

  /**
   * Runs the member's leading commands like one script, up to the first that fails and so changes nothing. That spares each its own
   * draft, and a remote shard half of its round trips. Returns null if they pass a limit together.
   */
  *#runCommands(member: RoundMember, store: LockedShards): Work<Result[] | null> {
    const results: Result[] = [];
    try {
      for (const request of member.requests) {
        if (!isPoint(request) || !this.#admits(member, request, store)) break;
        const result = yield* store.call(inOnePiece(request));
        if (answerBytes(result) > ANSWER_BYTES_MAX) throw new TooLarge();
        if (!isUnavailable(result)) results.push(result);
        if (isError(result)) break;
        this.#used.bytes += answerBytes(result);
      }
    } catch (error) {
      if (!(error instanceof TooLarge || error instanceof NotLocked)) throw error;
      yield* store.discard();
      const request = member.requests[results.length];
      if (error instanceof NotLocked && mayReach(request)) this.#onMiss(member, request, error);
      else this.#host.planner.plan(member, 1);
      return null;
    }
    yield* store.keep();
    for (const [at, result] of results.entries()) store.executed.set(member.requests[at], result);
    return results;
  }

  /** Whether the request may start now. If so, it is counted. */
  #admits(member: RoundMember, request: Request, store: LockedShards): boolean {
    const used = this.#used;
    const isFull =
      used.requests >= ROUND_REQUESTS.value ||
      store.bytes + used.bytes >= ROUND_BYTES.value ||
      this.#nowMs >= used.untilMs;
    // A killed script that went back to its connection would run again.
    if (isFull && used.requests > 0 && member.killed === null) this.capacity = used.requests;
    if (this.capacity !== null || member.requester.hasGivenUp || takesFilled(request, store.filled))
      return false;
    used.requests++;
    return true;
  }

  /** Runs the request, unless its lane has the answer. Returns null if it needs another round. */
  *#runOnce(member: RoundMember, request: Request, store: LockedShards, branch: Branch): Work<Result | null> {
    const once = laneOf(request);
    const slot = once === undefined ? 0 : laneSlotOf(request);
    const known = once === undefined ? null : yield* store.answerInLane(once, slot);
    if (known !== null) return known;
    const refusal =
      branch === 'failure' && pointsOf(commandOf(request), branch).length === 0
        ? GUARD_FAILED
        : member.killed === request
          ? failedEvaluation(request, KILLED)
          : null;
    const ending: ScriptEnding | null =
      refusal === null
        ? yield* this.#evaluate(member, request, store, branch)
        : { end: 'failed', result: refusal };
    if (member.running?.request === request) member.running = null;
    if (ending?.end !== 'returned') yield* store.discard();
    if (ending === null) return null;
    const hasWritten = ending.end === 'returned' && (yield* store.keep());
    if (once !== undefined) store.record(once, slot, { result: ending.result, hasWritten });
    if (refusal === null) store.executed.set(request, ending.result);
    return ending.result;
  }

  *#evaluate(
    member: RoundMember,
    request: Request,
    store: LockedShards,
    branch: Branch,
  ): Work<ScriptEnding | null> {
    if (isEvaluated(request)) member.running ??= { request, sinceMs: this.#nowMs };
    for (let place: Place = 'in-place'; ; place = 'thread') {
      try {
        return yield* this.#execute(commandOf(request), store, place, branch);
      } catch (error) {
        if (error instanceof NotLocked) {
          sometimes('a script needs a key that its round has not locked');
          this.#onMiss(member, request, error);
          return null;
        }
        if (error instanceof TooLarge) {
          if (isEvaluated(request) || (member.needsForks && member.requests.length === 1))
            return { end: 'failed', result: failedEvaluation(request, error.message) };
          if (request !== member.requests[0]) return null;
          member.isSolitary = member.needsShards = true;
          this.#host.planner.plan(member, 1);
          return null;
        }
        if (!(error instanceof TooLongInPlace) || place === 'thread') throw error;
      }
      yield* store.discard();
    }
  }

  #onMiss(member: RoundMember, request: Request, { keys }: NotLocked): void {
    member.needsForks ||= mayReach(request);
    this.#host.planner.onMiss(member, request, keys);
  }

  *#execute(request: Request, store: LockedShards, place: Place, branch: Branch): Work<ScriptEnding> {
    if (isPoint(request)) {
      const result = yield* store.call(inOnePiece(request));
      if (answerBytes(result) > ANSWER_BYTES_MAX) return { end: 'failed', result: answerTooLong() };
      return { end: isError(result) ? 'failed' : 'returned', result };
    }
    const { interpret, options } = this.#parts;
    const { clock, scriptLimits: limits = DEFAULT_SCRIPT_LIMITS } = options;
    const evaluation = new Evaluation(store, { interpret, clock, limits }, place);
    if (isEvaluated(request)) return yield* evaluation.run(request);
    const ending = yield* evaluation.run({ type: 'program', guards: [], steps: pointsOf(request, branch) });
    const { result } = ending;
    return result.type === 'transaction' ? { ...ending, result: { ...result, branch } } : ending;
  }

  /** Sends the shards the writes that the commit cannot carry. Returns what is to be committed, or why the round has failed. */
  *#write(attempt: Attempt, store: LockedShards): Task<Commit | Result> {
    const { txn, home } = attempt;
    const carried = this.#mayCarry(store)
      ? [...othersOf(attempt), home].map((shard) => encodeIntentWrites(store.writes.get(shard) ?? []))
      : undefined;
    if (carried === undefined) {
      const calls = [...store.writes].map(([target, writes]) => ({
        target,
        batch: [{ type: 'txn-write', txn, writes } as const],
      }));
      for (const [result] of yield calls) {
        // Without a commit nothing takes effect, so an unknown outcome of this step is not one of the round.
        if (result.type !== 'ok') return isError(result) && !isUnknown(result) ? result : AGAIN;
      }
    }
    for (const [request, result] of store.executed) witness?.onCommitting(txn, request, result);
    return { result: OK, hasWrites: store.writes.size > 0, ...(carried && { carried }) };
  }

  /** A shard cannot refuse carried writes, so they must not endanger the reserve of a disk. */
  #mayCarry({ writes, bytes }: LockedShards): boolean {
    const { hasSpace } = this.#parts;
    if (writes.size === 0 || bytes > CARRIED_BYTES_MAX.value) return false;
    return hasSpace() && ![...writes.values()].some((own) => own.some(mayBuild));
  }
}

function listOf(items: readonly Result[]): Result {
  return { type: 'list', items };
}
