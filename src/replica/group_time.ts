/**
 * A node's view of the group's time. The leader derives it from its own clocks (`steady_time.ts`), writes it into each entry
 * and attaches it to Raft messages. Voters attach it to their votes, so a new leader continues from the group's time
 * whatever its own wall clock says.
 *
 * A tick is an entry that only carries the time. The leader proposes one when a read waits for it, or to delete expired
 * keys.
 */
import { maybe, rarely, sometimes } from '../base/rare.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';
import { ClockAlarm } from '../kv/expiry/clock_alarm.ts';
import { SteadyTime } from '../kv/expiry/steady_time.ts';
import type { Write } from '../kv/requests/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { Message, NodeId } from '../raft/message.ts';
import type { BackfillPace } from './backfill_pace.ts';
import { ExpiryPruner } from './expiry_pruner.ts';
import type { TimedMessage } from './message_codec.ts';
import type { Done } from './replica_options.ts';

export interface GroupTimeOptions {
  readonly id: NodeId;
  readonly clock: Pick<Clock, 'monotonicMs' | 'wallMs' | 'after'>;
  readonly logger: Logger;
  /** See `SteadyTimeOptions`. */
  readonly settlingMs?: number | undefined;
  readonly stateMachine: Pick<
    StateMachine,
    | 'nowMs'
    | 'hasBacklog'
    | 'hasRemains'
    | 'expiredKeys'
    | 'isTickDue'
    | 'isIndexing'
    | 'appliedIndex'
    | 'isWorthPruning'
    | 'shard'
  >;
  readonly leads: () => boolean;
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

export class GroupTime {
  readonly #options: GroupTimeOptions;
  readonly #steady: SteadyTime;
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

  /** The end of the shard's slots, and when this leader first saw it. */
  #slots = { end: 0, sinceMs: 0 };

  constructor(options: GroupTimeOptions) {
    this.#options = options;
    this.#steady = new SteadyTime(options);
    this.#alarm = new ClockAlarm(options.logger, { node: options.id });
    this.#pruner = new ExpiryPruner(options);
  }

  /** Milliseconds since 1970. Never goes back while this node leads. */
  nowMs(): number {
    const { stateMachine, leads } = this.#options;
    return leads() ? this.#steady.nowMs(stateMachine.nowMs) : this.#steady.peekMs(stateMachine.nowMs);
  }

  /** How far this node's wall clock is ahead of the group's time; negative if it is behind. */
  get clockAheadMs(): number {
    return this.#steady.wallAheadMs(this.#options.stateMachine.nowMs);
  }

  /** Attaches the group's time to the message types that carry it. */
  stamp(message: Message): TimedMessage {
    if (!CARRIES_TIME.has(message.type)) return message;
    // A new leader establishes the group's time when it first reads it.
    if (this.#options.leads()) this.nowMs();
    const time = this.#steady.report;
    // Put `time` first: V8 takes a slow path if the literal starts with a spread.
    return time === null ? message : { time, ...message };
  }

  /** Call before Raft sees the message, which may make this node the leader. */
  hear({ time }: TimedMessage): void {
    if (time === undefined || this.#options.leads()) return;
    sometimes('a node receives the time of its group');
    this.#steady.hear(time);
  }

  /** Advances the state machine's time. Concurrent callers share one tick. */
  tick(done: Done): void {
    if (this.#tickWaiters !== null) {
      this.#tickWaiters.push(done);
      return;
    }
    this.#tickWaiters = [done];
    this.#options.propose({ type: 'tick' }, (result) => {
      const waiters = this.#tickWaiters ?? [];
      this.#tickWaiters = null;
      this.#onTicked();
      for (const waiter of waiters) waiter(result);
    });
  }

  /** Call once per turn. The leader proposes ticks that delete expired keys in batches. */
  review(nowMs: number): void {
    this.#alarm.review(nowMs, () => this.clockAheadMs);
    const { stateMachine, leads, isInTheWay } = this.#options;
    if (this.#tickWaiters !== null || !leads()) return;
    this.#pruner.review(nowMs);
    if (isInTheWay()) {
      rarely('an idle group appends an entry to unpin the log');
      this.tick(() => {});
      return;
    }
    if (maybe('slow-sweep')) return;
    if (stateMachine.isIndexing && this.#indexingPause === null) {
      this.#tickForIndex();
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
    if (this.#isSweepUnfinished && this.#vainTicks === 0)
      for (let ticks = 1; ticks < TICKS_AT_ONCE; ticks++) this.#options.propose({ type: 'tick' }, () => {});
    this.tick(() => {});
  }

  stop(): void {
    this.#indexingPause?.cancel();
  }

  #onTicked(): void {
    const { expiredKeys, hasBacklog } = this.#options.stateMachine;
    this.#vainTicks = expiredKeys === this.#expiredKeys ? this.#vainTicks + 1 : 0;
    this.#expiredKeys = expiredKeys;
    this.#isSweepUnfinished = hasBacklog;
  }

  #tickForIndex(): void {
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
    });
  }
}
