/**
 * The way from a client's requests to the routers, for all protocols. It holds a batch until every request has its result.
 *
 * The requests take effect in their order, so the first ones go next, in one of two ways. A **run** of requests for one shard goes
 * there as one batch. Requests over several shards, and many short runs, go to a round (`transactions/round.ts`). Cluster clients
 * and stale reads are promised no order among shards, so their runs go in parallel.
 *
 * A replica may answer only a prefix, which bounds the memory of replies. The caller gets that prefix, and calls `resume` when it
 * has room for more. Results that other shards have given beyond it are kept for then. `write_order.ts` keeps the order after a
 * write of unknown outcome.
 */

import { addTo } from '../../base/add_to.ts';
import { size } from '../../base/sizes.ts';
import { footprintOf } from '../../kv/operations/footprint.ts';
import { indexWaitMsOf, isOnceWrite, isPoint, isWrite } from '../../kv/operations/operation.ts';
import { answerBytes, type RequestBatch, valueBytes } from '../../kv/operations/request_batch.ts';
import { type Evaluated, isEvaluated, type Request, type RequestOf } from '../../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../../kv/requests/result.ts';
import { reportsRevision } from '../connection/command_class.ts';
import { needsCredit } from '../connection/write_admission.ts';
import { DEFAULT_TIMEOUTS } from '../options/node_options.ts';
import { deleteLots, dropAfter, isLongDrop, type Lots, resultAfter } from './long_drops.ts';
import { MEMBER_ANSWER_BYTES, MemberWindow } from './member_window.ts';
import { targetOf } from './request_target.ts';
import type { Router } from './routing/router.ts';
import {
  type Done,
  hasUnknown,
  isClusterFailure,
  isStaleRead,
  isUnknown,
  NO_LEADER,
  type Requester,
  waitingSince,
} from './routing/router_job.ts';
import { WriteOrder } from './routing/write_order.ts';
import { Shard } from './shards/shard.ts';
import { call, isError, orDefect, type Target, type Task, withShardName } from './shards/shard_calls.ts';
import type { Shards } from './shards.ts';
import { firstKeyPop } from './transactions/first_key_pop.ts';
import type { RoundDone } from './transactions/round_member.ts';
import { commandOf } from './transactions/round_request.ts';
import { onReadAnswered, readFor } from './transactions/shard_reads.ts';

/** The pause before a request is sent again whose shard this node does not know yet. */
const RETRY_MS = 5;
const INDEX_RETRY_MS = 20;
/** While the kept results have more bytes than this, only the shard of the first request goes on. */
const KEPT_BYTES_MAX = size('pipeline-kept-bytes', 8 * 1024 * 1024, 40);
const NO_BATCH: RequestBatch = [];
const NO_RESULTS: readonly Result[] = [];
const UNDECIDED = errorResult(
  'unavailable',
  'no leader in the shard of an earlier write of unknown outcome: wait for it, or use another connection',
);

/** Requests by their target, each with its position in the batch. */
type Parts = Map<Target, { readonly at: number; readonly request: Request }[]>;

export class Pipeline {
  readonly #shards: Shards;
  readonly #order = new WriteOrder();
  /** Among which requests the order holds. */
  scope: 'connection' | 'shard' = 'connection';
  /** False for a proxy, which must hear of the wait, and sends the read again itself. */
  waitsForIndexes = true;
  #batch = NO_BATCH;
  #done: Done = () => {};
  /** Where the batch has gone, if it went whole. */
  #target: Target;
  #requester: Requester = { waitingSinceMs: 0, hasGivenUp: false };
  /** The results so far, at the positions of their requests. */
  #results: (Result | undefined)[] = [];
  /** When the first request was first refused for a reason that soon passes. */
  #refusedAtMs: number | null = null;
  /** How many shards this node knew then. */
  #knownShards = 0;
  /** The batch's requests that have turned out to need other shards than those of their keys. Null until there is one. */
  #leaving: Set<Request> | null = null;
  /** The outcome of deleting documents ahead of the first request. Null unless that request drops an index with them. */
  #lots: Lots | null = null;
  /** Null until a batch has needed several shards. */
  #window: MemberWindow | null = null;
  /** The results of a round that have left the batch. They go to the caller with the next ones. */
  #earlier = NO_RESULTS;
  /** Since when the batch has waited for a leader, once it has done so in vain. Runs that succeed do not restart that wait. */
  #leaderlessSinceMs: number | null = null;

  constructor(shards: Shards) {
    this.#shards = shards;
    this.#target = shards.first;
  }

  /**
   * Calls `done` with the results of a non-empty prefix, possibly before returning. It drops the rest of an earlier batch.
   * @param writtenBytes The size of the batch if it writes, for `write_admission.ts`.
   */
  route(batch: RequestBatch, done: Done, requester: Requester, writtenBytes = 0): void {
    if (needsCredit(writtenBytes)) {
      this.#admit(batch, done, requester, writtenBytes);
      return;
    }
    if (this.#results.length > 0) this.#results = [];
    this.#leaving = null;
    this.#leaderlessSinceMs = null;
    this.#lots = null;
    this.#batch = batch;
    this.#done = done;
    this.#requester = requester;
    this.resume();
  }

  /** Continues after a prefix, and calls the batch's `done` again. */
  resume(): void {
    const { standby } = this.#shards;
    if (standby !== null) {
      standby.route(this.#batch, this.#onWhole, 'nearest', this.#requester);
      return;
    }
    const target = this.#onlyTarget();
    if (target === null) this.#advance();
    else {
      this.#target = target;
      this.#order.route(target.router, this.#batch, this.#onWhole, this.#requester);
    }
  }

  /** Like `route`, for a request that the task sends to some of its shards, each of which executes it by itself. */
  performOnEach(request: Request, task: Task<Result>, done: Done, requester: Requester): void {
    this.#perform(request, task, requester, (result) => {
      if (isUnknown(result)) for (const router of this.#routersOf(request)) this.#order.onUnknown([router]);
      done([result]);
    });
  }

  /** Makes later commands wait for this write, whose outcome is unknown. */
  onUnknown(write: Request): void {
    this.#order.onUnknown(this.#routersOf(write));
  }

  /** No write of unknown outcome can still take effect. */
  get isSettled(): boolean {
    return this.#order.isSettled;
  }

  /** Calls `done` with null once `isSettled` holds, or with the error for the command that has waited. */
  settle(requester: Requester, done: (refusal: Result | null) => void): void {
    this.#order.fence('all', requester, (refusal) =>
      done(refusal === NO_LEADER && this.#shards.map.isSplit ? UNDECIDED : refusal),
    );
  }

  #admit(batch: RequestBatch, done: Done, requester: Requester, bytes: number): void {
    const { writes, options, first } = this.#shards;
    const { clock, timeouts = DEFAULT_TIMEOUTS } = options;
    writes.add({
      bytes,
      target: targetOf(this.#shards, batch[0]),
      deadlineMs: requester.waitingSinceMs + timeouts.answerMs,
      start: (release, hasWaited) => {
        const finish: Done = (results) => {
          release();
          done(results);
        };
        // Time spent waiting for credit while a leader was known does not count as waiting for a leader.
        if (hasWaited && first.replica.leader !== null) requester.onProgress?.(clock.monotonicMs());
        this.route(batch, finish, requester);
      },
      refuse: (why) => done(batch.map(() => why)),
    });
  }

  /** Whether the first requests may pass others on different shards. */
  #mayOvertake(): boolean {
    return this.scope === 'shard' || isStaleRead(this.#batch[0]);
  }

  #mustFence(): boolean {
    return !this.#order.isSettled && !this.#mayOvertake();
  }

  /** The routers of the groups that the request touches, in slot order. */
  #routersOf(request: Request): Router[] {
    const { map, first } = this.#shards;
    if (!map.isSplit) return [first.router];
    const footprint = footprintOf(request);
    if (footprint === 'all') return map.all.map(({ router }) => router);
    if (footprint.length === 0) return [(targetOf(this.#shards, request) ?? first).router];
    const shards = new Set(footprint.map(({ key }) => map.ofKey(key)));
    return [...shards].sort((a, b) => a.first - b.first).map(({ router }) => router);
  }

  /** The target that can take the whole batch as it is, as with cluster clients. Such a batch is not copied. */
  #onlyTarget(): Target | null {
    if (this.#batch.some(isLongDrop)) return null;
    const shard = targetOf(this.#shards, this.#batch[0]);
    if (!this.#shards.map.isSplit) return shard;
    if (this.#results.length > 0 || this.#leaving !== null || !(shard instanceof Shard)) return null;
    if (this.#earlier.length > 0 || this.#leaderlessSinceMs !== null || this.#mustFence()) return null;
    for (const request of this.#batch)
      if (targetOf(this.#shards, request) !== shard || this.#requestFor(shard, request) !== request)
        return null;
    return shard;
  }

  readonly #onWhole: Done = (results) => {
    if (results.some(isError)) {
      for (const [at, result] of results.entries()) this.#take(at, withShardName(this.#target, result));
      this.#afterAttempt(results[0]);
      return;
    }
    this.#refusedAtMs = null;
    this.#batch = results.length === this.#batch.length ? NO_BATCH : this.#batch.slice(results.length);
    this.#done(results);
  };

  #advance(): void {
    if (this.#results[0] !== undefined) {
      this.#answer();
      return;
    }
    if (this.#mustFence()) {
      this.settle(this.#requester, (refusal) => {
        for (let at = 0; refusal !== null && at < this.#batch.length; at++) this.#results[at] ??= refusal;
        this.#advance();
      });
      return;
    }
    const count = this.#countForRound();
    const parts = count > 1 ? null : this.#divide();
    if (parts === null) this.#runInRound(this.#batch.slice(0, count));
    else if (parts.size > 0) this.#runParts(parts);
    else this.#runAcross(this.#batch[0]);
  }

  /** How many of the first requests are worth a round together. */
  #countForRound(): number {
    const batch = this.#batch;
    if (batch.length === 1 || !this.#shards.map.isSplit) return 0;
    const isFree = this.#mayOvertake() || this.#results.length > 0;
    const end = isFree
      ? batch.findIndex((request, at) => this.#results[at] !== undefined || this.#targetOf(request) !== null)
      : -1;
    if (end === 0) return 0;
    this.#window ??= new MemberWindow(this.#shards);
    return this.#window.count(end < 0 ? batch : batch.slice(0, end), (request) => this.#targetOf(request));
  }

  #runParts(parts: Parts): void {
    let left = parts.size;
    let first: Result | undefined;
    for (const [target, part] of parts) {
      const isLeaderless = (): boolean => target instanceof Shard && target.leader === null;
      const sinceMs = isLeaderless() ? this.#leaderlessSinceMs : null;
      const requester = sinceMs === null ? this.#requester : waitingSince(this.#requester, sinceMs);
      const onResults: Done = (results) => {
        if (results[0] === NO_LEADER && isLeaderless()) this.#leaderlessSinceMs ??= requester.waitingSinceMs;
        for (let at = 0; at < results.length; at++)
          this.#take(part[at].at, withShardName(target, results[at]));
        if (target instanceof Shard && results.length > 0)
          onReadAnswered(target, this.#batch[part[0].at], part[0].request, results[0]);
        if (part[0].at === 0) [first] = results;
        if (--left === 0) this.#afterAttempt(first);
      };
      const batch = part.map(({ request }) => request);
      this.#order.route(target.router, batch, onResults, requester);
    }
  }

  /** Runs the first request, which needs several shards or work of this node. */
  #runAcross(request: Request): void {
    const { map, sessions, scans } = this.#shards;
    const perform = <T>(task: Task<T>, end: (outcome: T | Result) => void): void =>
      this.#perform(request, task, this.#requester, end);
    const onResult = (result: Result): void => {
      this.#take(0, result);
      this.#afterAttempt(result);
    };
    const short = this.#order.isSettled ? firstKeyPop(map, request) : null;
    if (this.#needsLots(request))
      perform(deleteLots(this.#shards, request, this.#requester), (lots) => this.#onLots(request, lots));
    else if (request.type === 'session-close' || request.type === 'member-remove')
      perform(writeInFirstGroup(this.#shards, request), onResult);
    else if (request.type === 'session-write')
      perform(sessions.prove(request), (proof) => {
        if ('type' in proof) return onResult(proof);
        const proven = { type: 'shard-session-write', ...proof, write: request.write } as const;
        const target = this.#targetOf(request);
        if (target === null) this.#runInRound([proven]);
        else this.#runParts(new Map([[target, [{ at: 0, request: proven }]]]));
      });
    else if (!isWrite(request) && !readsKeysAtOnce(request))
      perform(scans.execute(request, this.#requester), onResult);
    else if (isWrite(request) && !isEvaluated(request) && !isOnceWrite(commandOf(request)))
      onResult(errorResult('invalid', `'${request.type}' cannot write several shards`));
    else if (short !== null) this.#popFirstKey(short.shard, short.pop, () => this.#runInRound([request]));
    else this.#runInRound([request]);
  }

  #needsLots(request: Request): boolean {
    return isLongDrop(request) && (this.#lots === null || request !== this.#batch[0]);
  }

  #onLots(drop: Request, outcome: Lots | Result): void {
    const lots = 'type' in outcome ? { hasDeleted: false, failure: outcome } : outcome;
    this.#lots = lots;
    this.#batch = this.#batch.with(0, dropAfter(lots, drop));
    if (lots.failure !== null) this.#results[0] = lots.failure;
    if (lots.failure !== null && isUnknown(lots.failure)) this.onUnknown(drop);
    this.#advance();
  }

  #popFirstKey(shard: Shard, pop: Request, onEmpty: () => void): void {
    const done: Done = ([result]) => {
      if (result.type === 'nothing') return onEmpty();
      this.#take(0, withShardName(shard, result));
      if (isUnknown(result)) this.#order.onUnknown([...this.#routersOf(this.#batch[0]), shard.router]);
      this.#afterAttempt(result);
    };
    this.#order.route(shard.router, [pop], done, this.#requester);
  }

  /** @param requests They stand for the first ones of the batch. */
  #runInRound(requests: RequestBatch): void {
    const { coordinators, map, options, calls } = this.#shards;
    const startMs = options.clock.monotonicMs();
    // A script may touch any key.
    const routers = (): Router[] =>
      requests.some(isEvaluated)
        ? map.all.map(({ router }) => router)
        : requests.flatMap((request) => this.#routersOf(request));
    const done: RoundDone = (answered, fence) => {
      const nowMs = options.clock.monotonicMs();
      const results = this.#window?.take(requests, answered, nowMs - startMs) ?? answered;
      for (const [at, result] of results.entries()) {
        if (isEvaluated(requests[at]) && this.#targetOf(requests[at]) === null)
          coordinators.seen.add(requests[at], result);
        this.#take(at, result);
      }
      if (fence !== undefined && hasUnknown(results))
        this.#order.onUnknownInRound(fence, (router) => routers().includes(router));
      if (requests.length === 1 || results.some(isClusterFailure)) return this.#afterAttempt(results[0]);
      if (results.length > 0 && !this.#keepAnswers()) return this.#answer();
      if (results.length > 0) this.#requester.onProgress?.(nowMs);
      calls.pause(0, () => this.#advance());
    };
    this.#order.fence(this.#order.isSettled ? [] : routers(), this.#requester, (refusal) =>
      refusal === null ? coordinators.execute(requests, this.#requester, done) : done([refusal]),
    );
  }

  /** The proxy would send the rest of its call again, so a round's short answer is not worth a reply of its own. */
  #keepAnswers(): boolean {
    if (this.#mayOvertake()) return false;
    this.#earlier = this.#answered();
    return (
      this.#batch.length > 0 &&
      answerBytes({ type: 'list', items: this.#earlier }) < MEMBER_ANSWER_BYTES.value
    );
  }

  #targetOf(request: Request): Target | null {
    return this.#leaving?.has(request) === true || this.#needsLots(request)
      ? null
      : targetOf(this.#shards, request);
  }

  /** Starts the task that answers a request over several shards, after the fences that they need. */
  #perform<T>(
    request: Request,
    task: Task<T>,
    requester: Requester,
    end: (result: T | Result) => void,
  ): void {
    const routers = this.#order.isSettled || isStaleRead(request) ? [] : this.#routersOf(request);
    this.#order.fence(routers, requester, (refusal) => {
      if (refusal === null) this.#shards.calls.start(isWrite(request) ? task : orDefect(task), end);
      else end(refusal);
    });
  }

  /** The unanswered requests that may be in flight together, by shard. None if the first needs more than one. */
  #divide(): Parts {
    const parts: Parts = new Map();
    const keptBytes = this.#results.reduce(
      (sum: number, result) => sum + (result ? valueBytes(result) : 0),
      0,
    );
    let isAlone = !this.#mayOvertake();
    for (let at = 0; at < this.#batch.length; at++) {
      if (this.#results[at] !== undefined) continue;
      const target = this.#targetOf(this.#batch[at]);
      const request = target instanceof Shard ? this.#requestFor(target, this.#batch[at]) : this.#batch[at];
      if (target === null || request === null) break;
      // A script that declares no key may well need other shards, so none of their requests may pass it.
      isAlone ||= isEvaluated(request) && hasScriptWithoutKeys(request);
      if (isAlone && parts.size > Number(parts.has(target))) break;
      if (!mayFollow(parts.get(target)?.at(-1)?.request, request)) break;
      if (keptBytes <= KEPT_BYTES_MAX.value || at === 0 || parts.has(target))
        addTo(parts, target, { at, request });
    }
    return parts;
  }

  #requestFor(shard: Shard, request: Request): Request | null {
    if (!isWrite(request)) return reportsRevision(request.readLevel) ? null : readFor(shard, request);
    if (request.type !== 'session-write') return request;
    const once = this.#shards.sessions.proveLocally(request);
    return once && { type: 'shard-session-write', ...once, write: request.write };
  }

  #take(at: number, result: Result): void {
    const request = this.#batch[at];
    if (isUnknown(result)) this.onUnknown(request);
    // The first group may have refused it, after a split that this node has not applied yet.
    if (isMisrouted(result)) this.#shards.map.learn(0);
    if (result.type !== 'error') this.#results[at] = result;
    else if (result.reason === 'leaves-shard') this.#leaving = (this.#leaving ?? new Set()).add(request);
    else if (result.reason === 'session-unproven' && request.type === 'session-write')
      this.#shards.sessions.doubt(request.session);
    else if (result.reason === 'index-behind' && this.waitsForIndexes && !isWrite(request)) return;
    else if (!isMisrouted(result) && !(hasReason(result, 'locked') && isStaleRead(request)))
      this.#results[at] = result;
  }

  /** @param first What the first request was answered, which may be a refusal that calls for another attempt. */
  #afterAttempt(first: Result | undefined): void {
    const { options, calls, map } = this.#shards;
    if (hasReason(first, 'leaves-shard')) {
      this.#advance();
      return;
    }
    if (this.#results[0] === undefined) {
      const nowMs = options.clock.monotonicMs();
      // One split after another must not use up the wait, so each gets its own.
      if (this.#refusedAtMs === null || map.all.length > this.#knownShards) this.#refusedAtMs = nowMs;
      this.#knownShards = map.all.length;
      const { noLeaderMs, answerMs } = options.timeouts ?? DEFAULT_TIMEOUTS;
      const isSplitting = first !== undefined && isMisrouted(first);
      const isIndexing = hasReason(first, 'index-behind');
      const isLate = isIndexing
        ? nowMs >= this.#refusedAtMs + indexWaitMsOf(this.#batch[0]) || this.#requester.hasGivenUp
        : nowMs >= this.#refusedAtMs + (isSplitting ? answerMs : noLeaderMs);
      if (!isLate && !calls.isStopped) {
        // A leader has answered, so the wait for the new shard's leader begins only now.
        if (isSplitting || isIndexing) this.#requester.onProgress?.(nowMs);
        if (isIndexing) calls.pause(INDEX_RETRY_MS, () => this.resume());
        else calls.pause(RETRY_MS, () => this.#advance());
        return;
      }
      this.#results[0] = first;
    }
    this.#answer();
  }

  #answer(): void {
    const results = this.#answered();
    this.#earlier = NO_RESULTS;
    this.#done(results);
  }

  /** Takes the answered prefix out of the batch, and returns all results that the caller lacks. */
  #answered(): Result[] {
    let count = 0;
    while (this.#results[count] !== undefined) count++;
    const results = this.#results.splice(0, count) as Result[];
    if (this.#lots !== null && this.#lots.failure === null) results[0] = resultAfter(this.#lots, results[0]);
    this.#batch = this.#batch.slice(count);
    this.#refusedAtMs = this.#lots = null;
    return this.#earlier.concat(results);
  }
}

/** Routes a request that the node makes for a client, outside the order of its connection. */
export function routeAside(shards: Shards, request: Request, done: (result: Result) => void): void {
  new Pipeline(shards).route([request], ([result]) => done(result), {
    waitingSinceMs: shards.options.clock.monotonicMs(),
    hasGivenUp: false,
  });
}

function* writeInFirstGroup(
  shards: Shards,
  write: RequestOf<'session-close' | 'member-remove'>,
): Task<Result> {
  if (write.type === 'session-close') shards.sessions.doubt(write.session);
  const refusal = write.type === 'member-remove' ? shards.refusalToRemove(write.id) : null;
  return refusal === null ? yield* call(shards.first, write) : errorResult('invalid', refusal);
}

/** WATCH need not, since EXEC checks all its revisions under locks. */
function readsKeysAtOnce(read: Request): boolean {
  return isPoint(read) && !isStaleRead(read) && read.type !== 'revisions' && read.type !== 'watch';
}

/**
 * A shard may refuse a session's write only when it applies it, for want of a later proof. The write is then sent again, so only
 * those that would be refused with it may follow it in a batch.
 */
function mayFollow(earlier: Request | undefined, request: Request): boolean {
  if (earlier?.type !== 'shard-session-write') return true;
  return request.type === earlier.type && request.session === earlier.session;
}

/** The keys of a transaction's guards and other commands say nothing about those of its script. */
function hasScriptWithoutKeys(request: Evaluated): boolean {
  const steps = request.type === 'program' ? request.steps : [request];
  return (
    footprintOf(request).length === 0 ||
    steps.some((step) => step.type === 'script' && step.keys.length === 0)
  );
}

function isMisrouted(result: Result): boolean {
  return hasReason(result, 'wrong-shard');
}
