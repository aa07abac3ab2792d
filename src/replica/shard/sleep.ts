/**
 * Lets an idle shard stop its heartbeats and timers. The leader falls asleep when its reachable followers have everything,
 * and its node reports that. A follower then sleeps for as long as it hears the leader's node. Any request wakes the leader.
 *
 * Sleep only suspends Raft's timers, so safety does not depend on it.
 */

import { sometimes } from '../../base/rare.ts';
import type { Index } from '../../log/entry.ts';
import { isJoint } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import { isQuorum } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ReplicaOptions, ShardHooks } from '../replica_options.ts';

/** A leader sleeps after this many election timeouts without activity. */
const QUIET_TIMEOUTS = 2;

export class ShardSleep {
  isAsleep = false;
  readonly #options: ReplicaOptions;
  readonly #hooks: ShardHooks;
  readonly #raft: Raft;
  /** Something has happened since the last turn that the leader must stay awake for. */
  #wasActive = true;
  #activeAtMs = 0;
  #lastIndex: Index = 0;

  constructor(options: ReplicaOptions, hooks: ShardHooks, raft: Raft) {
    this.#options = options;
    this.#hooks = hooks;
    this.#raft = raft;
  }

  /** Call before Raft sees any event. */
  wake(): void {
    if (!this.isAsleep) return;
    this.isAsleep = false;
    this.#raft.resume(this.#options.clock.monotonicMs(), this.#hooks.heardAtMs);
  }

  onActivity(): void {
    this.#wasActive = true;
    this.wake();
  }

  /** Call at the end of a turn. @param isIdle No request is pending. */
  review(nowMs: number, isIdle: boolean): void {
    const { log, store } = this.#options;
    if (this.#wasActive || !isIdle || log.lastIndex !== this.#lastIndex) this.#activeAtMs = nowMs;
    [this.#wasActive, this.#lastIndex] = [false, log.lastIndex];
    const isSettled = isIdle && store.appliedIndex === log.lastIndex && log.damagedCount === 0;
    this.isAsleep =
      isSettled &&
      (this.#raft.role === 'leader' ? this.#mayLeaderSleep(nowMs) : this.#mayFollowerSleep(nowMs));
    if (this.isAsleep) sometimes('an idle shard sleeps');
  }

  #mayLeaderSleep(nowMs: number): boolean {
    const { configuration, followers, isTransferring, id: self } = this.#raft;
    if (nowMs < this.#activeAtMs + QUIET_TIMEOUTS * this.#options.timing.electionTimeoutMs) return false;
    if (isTransferring || isJoint(configuration) || configuration.learners.length > 0) return false;
    for (const [peer, { matchIndex }] of followers) {
      if (matchIndex < this.#lastIndex && this.#isHeard(peer, nowMs)) return false;
    }
    return isQuorum(configuration, (id) => id === self || this.#isHeard(id, nowMs));
  }

  #mayFollowerSleep(nowMs: number): boolean {
    const { leader, term } = this.#raft;
    return (
      leader !== null && this.#isHeard(leader, nowMs) && this.#hooks.sleepsAt(leader, term, this.#lastIndex)
    );
  }

  #isHeard(peer: NodeId, nowMs: number): boolean {
    return nowMs - this.#hooks.heardAtMs(peer) < this.#options.timing.electionTimeoutMs;
  }
}
