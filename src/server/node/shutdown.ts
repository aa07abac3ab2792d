/**
 * Graceful shutdown, in three phases. Each has a time limit, so a node stops even if its group is stuck.
 *
 * 1. Transfer leadership. Writes wait meanwhile, and then go to the successor.
 * 2. Refuse new requests for a moment, then close the ports.
 * 3. Drain: answer the requests in flight, and let active clients send one more and get a refusal. If the connection closed
 * first, a client could not know that its request did not execute.
 */

import { sometimes } from '../../base/rare.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { GroupId } from '../../log/entry.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { Router } from '../cluster/routing/router.ts';
import type { Listeners } from './listeners.ts';

type Group = Pick<HostedGroup, 'replica'>;

export interface ShutdownOptions {
  readonly groups: readonly Group[];
  readonly routers: ReadonlyMap<GroupId, Router>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time limit for the leadership transfer, including the election. */
  readonly handOverMs: number;
  /** `quick` only answers the requests in flight. That suits a standby, which executes no write. */
  readonly pace: 'graceful' | 'quick';
  readonly listeners: Pick<Listeners, 'accepted' | 'closePorts' | 'expectsRequests'>;
  /** Called after the last phase, unless the shutdown was cancelled. */
  readonly done: () => void;
}

const POLL_MS = 5;
/** How long the node refuses requests before closing its ports: long enough for forwarded requests to arrive. */
const REFUSE_MS_MIN = 100;
const REFUSE_MS_MAX = 500;
const DRAIN_MS_MAX = 1000;

export class Shutdown {
  readonly #options: ShutdownOptions;
  /**
   * The term in which this node led each group when it began to stop, or 0. Each group is handed back only once, because nodes
   * that stop together would otherwise pass it round.
   */
  readonly #ledTerms = new Map<Group, number>();
  #timer: Timer | null = null;

  constructor(options: ShutdownOptions) {
    this.#options = options;
    for (const group of options.groups)
      this.#ledTerms.set(group, group.replica.isLeader ? group.replica.raft.term : 0);
  }

  start(): void {
    const { groups, handOverMs } = this.#options;
    const leaving = groups.filter((group) => this.#handOver(group));
    if (leaving.length === 0) this.#refuse();
    else
      this.#await({ msMax: handOverMs, until: () => leaving.every(isSettled), next: () => this.#refuse() });
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #handOver({ replica }: Group): boolean {
    const successor = replica.transferLeadership(null);
    if (successor !== null) this.#options.logger.log('info', 'leadership-handed-over', { to: successor });
    return successor !== null;
  }

  /** The balancer or an election may make this node a leader while it refuses all requests. */
  #handBack(): void {
    for (const [group, ledTerm] of this.#ledTerms) {
      const { isLeader, raft } = group.replica;
      if (isLeader && raft.term > ledTerm && this.#handOver(group)) this.#ledTerms.delete(group);
    }
  }

  #refuse(): void {
    const { routers, clock, listeners, pace } = this.#options;
    for (const router of routers.values()) router.drain();
    const sinceMs = clock.monotonicMs();
    let count = listeners.accepted;
    const until = (): boolean => {
      // Closing a port resets the connections in its backlog. The backlog is empty after a turn that accepted none.
      const isBacklogEmpty = listeners.accepted === count;
      count = listeners.accepted;
      return pace === 'quick' || (isBacklogEmpty && clock.monotonicMs() >= sinceMs + REFUSE_MS_MIN);
    };
    this.#await({ msMax: REFUSE_MS_MAX, until, next: () => this.#drain(sinceMs) });
  }

  #drain(sinceMs: number): void {
    const { groups, routers, listeners, pace, done } = this.#options;
    listeners.closePorts();
    const until = (): boolean =>
      groups.every(({ replica }) => replica.isIdle && !replica.raft.isTransferring) &&
      [...routers.values()].every((router) => router.isIdle) &&
      (pace === 'quick' || !listeners.expectsRequests(sinceMs));
    this.#await({ msMax: DRAIN_MS_MAX, until, next: done });
  }

  #await(phase: { readonly msMax: number; readonly until: () => boolean; readonly next: () => void }): void {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + phase.msMax;
    const check = (): void => {
      if (this.#timer === null) return;
      this.#handBack();
      if (phase.until() || clock.monotonicMs() >= deadlineMs) phase.next();
      else poll();
    };
    const poll = (): void => {
      // Check at the end of the turn: after a process pause, timers fire before sockets are read.
      this.#timer = clock.after(POLL_MS, () => clock.later(check));
    };
    poll();
  }
}

/** The successor is known, or the transfer was abandoned, as happens when the whole cluster stops. */
function isSettled({ replica }: Group): boolean {
  if (replica.isLeader) return !replica.raft.isTransferring;
  if (replica.leader !== null) sometimes('a leader that stops has handed over');
  return replica.leader !== null;
}
