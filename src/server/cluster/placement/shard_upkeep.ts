/**
 * The background work that a node does for its shards, once per pulse: it resolves abandoned transactions, forgets ended
 * sessions, keeps all memtables within one budget, and wakes sleeping replicas that have work.
 */

import { CorruptionError, DiskError } from '../../../base/errors.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { keyAfter, keysIn } from '../../../kv/records/collections.ts';
import { sessionOfKey, sessionRange } from '../../../kv/records/key_space.ts';
import type { ShardState } from '../../../kv/records/shard_state.ts';
import { finishOfAnswer } from '../../../kv/shard/intents.ts';
import { DEFAULTS } from '../../../lsm/store_options.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { AGREEING_MS_MAX } from '../../../replica/member_clocks.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { Shard } from '../shards/shard.ts';
import { call, type Task } from '../shards/shard_calls.ts';
import type { ShardContext } from '../shards/shard_context.ts';
import { coordinatorOf, processOf, repeatDecision } from '../transactions/two_phase_commit.ts';

/** Each pulse checks at most this many sessions, of one shard. */
const SESSIONS_MAX = size('shard-checked-sessions', 256, 2);
/** A sleeping replica gets a turn once in this many reviews, for work that nothing announces. */
const SLEEP_REVIEWS = 200;
/** Its tables are checked for reported damage once in this many reviews. */
const DAMAGE_REVIEWS = 10;
/** The home repeats a decision after this many election timeouts, in case the coordinator has died. */
const DECISION_TIMEOUTS = 2;
/** A follower asks about a transaction this many election timeouts after its leader, which may not reach the home's leader. */
const FOLLOWER_TIMEOUTS = 10;
/** After the last staged piece a shard builds the whole value, which takes seconds. */
const STAGED_PATIENCE_FACTOR = 8;
/** A shard that is about to split flushes above this share of a memtable, so that the split's own flush is short. */
const BEFORE_SPLIT_SHARE = 1 / 32;
/** The memtables' budget is checked whenever they have grown by this share of one memtable. */
const BUDGET_CHECK_SHARE = 1 / 256;

export class ShardUpkeep {
  readonly #shards: ShardContext;
  /** When each open transaction of this node's replicas is next looked into. Infinite while that is in progress. */
  #dueAtMs = new Map<string, number>();
  /** The replicas with a flush or a tick of this class in progress. */
  readonly #busy = new WeakSet<HostedGroup>();
  readonly #sessionCursors = new WeakMap<Shard, Uint8Array>();
  /** How far this node's wall clock was ahead of each shard's time when it last woke the leader for that. */
  readonly #reportedAheadMs = new WeakMap<HostedGroup, number>();
  #pulses = 0;
  #uncheckedBytes = 0;

  constructor(shards: ShardContext) {
    this.#shards = shards;
  }

  review(due: readonly Shard[], nowMs: number): void {
    const { all } = this.#shards.map;
    const dueAtMs = this.#dueAtMs;
    this.#dueAtMs = new Map();
    for (const shard of due) {
      const { hosted, state } = shard;
      if (hosted === null) continue;
      shard.reviewWaiting();
      if (hosted.replica.isAsleep && needsTurn(hosted, ++shard.reviews)) hosted.replica.review();
      this.#unpinLog(hosted);
      this.#reportClock(hosted);
      if (state !== null && (shard.isLeader || shard.servesReads))
        this.#resolve(shard, state, dueAtMs, nowMs);
    }
    if (all.length > 0) this.#unpinLog(this.#shards.first);
    const inTurn = all[this.#pulses++ % all.length];
    if (inTurn?.isLeader === true && inTurn.state !== null && inTurn.hosted !== null)
      this.#forgetSessions(inTurn, inTurn.hosted);
    this.#flushBeforeSplits();
  }

  /** Flushes the fullest memtable while all together hold more than one group's would. */
  onWritten(bytes: number): void {
    const { memtableBytes = DEFAULTS.memtableBytes, immutableMemtablesMax = DEFAULTS.immutableMemtablesMax } =
      this.#shards.options.store ?? DEFAULTS;
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes < memtableBytes * BUDGET_CHECK_SHARE) return;
    this.#uncheckedBytes = 0;
    let [total, fullest] = [0, null as HostedGroup | null];
    for (const { hosted } of this.#shards.map.all) {
      if (hosted === null) continue;
      total += hosted.store.unflushedBytes;
      if (!this.#busy.has(hosted) && hosted.store.unflushedBytes > (fullest?.store.unflushedBytes ?? 0))
        fullest = hosted;
    }
    if (fullest !== null && total > memtableBytes * immutableMemtablesMax) this.#flush(fullest);
  }

  #flushBeforeSplits(): void {
    const { map, first, settings, options } = this.#shards;
    const bytesMax = BEFORE_SPLIT_SHARE * (options.store?.memtableBytes ?? DEFAULTS.memtableBytes);
    for (const slot of settings.current.splits) {
      const hosted = map.isSplit ? map.ofSlot(slot).hosted : first;
      if (hosted !== null && hosted.store.unflushedBytes > bytesMax) this.#flush(hosted);
    }
  }

  #flush(hosted: HostedGroup): void {
    if (this.#busy.has(hosted) || hosted.replica.isInstalling) return;
    this.#busy.add(hosted);
    hosted.store.flush(() => this.#busy.delete(hosted));
  }

  /** A sleeping leader hears no clocks, and would miss that a majority's were set. So a follower whose clock moves wakes it. */
  #reportClock(hosted: HostedGroup): void {
    const { replica, router } = hosted;
    if (!replica.isAsleep || replica.isLeader) return;
    const aheadMs = replica.clockAheadMs;
    if (Math.abs(aheadMs - (this.#reportedAheadMs.get(hosted) ?? 0)) <= AGREEING_MS_MAX) return;
    this.#reportedAheadMs.set(hosted, aheadMs);
    router.route([{ type: 'tick' }], () => {});
  }

  /** An idle group's last entry keeps this node's log from shrinking. Its leader's own log may be short, so ask for a tick. */
  #unpinLog(hosted: HostedGroup): void {
    const { replica, router } = hosted;
    if (!replica.maintenance.retention.isOverLimit) return;
    if (replica.isAsleep) replica.review();
    if (this.#busy.has(hosted) || replica.isLeader || !replica.maintenance.retention.pinsLog) return;
    this.#busy.add(hosted);
    router.route([{ type: 'tick' }], () => this.#busy.delete(hosted));
  }

  #resolve(
    shard: Shard,
    { intents, decisions }: ShardState,
    known: ReadonlyMap<string, number>,
    nowMs: number,
  ): void {
    const { map, calls, options, peers, gossip } = this.#shards;
    const { electionTimeoutMs } = options.timing ?? DEFAULT_TIMING;
    const whenDue = (txn: string, afterMs: number, task: () => Task<void>): void => {
      const name = `${shard.first} ${txn}`;
      // The wait may have become shorter since the last review.
      const planned = known.get(name) ?? Number.MAX_VALUE;
      const dueAtMs = planned === Number.POSITIVE_INFINITY ? planned : Math.min(planned, nowMs + afterMs);
      this.#dueAtMs.set(name, nowMs < dueAtMs ? dueAtMs : Number.POSITIVE_INFINITY);
      if (nowMs >= dueAtMs)
        calls.start(task(), () => this.#dueAtMs.set(name, shard.isLeader ? 0 : Number.MAX_VALUE));
    };
    for (const [txn, intent] of intents) {
      const { home, epoch, stagedSteps } = intent;
      const patienceMs = intent.patienceMs * (stagedSteps === undefined ? 1 : STAGED_PATIENCE_FACTOR);
      const coordinator = coordinatorOf(txn);
      // A contended transaction asks for seconds of patience, which only a live coordinator can use. One that this node
      // cannot reach may still work over its own connection.
      const isLost =
        coordinator !== options.id &&
        (peers.isUp(coordinator)
          ? peers.watch.silentMs(coordinator) >= electionTimeoutMs
          : !peers.watch.isSending(coordinator, electionTimeoutMs));
      const followerMs = patienceMs + FOLLOWER_TIMEOUTS * electionTimeoutMs;
      const leaderMs = isLost ? 0 : patienceMs;
      const waitMs = gossip.hasEnded(coordinator, processOf(txn))
        ? 0
        : shard.isLeader
          ? leaderMs
          : followerMs;
      // The wait begins again with each staging step.
      whenDue(stagedSteps === undefined ? txn : `${txn} ${stagedSteps}`, waitMs, () =>
        inquire(shard, map.learn(home), txn, epoch),
      );
    }
    const decisionMs = DECISION_TIMEOUTS * electionTimeoutMs;
    for (const [txn, decision] of shard.isLeader ? decisions : [])
      whenDue(txn, decisionMs, () => repeatDecision(txn, decision, map, shard));
  }

  #forgetSessions(shard: Shard, { store, replica }: HostedGroup): void {
    const { sessions, first } = this.#shards;
    if (replica.isInstalling || replica.maintenance.refusal !== null) return;
    let keys: Uint8Array[];
    try {
      keys = keysIn(
        store,
        { ...sessionRange, gte: this.#sessionCursors.get(shard) ?? sessionRange.gte },
        SESSIONS_MAX.value,
      );
    } catch (error) {
      if (error instanceof CorruptionError) store.noteDamage(error);
      else if (!(error instanceof DiskError)) throw error;
      return;
    }
    this.#sessionCursors.set(
      shard,
      keys.length < SESSIONS_MAX.value ? sessionRange.gte : keyAfter(keys[keys.length - 1]),
    );
    const ended = keys
      .flatMap((key) => sessionOfKey(key) ?? [])
      .filter((session) => sessions.hasEnded(session));
    if (ended.length === 0) return;
    sometimes('a shard forgets ended sessions');
    shard.router.route(
      [{ type: 'sessions-forget', sessions: ended, closedIndex: first.store.appliedIndex }],
      () => {},
    );
  }
}

function needsTurn({ replica, store }: HostedGroup, reviews: number): boolean {
  if (reviews % SLEEP_REVIEWS === 0 || replica.hasTimedWork) return true;
  return reviews % DAMAGE_REVIEWS === 0 && store.quarantined.length > 0;
}

/** Asks the home for its decision, which aborts an undecided transaction, and follows it. */
export function* inquire(shard: Shard, home: Shard, txn: string, epoch: number): Task<void> {
  sometimes('a shard asks about an abandoned transaction');
  const answer = yield* call(home, { type: 'txn-inquire', txn, epoch });
  const finish = finishOfAnswer(txn, answer, shard.first);
  if (finish !== null) yield* call(shard, finish);
}
