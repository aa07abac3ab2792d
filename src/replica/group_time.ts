/**
 * The time of a group, on one of its nodes. The leader decides it by its own clocks (`steady_time.ts`), writes it into each
 * entry and tells it to the others with messages of consensus. Voters tell it as well, with their votes: so who comes
 * to lead goes on from the time of the group, whatever its own wall clock shows.
 *
 * An entry that does nothing but carry the time, a tick, is proposed where somebody waits for one or there is something to
 * sweep or to prune.
 */
import { rarely, sometimes } from '../base/rare.ts';
import type { Clock } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';
import { ClockAlarm } from '../kv/clock_alarm.ts';
import type { Write } from '../kv/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import { SteadyTime } from '../kv/steady_time.ts';
import { ERASING_REVISION } from '../kv/write_codec.ts';
import type { Message, NodeId } from '../raft/message.ts';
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
    'nowMs' | 'hasBacklog' | 'isTickDue' | 'isIndexing' | 'appliedIndex' | 'isWorthPruning'
  >;
  readonly leads: () => boolean;
  /** The log could be shortened if this group had an entry at its end. */
  readonly isInTheWay: () => boolean;
  readonly propose: (write: Write, done: Done) => void;
  readonly planTurn: () => void;
  /** See `ReplicaOptions`. */
  readonly commonRevision?: (() => number) | undefined;
  /** See `VectorTuning`. */
  readonly backfillPauseMs?: number | undefined;
}

/** Entries come with the time as well: whoever can elect a leader that has them knows it. */
const TELLING: ReadonlySet<Message['type']> = new Set([
  'append',
  'heartbeat',
  'read-index-reply',
  'vote-reply',
]);
/** Between ticks that nobody waits for. */
const SWEEP_PAUSE_MS = 50;

export class GroupTime {
  readonly #options: GroupTimeOptions;
  readonly #steady: SteadyTime;
  readonly #alarm: ClockAlarm;
  readonly #pruner: ExpiryPruner;
  /** Not before this, on the monotonic clock, is a tick proposed for what has expired since the last. */
  #nextSweepMs = Number.NEGATIVE_INFINITY;
  /** Who waits for the tick under way; null: there is none. */
  #tickWaiters: Done[] | null = null;

  #isIndexingPaused = false;

  constructor(options: GroupTimeOptions) {
    this.#options = options;
    this.#steady = new SteadyTime(options);
    this.#alarm = new ClockAlarm(options.logger, { node: options.id });
    this.#pruner = new ExpiryPruner({ ...options, commonRevision: this.commonRevision });
  }

  /** Decides which kinds of entry may be proposed: see `ReplicaOptions`. */
  readonly commonRevision = (): number => this.#options.commonRevision?.() ?? ERASING_REVISION;

  /** Milliseconds since 1970. Never goes back while this node leads. */
  nowMs(): number {
    const { stateMachine, leads } = this.#options;
    return leads() ? this.#steady.nowMs(stateMachine.nowMs) : this.#steady.peekMs(stateMachine.nowMs);
  }

  /** By how much this node's wall clock is ahead of the group's time; negative: behind. */
  get clockAheadMs(): number {
    return this.#steady.wallAheadMs(this.#options.stateMachine.nowMs);
  }

  /** Adds the time to messages by which others are to learn it. */
  stamp(message: Message): TimedMessage {
    if (!TELLING.has(message.type)) return message;
    // A leader that has not been asked for the time yet decides it now.
    if (this.#options.leads()) this.nowMs();
    const time = this.#steady.told;
    // With the spread first, V8 copies the object on its slow path.
    return time === null ? message : { time, ...message };
  }

  /** Before consensus sees the message: it may make this node the leader. */
  hear({ time }: TimedMessage): void {
    if (time === undefined || this.#options.leads()) return;
    sometimes('a node is told the time of its group');
    this.#steady.hear(time);
  }

  /** Moves the state machine's time on, once at a time. */
  tick(done: Done): void {
    if (this.#tickWaiters !== null) {
      this.#tickWaiters.push(done);
      return;
    }
    this.#tickWaiters = [done];
    this.#options.propose({ type: 'tick' }, (result) => {
      const waiters = this.#tickWaiters ?? [];
      this.#tickWaiters = null;
      for (const waiter of waiters) waiter(result);
    });
  }

  /** Once in each turn. The leader has what is gone removed, a bit at a time: what expires one by one is gathered for a while. */
  review(nowMs: number): void {
    this.#alarm.review(nowMs, () => this.clockAheadMs);
    const { stateMachine, leads, isInTheWay } = this.#options;
    if (this.#tickWaiters !== null || !leads()) return;
    this.#pruner.review(nowMs);
    if (isInTheWay()) {
      rarely('a group writes an entry to let the log be shortened');
      this.tick(() => {});
      return;
    }
    if (stateMachine.isIndexing && !this.#isIndexingPaused) {
      this.#tickForIndex();
      return;
    }
    if (!stateMachine.hasBacklog) {
      if (nowMs < this.#nextSweepMs || !stateMachine.isTickDue(this.nowMs())) return;
      this.#nextSweepMs = nowMs + SWEEP_PAUSE_MS;
    }
    this.tick(() => {});
  }

  #tickForIndex(): void {
    const { clock, planTurn, backfillPauseMs = 0 } = this.#options;
    const resume = (): void => {
      this.#isIndexingPaused = false;
      planTurn();
    };
    this.#isIndexingPaused = backfillPauseMs > 0;
    this.tick(() => {
      if (this.#isIndexingPaused) clock.after(backfillPauseMs, resume);
    });
  }
}
