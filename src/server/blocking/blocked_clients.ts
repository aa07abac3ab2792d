/**
 * Blocking commands, such as BLPOP and XREAD BLOCK. The cluster knows nothing of a waiting client: its node repeats the ordinary,
 * non-blocking request until that finds something. So a wait survives elections, splits and moves.
 *
 * When an applied entry writes a key (`key_watches.ts`), the key's waiters are tried on a draft, oldest first (`kv/readiness.ts`).
 * Only those that would get something make a new attempt. A newcomer queues behind the sleepers of its keys, and does not overtake
 * them. Once a second the leader is asked the same, which covers a replica that lags, is cut off or was replaced by a snapshot.
 */

import { addTo } from '../../base/add_to.ts';
import { toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { storeKey } from '../../kv/key_space.ts';
import { isWrite, keysOf, operationOf } from '../../kv/operation.ts';
import { isEmptyAnswer } from '../../kv/readiness.ts';
import { bytesOfFields, type Point, type Read, type RequestOf } from '../../kv/request.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import { itemsOf } from '../../kv/shard/division.ts';
import type { NodeId } from '../../raft/message.ts';
import type { ClientState } from '../front/client_state.ts';
import type { HostedGroup } from '../hosted_group.ts';
import { FIRST_GROUP } from '../node_options.ts';
import { type Done, type Requester, STOPPING } from '../routing/router_job.ts';
import { reportsRevision } from '../session/pending_run.ts';
import type { Shard } from '../shards/shard.ts';
import { ShardPipeline } from '../shards/shard_pipeline.ts';
import type { Shards } from '../shards/shards.ts';
import { type KeyWatches, watchName } from './key_watches.ts';
import type { BlockedClient, KeyQueue, Waiter } from './waiter.ts';

export const BLOCKED_KEYS_MAX = 1024;
const CONFIRM_MS = 1000;
/** A client whose node has not reached a leader for this long gets the error, so that it can try another node. */
const UNCONFIRMED_MS_MAX = 10_000;
/** One check tries at most this many waiters, and about this many bytes of their requests. */
const CHECKED_WAITERS = size('checked-waiters', 128, 2);
const CHECKED_BYTES = 256 * 1024;
/** A turn begins no further check after this long. */
const TURN_MS = 8;
/** Waiters with about this many keys are confirmed in each `CONFIRM_STEP_MS`. */
const CONFIRMED_KEYS = 1024;
const CONFIRM_STEP_MS = 100;
const TIMED_OUT: Result = { type: 'nothing' };
const NO_REVISION = errorResult('invalid', 'a command that waits cannot answer a revision: leave out REV');
const TOO_MANY_KEYS = errorResult(
  'invalid',
  `a command waits for at most ${BLOCKED_KEYS_MAX} keys (max blocked keys)`,
);

/** A key's waiters from position `next` on are still to be tried. */
interface Check {
  readonly queue: KeyQueue;
  /** Null until the check begins. */
  waiters: readonly Waiter[] | null;
  next: number;
  /** The key was written meanwhile. Beginning again at once could starve the last waiters. */
  repeats: boolean;
}

export interface BlockedClientsOptions {
  readonly clock: Clock;
  readonly shards: Shards;
  readonly watches: KeyWatches;
  readonly onFailure: (error: Error) => void;
}

export class BlockedClients {
  readonly #options: BlockedClientsOptions;
  readonly #waiters = new Map<ClientState, Waiter>();
  readonly #queues = new Map<string, KeyQueue>();
  readonly #checks = new Map<KeyQueue, Check>();
  #isTurnPlanned = false;
  #turns = 0;
  #confirmTimer: Timer | null = null;
  readonly #confirming = new Set<Waiter>();

  constructor(options: BlockedClientsOptions) {
    this.#options = options;
    options.watches.local = this.#queues;
    options.watches.onWritten = (name, where) => {
      const queue = this.#queues.get(name);
      if (queue !== undefined) this.#planCheck(queue, where);
    };
  }

  get count(): number {
    return this.#waiters.size;
  }

  start(request: Point, waitMs: number, from: BlockedClient): void {
    const { clock } = this.#options;
    const keys = keysOf(request);
    const isWrapped = !isWrite(request) && reportsRevision((request as Read).terms);
    if (keys.length > BLOCKED_KEYS_MAX || isWrapped) {
      from.done(isWrapped ? NO_REVISION : TOO_MANY_KEYS, clock.monotonicMs());
      return;
    }
    const waiter: Waiter = {
      from,
      request,
      queues: [],
      isAttempting: false,
      wasEmpty: false,
      ending: null,
      isGone: false,
      timer: Number.isFinite(waitMs) ? clock.after(waitMs, () => this.#onTimeout(waiter)) : null,
      confirmedAtMs: clock.monotonicMs(),
      checkedIn: '',
    };
    this.#waiters.set(from.client, waiter);
    for (const { bucket, key } of keys) this.#enqueue(waiter, bucket, key);
    // The watch goes first, so that the leader reports every write after the attempt.
    this.#watchRemotely([waiter]);
    this.#confirmTimer ??= clock.after(CONFIRM_STEP_MS, this.#confirm);
    if (!isWrite(request) || waiter.queues.every(({ sleepers }) => sleepers === 1)) this.#attempt(waiter);
    else for (const queue of waiter.queues) this.#planCheck(queue);
  }

  /** Ends the client's wait, if it has one. It makes no further attempt. */
  release(client: ClientState, answer: Result): void {
    const waiter = this.#waiters.get(client);
    if (waiter === undefined) return;
    waiter.ending ??= answer;
    waiter.isGone = true;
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

  stop(): void {
    this.#confirmTimer?.cancel();
    this.#options.watches.stop();
    for (const client of [...this.#waiters.keys()]) this.release(client, STOPPING);
  }

  #enqueue(waiter: Waiter, bucket: string, key: Uint8Array): void {
    const name = watchName(waiter.from.client.group.group, storeKey(bucket, key));
    let queue = this.#queues.get(name);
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
      };
      this.#queues.set(name, queue);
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
    else this.#attempt(waiter);
  }

  #attempt(waiter: Waiter): void {
    const { from, request } = waiter;
    const refusal = from.refusal();
    if (refusal !== null) {
      this.#finish(waiter, refusal);
      return;
    }
    this.#setAttempting(waiter, 1);
    const startedAtMs = this.#options.clock.monotonicMs();
    const requester: Requester = {
      waitingSinceMs: startedAtMs,
      get hasGivenUp() {
        return waiter.isGone;
      },
    };
    const onResults: Done = ([result]) => this.#onAttempted(waiter, result, startedAtMs);
    const anchor = operationOf(request).anchor(request);
    if (anchor === null) from.client.route([request], onResults, requester);
    else {
      const onAnchor: Done = ([result]) => {
        if (result.type !== 'error') waiter.request = anchor.bind(result);
        this.#later(() =>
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
    if (!isEmptyAnswer(result)) this.#finish(waiter, result, startedAtMs);
    else if (waiter.ending !== null) this.#finish(waiter, waiter.ending);
    else {
      if (waiter.wasEmpty) sometimes('a woken client finds nothing');
      waiter.wasEmpty = true;
      waiter.confirmedAtMs = startedAtMs;
    }
    // A waiter that leaves may have been counted on to take an element that is still there.
    // A follower may not have applied the attempt yet, and would offer that element again.
    for (const queue of waiter.queues)
      if (queue.isStale || !queue.waiters.has(waiter)) this.#planCheck(queue, 'leader');
  }

  #setAttempting(waiter: Waiter, change: 1 | -1): void {
    waiter.isAttempting = change === 1;
    for (const queue of waiter.queues) queue.sleepers -= change;
  }

  #finish(waiter: Waiter, result: Result, attemptMs = this.#options.clock.monotonicMs()): void {
    waiter.timer?.cancel();
    this.#waiters.delete(waiter.from.client);
    for (const queue of waiter.queues) {
      queue.waiters.delete(waiter);
      queue.sleepers--;
      if (queue.waiters.size === 0) this.#queues.delete(queue.name);
    }
    waiter.from.done(result, attemptMs);
  }

  #planCheck(queue: KeyQueue, where: 'nearest' | 'leader' = 'nearest'): void {
    queue.asksLeader ||= where === 'leader';
    if (queue.sleepers === 0 && !queue.isChecking) {
      queue.isStale = true;
      return;
    }
    const check = this.#checks.get(queue) ?? { queue, waiters: null, next: 0, repeats: false };
    check.repeats = check.next > 0;
    this.#plan(check);
  }

  #plan(check: Check): void {
    this.#checks.set(check.queue, check);
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#later(this.#runChecks);
  }

  readonly #runChecks = (): void => {
    this.#isTurnPlanned = false;
    this.#turns++;
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + TURN_MS;
    for (const check of [...this.#checks.values()]) {
      if (clock.monotonicMs() > endMs) {
        this.#plan(check);
        break;
      }
      this.#checks.delete(check.queue);
      this.#check(check);
    }
  };

  /** Tries the next waiters of a key. */
  #check(check: Check): void {
    const { queue } = check;
    queue.isStale =
      (check.next > 0 && queue.isStale) || queue.isChecking || queue.sleepers < queue.waiters.size;
    if (queue.isChecking || queue.sleepers === 0) return;
    check.waiters ??= [...queue.waiters];
    const { client } = check.waiters[0].from;
    const replica = this.#replicaOf(client.group, queue.key);
    const hosted = queue.asksLeader && replica?.replica.isLeader !== true ? null : replica;
    queue.asksLeader = false;
    const mark = `${this.#turns} ${hosted?.group}`;
    const tried = nextWaiters(check);
    if (hosted !== null && tried.every((waiter) => waiter.checkedIn === mark)) {
      this.#goOn(check);
      return;
    }
    const request = readinessOf(queue, tried);
    const result = hosted?.stateMachine.readAt(request, 0) ?? null;
    if (result !== null) this.#onChecked(check, tried, result, mark);
    else {
      sometimes('another node checks for a blocked client');
      queue.isChecking = true;
      this.#route(client.group, request, (answer) => {
        queue.isChecking = false;
        // If attempts are in flight, their ends plan the next check.
        check.repeats ||= queue.isStale && queue.sleepers === queue.waiters.size;
        this.#onChecked(check, tried, answer, '');
      });
    }
  }

  #onChecked(check: Check, tried: readonly Waiter[], result: Result, mark: string): void {
    const flags = itemsOf(result);
    for (const [at, flag] of flags.entries()) {
      const waiter = tried[at];
      if (flag.type === 'flag' && !flag.value) waiter.checkedIn = mark;
      else if (!waiter.isAttempting && check.queue.waiters.has(waiter)) this.#attempt(waiter);
    }
    if (flags.length < tried.length) check.waiters = [];
    this.#goOn(check);
  }

  #goOn(check: Check): void {
    if (check.next < (check.waiters?.length ?? 0)) {
      check.repeats ||= this.#checks.has(check.queue);
      this.#plan(check);
    } else if (check.repeats) this.#planCheck(check.queue);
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
    this.#watchRemotely(due);
    for (const waiter of due) this.#confirmOne(waiter, nowMs);
    this.#confirmTimer = this.#waiters.size === 0 ? null : clock.after(CONFIRM_STEP_MS, this.#confirm);
  };

  #confirmOne(waiter: Waiter, nowMs: number): void {
    const { group } = waiter.from.client;
    const oneForEachShard = new Map(waiter.queues.map((queue) => [this.#shardOf(group, queue.key), queue]));
    let [left, failure] = [oneForEachShard.size, null as Result | null];
    this.#confirming.add(waiter);
    // It moves to the end, so that all get their turn if there are many.
    this.#waiters.delete(waiter.from.client);
    this.#waiters.set(waiter.from.client, waiter);
    for (const queue of oneForEachShard.values()) {
      this.#route(group, readinessOf(queue, [waiter]), (result) => {
        const [flag] = itemsOf(result);
        if (result.type === 'error') failure = result;
        if (flag?.type === 'flag' && flag.value)
          for (const one of waiter.queues) this.#planCheck(one, 'leader');
        if (--left > 0) return;
        this.#confirming.delete(waiter);
        if (failure === null) waiter.confirmedAtMs = nowMs;
        else if (nowMs > waiter.confirmedAtMs + UNCONFIRMED_MS_MAX && this.#isSleeping(waiter))
          this.#finish(waiter, failure);
      });
    }
  }

  #isSleeping(waiter: Waiter): boolean {
    return !waiter.isAttempting && this.#waiters.get(waiter.from.client) === waiter;
  }

  #watchRemotely(waiters: readonly Waiter[]): void {
    const byLeader = new Map<NodeId, string[]>();
    for (const { from, queues } of waiters) {
      for (const { key, name } of queues) {
        const { leader, isLeader } = this.#shardOf(from.client.group, key) ?? from.client.group.replica;
        if (!isLeader && leader !== null) addTo(byLeader, leader, name);
      }
    }
    for (const [leader, names] of byLeader) this.#options.watches.watchAt(leader, [...new Set(names)]);
  }

  #shardOf(group: HostedGroup, key: Uint8Array): Shard | null {
    const { map } = this.#options.shards;
    return group.group === FIRST_GROUP && map.isSplit ? map.ofKey(key) : null;
  }

  /** This node's replica of the key, if it has one that can be read. */
  #replicaOf(group: HostedGroup, key: Uint8Array): HostedGroup | null {
    const shard = this.#shardOf(group, key);
    if (shard !== null) return shard.servesReads ? shard.hosted : null;
    return group.replica.servesReads ? group : null;
  }

  /** Calls `done` in a later turn, so that it may route again. */
  #route(group: HostedGroup, request: Point, done: (result: Result) => void): void {
    const { clock, shards } = this.#options;
    const requester = { waitingSinceMs: clock.monotonicMs(), hasGivenUp: false };
    const onResults: Done = ([result]) => this.#later(() => done(result));
    if (group.group === FIRST_GROUP) new ShardPipeline(shards).route([request], onResults, requester);
    else group.router.route([request], onResults, 'nearest', requester);
  }

  #later(task: () => void): void {
    this.#options.clock.later(() => {
      try {
        task();
      } catch (error) {
        this.#options.onFailure(toError(error));
      }
    });
  }
}

/** Advances the check over as many waiters as one request may try. */
function nextWaiters(check: Check): Waiter[] {
  const { queue, waiters } = check;
  const next: Waiter[] = [];
  for (let bytes = 0; check.next < (waiters?.length ?? 0); ) {
    if (next.length === CHECKED_WAITERS.value || bytes > CHECKED_BYTES) break;
    const waiter = waiters?.[check.next++];
    if (waiter === undefined || !queue.waiters.has(waiter)) continue;
    next.push(waiter);
    bytes += bytesOfFields(waiter.request);
  }
  return next;
}

function readinessOf({ bucket, key }: KeyQueue, waiters: readonly Waiter[]): RequestOf<'readiness'> {
  return { type: 'readiness', bucket, key, points: waiters.map(({ request }) => request) };
}
