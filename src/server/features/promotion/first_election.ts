/**
 * Lets the groups of a promoted cluster elect their first leaders without a timeout, since clients wait. They begin in a term that
 * never has a leader, so no lease forbids it. A node that starts late campaigns in a term in which a quorum has voted, and loses.
 */

import type { Timer } from '../../../io/clock.ts';
import { NEW_STORE_TERM } from '../../../log/entry.ts';
import { readPromotion } from '../../cluster/system_keys.ts';
import type { Services } from '../feature.ts';

const POLL_MS = 5;
/** By then the usual timeout has begun the elections. */
const WATCH_MS = 1000;

export class FirstElection {
  readonly #parts: Pick<Services, 'shards' | 'peers'>;
  #timer: Timer | null = null;

  constructor(parts: Pick<Services, 'shards' | 'peers'>) {
    const { options, first } = parts.shards;
    this.#parts = parts;
    if (first.replica.raft.term !== NEW_STORE_TERM || readPromotion(parts.shards) === null) return;
    this.#pollUntil(options.clock.monotonicMs() + WATCH_MS);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The voters share the groups among them. Each waits until its links carry both the request and the votes. */
  #pollUntil(endMs: number): void {
    const { shards, peers } = this.#parts;
    const { clock, id: self } = shards.options;
    const isLinked = (id: number): boolean =>
      id === self || (peers.isUp(id) && Number.isFinite(peers.inboundAtMs(id)));
    this.#timer = clock.after(POLL_MS, () => {
      for (const [at, hosted] of [shards.first, ...shards.map.all.map((shard) => shard.hosted)].entries()) {
        if (hosted?.replica.raft.term !== NEW_STORE_TERM) continue;
        const ids = hosted.replica.raft.configuration.members.map(({ id }) => id);
        if (ids[at % ids.length] === self && ids.every(isLinked)) hosted.replica.campaign();
      }
      if (clock.monotonicMs() < endMs) this.#pollUntil(endMs);
    });
  }
}
