/**
 * The queue of this node's rounds (`round.ts`). One runs at a time, and all that arrives meanwhile shares the next. So the cost of a
 * request falls as the load rises, and requests on the same keys never meet each other's locks.
 *
 * A slow round holds up only the members that need its keys. A member whose shard has no leader waits here, and holds no lock.
 * A member that can share no round has nothing to gain from the queue, and starts its own at once.
 */

import { slotOf } from '../../../codec/slots.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { errorResult, hasReason } from '../../../kv/requests/result.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { KILL_AFTER_MS } from '../../../replica/mixed_batches.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import type { RouterTimeouts } from '../../options/node_options.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import { NO_LEADER, STOPPING } from '../routing/router_job.ts';
import type { Task } from '../shards/shard_calls.ts';
import { Alarm, withShardName } from '../shards/shard_calls.ts';
import { LockPlanner } from './lock_planner.ts';
import { LockSet } from './lock_set.ts';
import { onlyReads } from './read_without_locks.ts';
import type { RoundHost } from './round.ts';
import { ROUND_BYTES, ROUND_REQUESTS, Round } from './round.ts';
import type { Application, RoundDone } from './round_member.ts';
import { RoundMember } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import { keysIn, mayShare } from './round_request.ts';
import { AGAIN } from './two_phase_commit.ts';

/** How often the members that cannot start are looked at. After a failed round, the map may learn of a split in this time. */
const REVIEW_MS = 5;
/** A round is slow once it has taken this many times as long as usual. */
const SLOW_FACTOR = 3;
/** The next round waits for returning clients for at most the usual time, in this many pauses, until one brings none. */
const GATHERING_PAUSES = 3;
/** One slow request must not make the next round tiny. */
const SPARE_REQUESTS = 16;
const WAITING_MAX = 10_000;
/** Keys whose transactions meet other locks twice within the first time count as contended for the second. */
const CONFLICTS_APART_MS = 1000;
const CONTENDED_MS = 5000;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many transactions over several shards wait');

export class Rounds implements RoundHost {
  readonly planner: LockPlanner;
  readonly #parts: RoundParts;
  /** Oldest first. */
  #waiting: RoundMember[] = [];
  readonly #running = new Set<Round>();
  /** By slot. */
  readonly #conflictAtMs = new Map<number, number>();
  readonly #contendedUntilMs = new Map<number, number>();
  /** The delays of the reviews that are planned. */
  readonly #planned = new Set<number>();
  /** How long a round usually takes. */
  #usualMs = 0;
  /** A round takes members up to this many requests. Locks for more than it can run would only be in the way. */
  #requestsMax = ROUND_REQUESTS.value;
  /** After a round, the next waits briefly until so many members wait. */
  #expected = 0;
  readonly #gathered = new Alarm();

  constructor(parts: RoundParts) {
    this.#parts = parts;
    this.planner = new LockPlanner(parts);
  }

  /** Runs the requests in order, in the next round that has room. */
  execute(application: Application, done: RoundDone): void {
    const { isStopped } = this.#parts.calls;
    if (isStopped || this.#waiting.length >= WAITING_MAX) {
      done(application.requests.map(() => (isStopped ? STOPPING : OVERLOADED)));
      return;
    }
    const member = this.#memberOf(application, done);
    this.planner.plan(member);
    if (this.#waiting.push(member) === this.#expected) this.#gathered.ring();
    this.#planReview(0);
  }

  /** Like `execute`, in the shards and beside the queue. */
  executeAside(application: Application, done: RoundDone): void {
    const member = this.#memberOf(application, done);
    member.needsShards = true;
    this.planner.plan(member);
    this.#parts.calls.start(this.#runAside(member));
  }

  /** The requests have met others' locks or writes. */
  onConflict(requests: readonly Request[]): void {
    const nowMs = this.#nowMs;
    for (const slot of new Set(slotsOf(requests))) {
      if (nowMs - (this.#conflictAtMs.get(slot) ?? Number.NEGATIVE_INFINITY) < CONFLICTS_APART_MS)
        this.#contendedUntilMs.set(slot, nowMs + CONTENDED_MS);
      this.#conflictAtMs.set(slot, nowMs);
    }
  }

  /** Another coordinator has found the requests' keys contended. */
  onContended(requests: readonly Request[]): void {
    const untilMs = this.#nowMs + CONTENDED_MS;
    for (const slot of slotsOf(requests)) this.#contendedUntilMs.set(slot, untilMs);
  }

  isContended(requests: readonly Request[]): boolean {
    if (this.#contendedUntilMs.size === 0) return false;
    const nowMs = this.#nowMs;
    return slotsOf(requests).some((slot) => nowMs < (this.#contendedUntilMs.get(slot) ?? nowMs));
  }

  /** Ends the scripts that run now, unless they end soon by themselves. Returns whether it has ended one. */
  *kill(): Task<boolean> {
    const busy = this.#members.flatMap((member) =>
      member.running === null ? [] : [{ member, script: member.running }],
    );
    let hasKilled = false;
    for (const { member, script } of busy) {
      while (
        member.running === script &&
        this.#nowMs < script.sinceMs + KILL_AFTER_MS &&
        !this.#parts.calls.isStopped
      )
        yield { pauseMs: REVIEW_MS };
      if (member.running !== script) continue;
      member.killed = script.request;
      hasKilled = true;
    }
    return hasKilled;
  }

  /** A shard's replica has had a turn. */
  onTurn(): void {
    if (this.#running.size > 0) for (const round of this.#running) round.applied.ring();
  }

  onRun(ms: number): void {
    for (const member of this.#members) member.deadlineMs += ms;
  }

  get #members(): RoundMember[] {
    return [...this.#running].flatMap(({ members }) => members).concat(this.#waiting);
  }

  get #nowMs(): number {
    return this.#parts.options.clock.monotonicMs();
  }

  get #timeouts(): RouterTimeouts {
    return this.#parts.options.timeouts ?? DEFAULT_TIMEOUTS;
  }

  #memberOf(application: Application, done: RoundDone): RoundMember {
    return new RoundMember(
      application,
      new LockSet(this.#parts.map),
      this.#nowMs + this.#timeouts.answerMs,
      done,
    );
  }

  #planReview(ms: number): void {
    if (this.#planned.has(ms)) return;
    this.#planned.add(ms);
    this.#parts.calls.pause(ms, () => {
      this.#planned.delete(ms);
      this.#review();
    });
  }

  #review(): void {
    const { map, calls, options } = this.#parts;
    const nowMs = this.#nowMs;
    const { heartbeatMs, electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    if (this.#waiting.length === 0) return;
    const slowMs = Math.min(electionTimeoutMs, Math.max(heartbeatMs, SLOW_FACTOR * this.#usualMs));
    if (!calls.isStopped && [...this.#running].some(({ startedAtMs }) => nowMs < startedAtMs + slowMs)) {
      this.#planReview(heartbeatMs);
      return;
    }
    // Members that wait keep later ones from their keys, so that none starves.
    const [taken, shared] = [new LockSet(map), new LockSet(map)];
    for (const { locks } of this.#running) taken.add(locks);
    const groups: RoundMember[][] = [[]];
    const refused = new Map<RoundMember, Result>();
    let requests = 0;
    this.#waiting = this.#waiting.filter((member) => {
      if (requests >= this.#requestsMax || shared.bytes >= ROUND_BYTES.value) return true;
      const obstacle = this.#obstacleOf(member, nowMs);
      if (obstacle === 'no-leader') return true;
      if (obstacle !== null) {
        if (this.#cutToFirst(member, obstacle)) return true;
        refused.set(member, obstacle);
        return false;
      }
      const { locks } = member;
      const meetsOthers = locks.overlaps(shared);
      const mustWait = locks.overlaps(taken) || (member.isSolitary && meetsOthers);
      (mustWait || member.isSolitary ? taken : shared).add(locks);
      if (mustWait) return true;
      // At different coordinators these would meet each other's locks.
      if (meetsOthers && !member.requests.every(onlyReads)) this.onConflict(member.requests);
      requests += member.requests.length;
      if (member.isSolitary) groups.push([member]);
      else groups[0].push(member);
      return false;
    });
    const rounds = groups
      .filter(({ length }) => length > 0)
      .map((members) => new Round(this.#parts, this, members));
    for (const round of rounds) this.#running.add(round);
    for (const round of rounds) calls.start(this.#run(round), () => this.#onEnded(round));
    for (const [member, refusal] of refused) member.answer([refusal]);
    if (this.#waiting.length > 0)
      this.#planReview(this.#waiting.length > ROUND_REQUESTS.value ? heartbeatMs : REVIEW_MS);
  }

  /** Why the member cannot start now: the error that ends it, or that it must wait. */
  #obstacleOf(member: RoundMember, nowMs: number): Result | 'no-leader' | null {
    const { calls } = this.#parts;
    if (calls.isStopped) return STOPPING;
    if (member.requester.hasGivenUp) return CALLER_GONE;
    if (member.locks.isOutdated) {
      // One split after another must not use up the wait, so each gets its own.
      member.deadlineMs = Math.max(member.deadlineMs, nowMs + this.#timeouts.answerMs);
      this.planner.plan(member);
    }
    const shard = [...member.locks.shards].find(({ leader }) => leader === null);
    if (shard === undefined) {
      member.leaderlessSinceMs = null;
      return nowMs >= member.deadlineMs ? AGAIN : null;
    }
    const { noLeaderMs } = this.#timeouts;
    member.leaderlessSinceMs ??= nowMs;
    // A member that has waited for other reasons survives an election.
    const graceMs = shard.router.isLongLeaderless ? 0 : noLeaderMs;
    const untilMs = Math.max(
      member.requester.waitingSinceMs + noLeaderMs,
      member.leaderlessSinceMs + graceMs,
      shard.expectsLeaderUntilMs,
    );
    return nowMs >= untilMs ? withShardName(shard, NO_LEADER) : 'no-leader';
  }

  /** A request must not fail for the shards or the writes of those after it. Returns false if none follow. */
  #cutToFirst(member: RoundMember, failure: Result): boolean {
    if (failure === STOPPING || failure === CALLER_GONE) return false;
    if (member.requests.length === 1 || member.running !== null || member.killed !== null) return false;
    member.deadlineMs = Math.max(member.deadlineMs, this.#nowMs + this.#timeouts.noLeaderMs);
    this.planner.plan(member, 1);
    return true;
  }

  #onEnded(round: Round): void {
    this.#running.delete(round);
    this.#waiting.unshift(...round.members.filter(({ isAnswered }) => !isAnswered));
    this.#review();
  }

  *#run(round: Round): Task<void> {
    const { members } = round;
    if (!(yield* this.#attempt(round))) return;
    // Those that are left over must not make the next round lock its shards one by one.
    for (const member of members) member.failures = Math.min(member.failures, 1);
    this.#usualMs +=
      (Math.min(this.#nowMs - round.startedAtMs, SLOW_FACTOR * this.#usualMs + REVIEW_MS) - this.#usualMs) /
      8;
    this.#requestsMax = Math.min(
      ROUND_REQUESTS.value,
      2 * (round.capacity ?? this.#requestsMax) + SPARE_REQUESTS,
    );
    if (members.length > 1 && members.every(({ isAnswered }) => isAnswered))
      yield* this.#gather(members.length);
  }

  /** Most clients send their next request at once. Without a pause they would form two halves, each with its own rounds. */
  *#gather(answered: number): Task<void> {
    const { heartbeatMs } = this.#parts.options.timing ?? DEFAULT_TIMING;
    const pauseMs = Math.round(Math.min(heartbeatMs, this.#usualMs) / GATHERING_PAUSES);
    this.#expected = this.#waiting.length + answered;
    if (this.#expected >= this.#requestsMax) return;
    for (let pauses = 0; pauses < GATHERING_PAUSES; pauses++) {
      const before = this.#waiting.length;
      yield { pauseMs, alarm: this.#gathered };
      if (this.#waiting.length === before || this.#waiting.length >= this.#expected) return;
    }
  }

  *#runAside(member: RoundMember): Task<void> {
    while (!member.isAnswered) {
      const obstacle = this.#obstacleOf(member, this.#nowMs);
      if (obstacle === null) yield* this.#attempt(new Round(this.#parts, this, [member]));
      else if (obstacle === 'no-leader')
        yield { pauseMs: (this.#parts.options.timing ?? DEFAULT_TIMING).heartbeatMs };
      else if (!this.#cutToFirst(member, obstacle)) member.answer([obstacle]);
    }
  }

  /** Returns false if the round has failed without effect. */
  *#attempt(round: Round): Task<boolean> {
    const failure = yield* round.run();
    if (failure === null) return true;
    this.#onFailure(round, failure);
    // Only a lone member is sure to wait in the busy shard next.
    if (failure !== AGAIN || !round.isInShards) yield { pauseMs: REVIEW_MS };
    return false;
  }

  #onFailure({ members, startedAtMs }: Round, failure: Result): void {
    if (failure === AGAIN && members[0].busy !== null)
      this.onConflict(members.flatMap(({ requests }) => requests).filter(mayShare));
    const { electionTimeoutMs } = this.#parts.options.timing ?? DEFAULT_TIMING;
    const isPassing = failure === AGAIN || hasReason(failure, 'wrong-shard');
    // A full disk, or a lock that stays, must fail only the members that it concerns.
    const mustPart =
      !isPassing || (members[0].failures > 0 && this.#nowMs >= startedAtMs + 2 * electionTimeoutMs);
    for (const member of members) {
      // The first attempt waits for no lock, so its time does not count. It may have waited for a long script.
      if (member.failures++ === 0) member.deadlineMs = this.#nowMs + this.#timeouts.answerMs;
      member.isSolitary ||= mustPart;
      const wasCut = mustPart && this.#cutToFirst(member, failure);
      if (!isPassing && members.length === 1 && !wasCut) member.answer([failure]);
    }
  }
}

function slotsOf(requests: readonly Request[]): number[] {
  const keys = keysIn(requests);
  return keys === 'all' ? [] : keys.map(({ key }) => slotOf(key));
}
