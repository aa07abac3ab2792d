/**
 * Graceful shutdown, in three phases. Each is bounded in time, so a node whose group is stuck stops all the same.
 *
 * 1. Hand leadership over. Writes wait meanwhile and go on to the successor.
 * 2. Refuse new requests for a moment, then close the listener.
 * 3. Drain: answer what is under way, and let active clients ask once more and be refused. A request that crosses the end of
 *    its connection is lost, and its client cannot know that it was not executed.
 */
import { sometimes } from '../base/rare.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';
import type { HostedGroup } from './hosted_group.ts';
import type { Listeners } from './listening/listeners.ts';

export interface ShutdownOptions {
  readonly groups: readonly Pick<HostedGroup, 'replica' | 'router'>[];
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long handing over may take, the election included. */
  readonly handOverMs: number;
  readonly listeners: Pick<Listeners, 'accepted' | 'closePorts' | 'expectsRequests'>;
  /** It is time to close. Not called after `cancel`. */
  readonly done: () => void;
}

const POLL_MS = 5;
/** Long enough for forwarded requests to arrive. */
const REFUSE_MS_MIN = 100;
const REFUSE_MS_MAX = 500;
const DRAIN_MS_MAX = 1000;

export class Shutdown {
  readonly #options: ShutdownOptions;
  #timer: Timer | null = null;

  constructor(options: ShutdownOptions) {
    this.#options = options;
  }

  start(): void {
    const { groups, logger, handOverMs } = this.#options;
    const leaving = groups.filter(({ replica }) => {
      const successor = replica.transferLeadership(null);
      if (successor !== null) logger.log('info', 'leadership-handed-over', { to: successor });
      return successor !== null;
    });
    if (leaving.length === 0) this.#refuse();
    else
      this.#await({ msMax: handOverMs, until: () => leaving.every(isSettled), next: () => this.#refuse() });
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #refuse(): void {
    const { groups, clock, listeners } = this.#options;
    for (const { router } of groups) router.drain();
    const sinceMs = clock.monotonicMs();
    let count = listeners.accepted;
    const until = (): boolean => {
      // Closing resets the connections in the listener's backlog. That is empty after a turn that accepted none.
      const isBacklogEmpty = listeners.accepted === count;
      count = listeners.accepted;
      return isBacklogEmpty && clock.monotonicMs() >= sinceMs + REFUSE_MS_MIN;
    };
    this.#await({ msMax: REFUSE_MS_MAX, until, next: () => this.#drain(sinceMs) });
  }

  #drain(sinceMs: number): void {
    const { groups, listeners, done } = this.#options;
    listeners.closePorts();
    const until = (): boolean =>
      groups.every(({ replica, router }) => replica.isIdle && router.isIdle) &&
      !listeners.expectsRequests(sinceMs);
    this.#await({ msMax: DRAIN_MS_MAX, until, next: done });
  }

  #await(phase: { readonly msMax: number; readonly until: () => boolean; readonly next: () => void }): void {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + phase.msMax;
    const check = (): void => {
      if (this.#timer === null) return;
      if (phase.until() || clock.monotonicMs() >= deadlineMs) phase.next();
      else poll();
    };
    const poll = (): void => {
      // At the end of the turn: a process that was paused sees its timers before its sockets.
      this.#timer = clock.after(POLL_MS, () => clock.later(check));
    };
    poll();
  }
}

/** The successor is known, so waiting writes can go there; or the transfer was given up, as when the whole cluster stops. */
function isSettled({ replica }: Pick<HostedGroup, 'replica'>): boolean {
  if (replica.isLeader) return !replica.raft.isTransferring;
  if (replica.leader !== null) sometimes('a leader that stops has handed over');
  return replica.leader !== null;
}
