/**
 * Blocking commands, such as BLPOP and XREAD BLOCK. The log knows nothing of a waiting client: its node repeats the ordinary,
 * non-blocking request until that finds something. So a wait survives elections, splits and moves.
 *
 * A client that takes what it waits for stands in line at the leader, which says when to repeat the request (`tickets.ts`). For any
 * other client this node decides that (`key_checks.ts`). Once a second the node asks the leader whether a sleeper would get something.
 * That covers a replica that lags or was replaced by a snapshot, and shows whether the node is cut off.
 */

import { addTo } from '../../../base/add_to.ts';
import { sometimes } from '../../../base/rare.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Random } from '../../../io/random.ts';
import { isWrite, keysOf, operationOf } from '../../../kv/operations/operation.ts';
import { isUnavailable } from '../../../kv/operations/request_batch.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { storeKey } from '../../../kv/records/key_space.ts';
import { countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Point, Read } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { type Done, type Requester, STOPPING } from '../../cluster/routing/router_job.ts';
import { awaitedKeys } from '../../cluster/shards/key_effects.ts';
import type { Shard } from '../../cluster/shards/shard.ts';
import { reportsRevision } from '../../connection/command_class.ts';
import { KeyChecks } from './key_checks.ts';
import { KeyLocator, type KeyLocatorOptions } from './key_locator.ts';
import type { KeyWatches } from './key_watches.ts';
import { MissingKeys, mayEndByRead } from './missing_keys.ts';
import { readinessOf } from './readiness_check.ts';
import { Tickets } from './tickets.ts';
import type { BlockedClient, KeyQueue, Waiter } from './waiter.ts';

export const BLOCKED_KEYS_MAX = 1024;
const CONFIRM_MS = 1000;
/** A client whose node has not reached a leader for this long gets the error, so that it can try another node. */
const UNCONFIRMED_MS_MAX = 10_000;
/** Waiters with about this many keys are confirmed in each `CONFIRM_STEP_MS`. */
const CONFIRMED_KEYS = 1024;
const CONFIRM_STEP_MS = 100;
const ROUNDED_WAIT_MS_MIN = 1000;
const TIMEOUT_STEP_MS = 50;
const TIMED_OUT: Result = { type: 'nothing' };
const NO_REVISION = errorResult('invalid', 'a command that waits cannot answer a revision: leave out REV');
const TOO_MANY_KEYS = errorResult(
  'invalid',
  `a command waits for at most ${BLOCKED_KEYS_MAX} keys (max blocked keys)`,
);

/** Clients that time out together share one read of each shard. These callbacks get its result. */
type SharedReads = Map<Shard | null, ((result: Result) => void)[]>;

export interface BlockedClientsOptions extends KeyLocatorOptions {
  readonly random: Random;
  readonly watches: KeyWatches;
}

export class BlockedClients {
  readonly #options: BlockedClientsOptions;
  readonly #waiters = new Map<ClientState, Waiter>();
  /** The queues of the waiters that this node wakes, and of those that stand in line. */
  readonly #checkedQueues = new Map<string, KeyQueue>();
  readonly #linedQueues = new Map<string, KeyQueue>();
  readonly #locator: KeyLocator;
  readonly #checks: KeyChecks;
  readonly #tickets: Tickets;
  readonly #missing: MissingKeys;
  #confirmTimer: Timer | null = null;
  #isStopped = false;
  #isRetired = false;
  readonly #confirming = new Set<Waiter>();

  constructor(options: BlockedClientsOptions) {
    const { clock, watches } = options;
    this.#options = options;
    this.#locator = new KeyLocator(options);
    this.#missing = new MissingKeys({
      locator: this.#locator,
      isSleeping: (waiter) => this.#isSleeping(waiter),
      attempt: (waiter, done) => this.#attempt(waiter, 'other', done),
      end: (waiter, failure) => this.#finish(waiter, failure ?? waiter.from.refusal() ?? TIMED_OUT),
    });
    this.#checks = new KeyChecks(clock, this.#locator, (waiter) => this.#attempt(waiter));
    this.#tickets = new Tickets({
      clock,
      random: options.random,
      locator: this.#locator,
      post: watches.post,
      onCall: (waiter) => {
        if (this.#isSleeping(waiter)) this.#attempt(waiter, 'called');
      },
    });
    watches.local = this.#checkedQueues;
    watches.onWritten = (name, where) => {
      const queue = this.#checkedQueues.get(name);
      if (queue !== undefined) this.#checks.plan(queue, where);
    };
  }

  /** A client whose first attempt is in flight may not have to wait, and has no place in line yet. */
  get count(): number {
    let count = 0;
    for (const { isAttempting, wasEmpty } of this.#waiters.values()) if (wasEmpty || !isAttempting) count++;
    return count;
  }

  start(request: Point, waitMs: number, from: BlockedClient): void {
    const { clock } = this.#options;
    // A session that leaves still answers the rest of its pipeline.
    if (this.#isStopped) {
      from.done(STOPPING, clock.monotonicMs());
      return;
    }
    const keys = keysOf(request);
    const isWrapped = !isWrite(request) && reportsRevision((request as Read).readLevel);
    if (keys.length > BLOCKED_KEYS_MAX || isWrapped) {
      from.done(isWrapped ? NO_REVISION : TOO_MANY_KEYS, clock.monotonicMs());
      return;
    }
    const waiter: Waiter = {
      from,
      request,
      isInLine: isWrite(request),
      queues: [],
      sinceMs: clock.monotonicMs(),
      isAttempting: false,
      wasEmpty: false,
      ending: null,
      releasedWith: null,
      timer: Number.isFinite(waitMs)
        ? clock.after(roundedWaitMs(waitMs, clock.monotonicMs()), () => this.#onTimeout(waiter))
        : null,
      confirmedAtMs: clock.monotonicMs(),
      checkedIn: '',
    };
    this.#waiters.set(from.client, waiter);
    for (const { bucket, key } of waiter.isInLine ? awaitedKeys(request) : keys)
      this.#enqueue(waiter, bucket, key);
    this.#confirmTimer ??= clock.after(CONFIRM_STEP_MS, this.#confirm);
    if (!waiter.isInLine) {
      // The watch goes first, so that the leader reports every write after the attempt.
      this.#watchRemotely([waiter]);
      this.#attempt(waiter);
      return;
    }
    const isFirst = waiter.queues.every(({ sleepers }) => sleepers === 1);
    // Only an attempt waits for the connection's write of unknown outcome, which must not take effect after a timeout.
    if (!from.client.isSettled || this.#isRetired || (isFirst && this.#mayFindElement(waiter)))
      this.#attempt(waiter);
    else this.#tickets.join(waiter);
  }

  /** Ends the client's wait, if it has one. It makes no further attempt. */
  release(client: ClientState, answer: Result): void {
    const waiter = this.#waiters.get(client);
    if (waiter === undefined) return;
    waiter.ending ??= answer;
    waiter.releasedWith = answer;
    if (!waiter.isAttempting) this.#finish(waiter, answer);
  }

  isBlocked(client: ClientState): boolean {
    return this.#waiters.get(client)?.ending === null;
  }

  /** Ends the client's wait with `answer`, unless an attempt in flight finds something. Returns whether it waited. */
  unblock(client: ClientState, answer: Result): boolean {
    const waiter = this.#waiters.get(client);
    if (waiter?.ending !== null) return false;
    waiter.ending = answer;
    if (!waiter.isAttempting) this.#finish(waiter, answer);
    return true;
  }

  /** No push will come any more. An attempt gets the cluster's refusal, or the answer that its lane has. */
  onRetired(): void {
    this.#isRetired = true;
    for (const waiter of [...this.#waiters.values()])
      if (waiter.isInLine && this.#isSleeping(waiter)) this.#attempt(waiter);
  }

  stop(): void {
    this.#isStopped = true;
    this.#confirmTimer?.cancel();
    this.#options.watches.stop();
    for (const client of [...this.#waiters.keys()]) this.release(client, STOPPING);
  }

  /**
   * A guess from this node's replicas. It saves a busy worker the round trip of a call, and an idle one the log entry of an empty
   * attempt. Without a leader the attempt decides, so that the client gets its error as soon as any other.
   */
  #mayFindElement({ queues }: Waiter): boolean {
    return queues.some(({ bucket, key }) => {
      const replica = this.#locator.replicaOf(key);
      if (replica === null) return true;
      const found = replica.stateMachine.readAt({ type: 'revisions', bucket, keys: [key] }, 0);
      return found !== null && countOf(itemsOf(found)[0]) > 0;
    });
  }

  #queuesOf({ isInLine }: Waiter): Map<string, KeyQueue> {
    return isInLine ? this.#linedQueues : this.#checkedQueues;
  }

  #enqueue(waiter: Waiter, bucket: string, key: Uint8Array): void {
    const name = nameOf(storeKey(bucket, key));
    let queue = this.#queuesOf(waiter).get(name);
    if (queue === undefined) {
      const [waiters, copy] = [new Set<Waiter>(), new Uint8Array(key)];
      queue = {
        name,
        bucket,
        key: copy,
        waiters,
        sleepers: 0,
        isStale: false,
        isChecking: false,
        asksLeader: false,
        home: null,
      };
      this.#queuesOf(waiter).set(name, queue);
    }
    if (queue.waiters.has(waiter)) return;
    queue.waiters.add(waiter);
    queue.sleepers++;
    waiter.queues.push(queue);
  }

  #onTimeout(waiter: Waiter): void {
    waiter.ending ??= TIMED_OUT;
    if (waiter.isAttempting) return;
    // This node's replica may be behind, so its word alone does not justify a null.
    if (waiter.wasEmpty) this.#finish(waiter, TIMED_OUT);
    else if (mayEndByRead(waiter)) this.#missing.onTimeout(waiter);
    else this.#attempt(waiter);
  }

  #attempt(waiter: Waiter, cause: 'called' | 'other' = 'other', done?: (result: Result) => void): void {
    const { from, request } = waiter;
    const refusal = from.refusal();
    if (refusal !== null) {
      this.#finish(waiter, refusal);
      done?.(refusal);
      return;
    }
    this.#setAttempting(waiter, 1);
    this.#tickets.announce(waiter);
    const startedAtMs = this.#options.clock.monotonicMs();
    const requester: Requester = {
      waitingSinceMs: startedAtMs,
      isCalledWaiter: cause === 'called',
      get hasGivenUp() {
        return waiter.releasedWith !== null || from.hasGivenUp?.() === true;
      },
    };
    const onResults: Done = ([result]) => {
      if (cause === 'called' && isEmptyAnswer(result)) {
        sometimes('a woken client finds nothing');
        // A repeat elsewhere may have closed its lane. The leader would then call it again and again, and nobody after it.
        if (from.wrap !== undefined) waiter.ending ??= TIMED_OUT;
      }
      this.#onAttempted(waiter, result, startedAtMs);
      done?.(result);
    };
    const anchor = operationOf(request).anchor(request);
    if (anchor === null) from.client.route([from.wrap?.(request) ?? request], onResults, requester);
    else {
      const onAnchor: Done = ([result]) => {
        if (result.type !== 'error') waiter.request = anchor.bind(result);
        this.#locator.later(() =>
          result.type === 'error'
            ? onResults([result])
            : from.client.route([waiter.request], onResults, requester),
        );
      };
      from.client.route([anchor.read], onAnchor, requester);
    }
  }

  #onAttempted(waiter: Waiter, result: Result, startedAtMs: number): void {
    this.#setAttempting(waiter, -1);
    if (isUnavailable(result) && waiter.releasedWith !== null) this.#finish(waiter, waiter.releasedWith);
    else if (!isEmptyAnswer(result)) this.#finish(waiter, result, startedAtMs);
    else if (waiter.ending !== null) this.#finish(waiter, waiter.ending);
    else {
      waiter.wasEmpty = true;
      waiter.confirmedAtMs = startedAtMs;
      if (waiter.isInLine) this.#tickets.join(waiter);
    }
    if (waiter.isInLine) return;
    // The key was written during the attempt, which may have missed that.
    for (const queue of waiter.queues) if (queue.isStale) this.#checks.plan(queue, 'leader');
  }

  #setAttempting(waiter: Waiter, change: 1 | -1): void {
    waiter.isAttempting = change === 1;
    for (const queue of waiter.queues) queue.sleepers -= change;
  }

  #finish(waiter: Waiter, result: Result, attemptMs = this.#options.clock.monotonicMs()): void {
    waiter.timer?.cancel();
    this.#tickets.leave(waiter);
    this.#waiters.delete(waiter.from.client);
    for (const queue of waiter.queues) {
      queue.waiters.delete(waiter);
      queue.sleepers--;
      if (queue.waiters.size === 0) this.#queuesOf(waiter).delete(queue.name);
    }
    waiter.from.done(result, attemptMs);
  }

  /** Asks the leader about each waiter that has slept for a second. */
  readonly #confirm = (): void => {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    const due: Waiter[] = [];
    let keys = 0;
    for (const waiter of this.#waiters.values()) {
      if (waiter.isAttempting || this.#confirming.has(waiter) || nowMs < waiter.confirmedAtMs + CONFIRM_MS)
        continue;
      due.push(waiter);
      keys += waiter.queues.length;
      if (keys >= CONFIRMED_KEYS) break;
    }
    this.#watchRemotely(due.filter(({ isInLine }) => !isInLine));
    this.#tickets.followLeaders(this.#linedQueues.values());
    for (const waiter of due) if (waiter.isInLine) this.#tickets.join(waiter);
    const shared: SharedReads = new Map();
    for (const waiter of due) this.#confirmOne(waiter, nowMs, shared);
    this.#confirmTimer = this.#waiters.size === 0 ? null : clock.after(CONFIRM_STEP_MS, this.#confirm);
  };

  #confirmOne(waiter: Waiter, nowMs: number, shared: SharedReads): void {
    const oneForEachShard = new Map(waiter.queues.map((queue) => [this.#locator.shardOf(queue.key), queue]));
    let [left, failure] = [oneForEachShard.size, null as Result | null];
    this.#confirming.add(waiter);
    // It moves to the end, so that all get their turn if there are many.
    this.#waiters.delete(waiter.from.client);
    this.#waiters.set(waiter.from.client, waiter);
    const onResult = (result: Result): void => {
      const [flag] = itemsOf(result);
      if (result.type === 'error') failure = result;
      if (flag?.type === 'flag' && flag.value) this.#onReady(waiter);
      if (--left > 0) return;
      this.#confirming.delete(waiter);
      if (failure === null) waiter.confirmedAtMs = nowMs;
      else if (nowMs > waiter.confirmedAtMs + UNCONFIRMED_MS_MAX && this.#isSleeping(waiter))
        this.#finish(waiter, failure);
    };
    // A leader calls those in line itself. They need to know only that it can be reached.
    for (const [shard, queue] of oneForEachShard) {
      const readers = (waiter.isInLine && shared.get(shard)) || [];
      if (readers.push(onResult) > 1) continue;
      if (waiter.isInLine) shared.set(shard, readers);
      this.#locator.route(readinessOf(queue, [waiter]), (result) => {
        for (const reader of readers) reader(result);
      });
    }
  }

  #onReady(waiter: Waiter): void {
    if (!waiter.isInLine) for (const queue of waiter.queues) this.#checks.plan(queue, 'leader');
  }

  #watchRemotely(waiters: readonly Waiter[]): void {
    const byLeader = new Map<NodeId, string[]>();
    for (const { queues } of waiters) {
      for (const { key, name } of queues) {
        const { leader } = this.#locator.homeOf(key);
        if (leader !== null && leader !== this.#options.shards.options.id) addTo(byLeader, leader, name);
      }
    }
    for (const [leader, names] of byLeader) this.#options.watches.watchAt(leader, [...new Set(names)]);
  }

  #isSleeping(waiter: Waiter): boolean {
    return !waiter.isAttempting && this.#waiters.get(waiter.from.client) === waiter;
  }
}

/** Long waits end together at the next step, which wakes the node less often. Redis' end up to 100 ms late. */
function roundedWaitMs(waitMs: number, nowMs: number): number {
  return waitMs < ROUNDED_WAIT_MS_MIN
    ? waitMs
    : TIMEOUT_STEP_MS * Math.ceil((nowMs + waitMs) / TIMEOUT_STEP_MS) - nowMs;
}
