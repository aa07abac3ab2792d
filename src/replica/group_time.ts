/**
 * A node's view of the group's time. The leader derives it from its monotonic clock and a majority's wall clocks
 * (`corrected_time.ts`, `member_clocks.ts`), writes it into each entry and attaches it to Raft messages. Voters attach it to
 * their votes, so a new leader continues from the group's time whatever its own wall clock says.
 *
 * A tick is an entry that only carries the time. The leader proposes one when a read waits for it, to delete expired
 * keys, to log a jump of the time at a start, or to set the offset and restore deadlines after the wall clocks were set.
 */

import { mayUse, PeerRevision } from '../base/peer_revision.ts';
import { maybe, rarely, sometimes } from '../base/rare.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';
import { hasIndexesOfStrings } from '../kinds/search/write/only_documents.ts';
import { ClockAlarm } from '../kv/expiry/clock_alarm.ts';
import { type AppliedTime, CorrectedTime } from '../kv/expiry/corrected_time.ts';
import { isRestoring } from '../kv/expiry/restore_deadlines.ts';
import { entryTimeOf } from '../kv/operations/write_codec.ts';
import { MergePace } from '../kv/records/merge_pace.ts';
import type { Write } from '../kv/requests/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { Term } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import type { Message, NodeId } from '../raft/message.ts';
import type { Raft } from '../raft/raft.ts';
import type { BackfillPace } from './backfill_pace.ts';
import { ExpiryPruner } from './expiry_pruner.ts';
import { AGREEING_MS_MAX, MemberClocks } from './member_clocks.ts';
import type { ClockReading, TimedMessage } from './message_codec.ts';
import type { Done } from './replica_options.ts';

export interface GroupTimeOptions {
  readonly id: NodeId;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs' | 'after'>;
  readonly logger: Logger;
  /** See `SteadyTimeOptions`. */
  readonly settlingMs?: number | undefined;
  readonly stateMachine: Pick<
    StateMachine,
    | 'hasBacklog'
    | 'hasRemains'
    | 'expiredKeys'
    | 'isTickDue'
    | 'isIndexing'
    | 'hasOldForms'
    | 'unmergedBytes'
    | 'appliedIndex'
    | 'isWorthPruning'
    | 'shard'
  > & { readonly state: AppliedTime };
  readonly raft: Pick<Raft, 'term' | 'configuration'>;
  readonly log: Pick<GroupLog, 'lastIndex' | 'termAt'>;
  readonly leads: () => boolean;
  /** Makes a sleeping shard send heartbeats again. */
  readonly wake: () => void;
  /** Whether this group blocks compaction of the shared log until it appends another entry. */
  readonly isInTheWay: () => boolean;
  readonly propose: (write: Write, done: Done) => void;
  readonly planTurn: () => void;
  readonly commonRevision: () => number;
  readonly backfillPace?: BackfillPace | undefined;
}

/** The messages that carry the time. Appends do, so that every node with an entry knows that entry's time. */
const CARRIES_TIME: ReadonlySet<Message['type']> = new Set([
  'append',
  'heartbeat',
  'read-index-reply',
  'vote-reply',
]);
/** The minimum pause between two tick entries, which the leader proposes in order to delete expired keys. */
const SWEEP_PAUSE_MS = 50;
/** After so many ticks in a row that have expired no key, the pause is longer. A job queue deletes its locks early, and leaves only their index entries. */
const VAIN_TICKS_MAX = 64;
const LONG_SWEEP_PAUSE_MS = 400;
/** A tick sweeps only some hundred keys. While more have expired, this many ticks share a sync and a round trip. */
const TICKS_AT_ONCE = 4;
/** After a split, the other half's keys are deleted only after this long, so that the new shard can elect its leader first. */
const SPLIT_PAUSE_MS = 300;
/** A sleeping leader whose clock stays off wakes this often, to see whether the others' have changed. */
const CLOCK_CHECK_PAUSE_MS = 30_000;

export class GroupTime {
  readonly #options: GroupTimeOptions;
  readonly #steady: CorrectedTime;
  readonly #clocks: MemberClocks;
  readonly #alarm: ClockAlarm;
  readonly #pruner: ExpiryPruner;
  /** The earliest monotonic time at which the leader may propose the next entry that deletes expired keys. */
  #nextSweepMs = Number.NEGATIVE_INFINITY;
  /** Callbacks that wait until the proposed tick (an entry that only advances time) is applied. Null if none is pending. */
  #tickWaiters: Done[] | null = null;

  /** The state machine's count after the last tick, and how many ticks have left it so. */
  #expiredKeys = 0;
  #vainTicks = 0;
  /** The last tick could not sweep all that was due. */
  #isSweepUnfinished = false;
  #indexingPause: Timer | null = null;
  readonly #mergePace = new MergePace();

  /** This follower's clock at the last heartbeat. Null if that had no time. */
  #reading: ClockReading | null = null;
  /** When this node first asked for votes in that term. */
  #campaign = { term: 0, atMs: 0 };
  /** The last term in which this node has led, and applied all entries of earlier leaders. */
  #caughtUpIn: Term = 0;
  #isCorrecting = false;
  /** The earliest monotonic time for the next tick that migrates. Infinite while one is pending. */
  #nextMigrationMs = 0;
  /** The earliest monotonic time for the next tick that restores deadlines. Infinite while one is pending. */
  #nextRestoreMs = Number.NEGATIVE_INFINITY;
  /** When this leader last woke for its members' clocks, and how far ahead its own was. */
  #check = { atMs: Number.NEGATIVE_INFINITY, aheadMs: 0 };

  /** The end of the shard's slots, and when this leader first saw it. */
  #slots = { end: 0, sinceMs: 0 };

  constructor(options: GroupTimeOptions) {
    this.#options = options;
    this.#clocks = new MemberClocks(options.id, options.clock);
    this.#steady = new CorrectedTime({
      clock: options.clock,
      settlingMs: options.settlingMs,
      applied: () => options.stateMachine.state,
      agreedMs: (shownMs) => this.#agreedMs(shownMs),
    });
    this.#alarm = new ClockAlarm(options.logger, { node: options.id });
    this.#pruner = new ExpiryPruner(options);
  }

  /** Milliseconds since 1970. Never goes back while this node leads. */
  nowMs(): number {
    return this.#options.leads() && !this.isAwaited ? this.#steady.nowMs() : this.#steady.peekMs();
  }

  /**
   * For a leader: nobody has told it the time, and it cannot take it from the clocks yet, since an entry that it has still to
   * apply may change the offset. It must append no write meanwhile.
   */
  get isAwaited(): boolean {
    return !this.#isCaughtUp() && this.#steady.report === null;
  }

  /** For a leader: `review` has work, even if the shard sleeps. */
  get needsReview(): boolean {
    const { stateMachine } = this.#options;
    const isTickDue = stateMachine.isTickDue(this.nowMs()) || isRestoring(stateMachine.state);
    return isTickDue || this.#steady.dueTick !== null || this.#isCheckDue();
  }

  /** How far this node's wall clock is ahead of the group's time; negative if it is behind. */
  get clockAheadMs(): number {
    return this.#steady.wallAheadMs;
  }

  /** Attaches the group's time, and this node's wall clock, to the message types that carry them. */
  stamp(message: Message): TimedMessage {
    if (message.type === 'heartbeat-reply' && this.#reading !== null) {
      // Every round of reads has one, and a spread allocates several times as much.
      const { type, term, round, sentAtMs } = message;
      return { type, term, round, sentAtMs, clock: this.#reading };
    }
    if (message.type === 'vote-reply') return { clock: this.#read(0), ...this.#withTime(message) };
    if (message.type === 'vote' && message.term !== this.#campaign.term)
      this.#campaign = { term: message.term, atMs: this.#options.clock.monotonicMs() };
    return this.#withTime(message);
  }

  #withTime(message: Message): TimedMessage {
    if (!CARRIES_TIME.has(message.type)) return message;
    // A new leader establishes the group's time when it first reads it.
    if (this.#options.leads()) this.nowMs();
    const time = this.#steady.report;
    // Put `time` first: V8 takes a slow path if the literal starts with a spread.
    return time === null ? message : { time, ...message };
  }

  /** Call before Raft sees the message, which may make this node the leader. */
  hear(from: NodeId, message: TimedMessage): void {
    const { time, clock } = message;
    if (clock !== undefined) this.#onReading(from, message, clock);
    if (message.type === 'heartbeat') {
      this.#clocks.forget();
      this.#reading = time === undefined ? null : this.#read(time.timeMs);
    }
    if (time === undefined || this.#options.leads()) return;
    sometimes('a node receives the time of its group');
    this.#steady.hear(time);
  }

  /** Advances the state machine's time. Concurrent callers share one tick. */
  tick(done: Done, write: Write = { type: 'tick' }): void {
    if (this.#tickWaiters !== null) {
      this.#tickWaiters.push(done);
      return;
    }
    this.#tickWaiters = [done];
    this.#options.propose(write, (result) => {
      const waiters = this.#tickWaiters ?? [];
      this.#tickWaiters = null;
      this.#onTicked();
      for (const waiter of waiters) waiter(result);
    });
  }

  /** Call once per turn. The leader proposes ticks that delete expired keys in batches. */
  review(nowMs: number): void {
    const { stateMachine, leads, isInTheWay } = this.#options;
    if (leads() && this.isAwaited) return;
    if (leads()) this.#followClocks(nowMs);
    if (leads()) this.#restoreDeadlines(nowMs);
    if (!this.#isCorrecting) this.#alarm.review(nowMs, () => this.clockAheadMs);
    if (this.#tickWaiters !== null || !leads()) return;
    this.#pruner.review(nowMs);
    this.#migrate(nowMs);
    if (isInTheWay()) {
      rarely('an idle group appends an entry to unpin the log');
      this.tick(() => {});
      return;
    }
    if (maybe('slow-sweep')) return;
    if (stateMachine.isIndexing && this.#indexingPause === null) {
      this.#tickForIndex({ type: 'tick' });
      return;
    }
    if (this.#mergePace.isDue(nowMs, stateMachine.unmergedBytes) && this.#indexingPause === null) {
      this.#tickForIndex({ type: 'tick', merges: true });
      return;
    }
    const { shard } = stateMachine;
    if (shard !== null && shard.sweepFrom !== null) {
      if (shard.end !== this.#slots.end) this.#slots = { end: shard.end, sinceMs: nowMs };
      if (nowMs < this.#slots.sinceMs + SPLIT_PAUSE_MS) return;
    }
    // Under busy writes, which move the time, there is nearly always a backlog.
    const isSlowed =
      this.#vainTicks >= VAIN_TICKS_MAX && !stateMachine.hasRemains && !this.#isSweepUnfinished;
    if (isSlowed || !stateMachine.hasBacklog) {
      if (nowMs < this.#nextSweepMs || !stateMachine.isTickDue(this.nowMs())) return;
      this.#nextSweepMs = nowMs + (isSlowed ? LONG_SWEEP_PAUSE_MS : SWEEP_PAUSE_MS);
    }
    // A tick that also updates indexes takes far longer than a sync, and writes would wait for all of them.
    if (this.#isSweepUnfinished && this.#vainTicks === 0 && !stateMachine.unmergedBytes)
      for (let ticks = 1; ticks < TICKS_AT_ONCE; ticks++) this.#options.propose({ type: 'tick' }, () => {});
    this.tick(() => {});
  }

  stop(): void {
    this.#indexingPause?.cancel();
  }

  #isCaughtUp(): boolean {
    const { raft, log, stateMachine } = this.#options;
    if (this.#caughtUpIn === raft.term) return true;
    const next = stateMachine.appliedIndex + 1;
    if (next <= log.lastIndex && log.termAt(next) !== raft.term) return false;
    this.#caughtUpIn = raft.term;
    return true;
  }

  #read(heardMs: number): ClockReading {
    return { wallMs: entryTimeOf(this.#options.clock.wallMs()), heardMs };
  }

  #onReading(from: NodeId, message: Message, { wallMs, heardMs }: ClockReading): void {
    const { clock, leads } = this.#options;
    if (message.type === 'heartbeat-reply' && leads())
      this.#clocks.onReading(from, wallMs, Math.max(0, this.#steady.peekMs() - heardMs));
    else if (message.type === 'vote-reply' && message.granted && message.term === this.#campaign.term)
      this.#clocks.onReading(from, wallMs, clock.monotonicMs() - this.#campaign.atMs);
  }

  #agreedMs(shownMs: number): number | null {
    const { raft, clock } = this.#options;
    if (!this.#isCaughtUp()) return null;
    const agreedMs = this.#clocks.agreedMs(raft.configuration, shownMs);
    return agreedMs ?? (this.#steady.report === null ? clock.wallMs() : null);
  }

  /** A sleeping shard hears no clocks, so its leader's own must tell that they may have been set. */
  #isCheckDue(): boolean {
    const [aheadMs, last] = [this.clockAheadMs, this.#check];
    if (Math.abs(aheadMs - last.aheadMs) > AGREEING_MS_MAX / 2) return true;
    const isOff = Math.abs(aheadMs) > AGREEING_MS_MAX / 2;
    return isOff && this.#options.clock.monotonicMs() >= last.atMs + CLOCK_CHECK_PAUSE_MS;
  }

  #followClocks(nowMs: number): void {
    const { stateMachine, wake } = this.#options;
    this.nowMs();
    if (stateMachine.shard !== null && this.#isCheckDue()) {
      this.#check = { atMs: nowMs, aheadMs: this.clockAheadMs };
      wake();
    }
    this.#correct();
  }

  #correct(): void {
    const { stateMachine, propose, logger, id } = this.#options;
    const tick = this.#steady.dueTick;
    if (tick === null || this.#isCorrecting) return;
    const beforeMs = stateMachine.state.wallOffsetMs;
    this.#isCorrecting = true;
    propose(tick, (result) => {
      this.#isCorrecting = false;
      if (result.type === 'error' || tick.wallOffsetMs === undefined) return;
      rarely('a group follows clocks that were set');
      logger.log('warn', 'clock-followed', { node: id, by_ms: beforeMs - tick.wallOffsetMs });
    });
  }

  #restoreDeadlines(nowMs: number): void {
    const { stateMachine, propose, planTurn } = this.#options;
    if (!isRestoring(stateMachine.state) || nowMs < this.#nextRestoreMs) return;
    const before = stateMachine.state.catalogue.jumps;
    this.#nextRestoreMs = Number.POSITIVE_INFINITY;
    propose({ type: 'tick', restores: true }, () => {
      // The walk stays at a key that a transaction has locked.
      const isStuck = stateMachine.state.catalogue.jumps === before;
      this.#nextRestoreMs = nowMs + (isStuck ? SWEEP_PAUSE_MS : 0);
      if (!isStuck) planTurn();
    });
  }

  #migrate(nowMs: number): void {
    const { stateMachine, propose } = this.#options;
    const endsStrings =
      hasIndexesOfStrings(stateMachine.state.catalogue) && mayUse(this.#options, PeerRevision.OnlyDocuments);
    if (!(stateMachine.hasOldForms || endsStrings) || nowMs < this.#nextMigrationMs) return;
    this.#nextMigrationMs = Number.POSITIVE_INFINITY;
    propose(
      {
        type: 'tick',
        ...(stateMachine.hasOldForms && { migrates: true }),
        ...(endsStrings && { indexedJson: 'documents' }),
      },
      () => {
        this.#nextMigrationMs = nowMs + SWEEP_PAUSE_MS;
      },
    );
  }

  #onTicked(): void {
    const { expiredKeys, hasBacklog } = this.#options.stateMachine;
    this.#vainTicks = expiredKeys === this.#expiredKeys ? this.#vainTicks + 1 : 0;
    this.#expiredKeys = expiredKeys;
    this.#isSweepUnfinished = hasBacklog;
  }

  #tickForIndex(write: Write): void {
    const { clock, planTurn, backfillPace } = this.#options;
    const resume = (): void => {
      this.#indexingPause = null;
      planTurn();
    };
    const proposedAtMs = clock.monotonicMs();
    this.tick(() => {
      const pauseMs = backfillPace?.pauseMs(proposedAtMs, clock.monotonicMs()) ?? 0;
      this.#indexingPause?.cancel();
      this.#indexingPause = pauseMs > 0 ? clock.after(pauseMs, resume) : null;
    }, write);
  }
}
