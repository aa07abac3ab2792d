/** The leader's view of all its followers: their progress, which of them are reachable, and what a quorum has reached. */
import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';
import { isJoint, memberOf } from './configuration.ts';
import type { Core } from './core.ts';
import type { NodeId } from './message.ts';
import { Progress } from './progress.ts';
import { quorumValue } from './quorum.ts';

/** Which value to compare across voters: the match index, the last heartbeat round, or the start of the lease. */
type Reached = 'durable' | 'round' | 'promise';

export class Tracker {
  readonly followers = new Map<NodeId, Progress>();
  readonly #core: Core;
  /** One reusable array per half of the configuration, for `quorumOf`. */
  #quorumScratch: number[][] = [];

  constructor(core: Core) {
    this.#core = core;
  }

  /** Starts tracking new members. Removed members stay until `dropRemoved`. */
  trackMembers(): void {
    const { configuration, flow, timing, nowMs, log, id: self } = this.#core;
    const { heartbeatMs, electionTimeoutMs } = timing;
    const options = { flow, probeMinMs: heartbeatMs, probeMaxMs: electionTimeoutMs };
    for (const { id } of configuration.members) {
      if (id === self || this.followers.has(id)) continue;
      this.followers.set(id, new Progress(options, log.lastIndex + 1, nowMs));
    }
    this.#quorumScratch = [
      new Array<number>(configuration.voters.length).fill(0),
      new Array<number>(configuration.outgoing.length).fill(0),
    ];
  }

  /** Removed members get messages until their removal is committed, so that they need not campaign to learn of it. */
  dropRemoved(): void {
    const { configuration, configurationIndex, commitIndex } = this.#core;
    if (configurationIndex > commitIndex || isJoint(configuration)) return;
    for (const peer of this.followers.keys()) {
      if (memberOf(configuration, peer) === undefined) this.followers.delete(peer);
    }
  }

  hear(from: NodeId): Progress | null {
    const progress = this.followers.get(from);
    if (progress === undefined) return null;
    progress.heardAtMs = this.#core.nowMs;
    return progress;
  }

  isHeard(id: NodeId): boolean {
    const progress = this.followers.get(id);
    // This node has no progress record for itself.
    if (progress === undefined) return id === this.#core.id;
    return this.#core.nowMs - progress.heardAtMs < this.#core.timing.electionTimeoutMs;
  }

  /** The recently heard voter with the longest log and a healthy disk, or null if there is none. */
  bestSuccessor(): NodeId | null {
    const { nowMs, timing, diskAdvice } = this.#core;
    let best: NodeId | null = null;
    let bestIndex: Index = -1;
    for (const [peer, { heardAtMs, matchIndex }] of this.followers) {
      if (nowMs - heardAtMs >= timing.electionTimeoutMs || matchIndex <= bestIndex) continue;
      if (!this.#core.configuration.voters.includes(peer) || diskAdvice.unfitPeers.has(peer)) continue;
      best = peer;
      bestIndex = matchIndex;
    }
    return best;
  }

  /** The largest value that a majority of the voters has reached. A joint configuration needs a majority of each half. */
  quorumOf(reached: Reached, own: number): number {
    const { voters, outgoing } = this.#core.configuration;
    const value = this.#reachedBy(voters, 0, reached, own);
    return outgoing.length === 0 ? value : Math.min(value, this.#reachedBy(outgoing, 1, reached, own));
  }

  #reachedBy(voters: readonly NodeId[], half: 0 | 1, reached: Reached, own: number): number {
    const values = this.#quorumScratch[half];
    assert(values?.length === voters.length, 'the scratch array has a slot for each voter', { half });
    let at = 0;
    for (const voter of voters) {
      if (voter === this.#core.id) {
        values[at++] = own;
        continue;
      }
      const progress = this.followers.get(voter);
      assert(progress !== undefined, 'every voter is tracked', { voter });
      if (reached === 'durable') values[at++] = progress.matchIndex;
      else values[at++] = reached === 'round' ? progress.round : progress.heartbeatAnsweredMs;
    }
    return quorumValue(values);
  }
}
