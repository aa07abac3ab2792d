/**
 * Decides whether a node's replicas of shards are catching up. An operator stops the next node once this one is ready, so
 * after a start every shard must be able to count on it. Later only a large lag counts: a split or an election, which all
 * nodes see at once, must not make them all unready.
 *
 * A shard without a leader takes only its own keys down, so it holds up a starting node for a short time only.
 */
import { DEFAULT_TIMING } from '../raft/core.ts';
import { SERVING_LAG_MAX } from '../replica/replica.ts';
import type { Shard } from './shards/shard.ts';
import type { ShardContext } from './shards/shard_context.ts';

/** A starting node waits this many election timeouts to hear of each shard's leader. */
const LEADER_TIMEOUTS = 10;

export class ShardReadiness {
  readonly #shards: ShardContext;
  readonly #waitsUntilMs: number;
  /** The node has been ready since its start. */
  #wasReady = false;

  constructor(shards: ShardContext) {
    const { clock, timing = DEFAULT_TIMING } = shards.options;
    this.#shards = shards;
    this.#waitsUntilMs = clock.monotonicMs() + LEADER_TIMEOUTS * timing.electionTimeoutMs;
  }

  get isCatchingUp(): boolean {
    const { map, options } = this.#shards;
    const isWaiting = !this.#wasReady && options.clock.monotonicMs() < this.#waitsUntilMs;
    return map.all.some((shard) => {
      const { report, hosted, leader } = shard;
      if (report !== null && !report.voters.includes(options.id)) return false;
      if (report === null || leader === null) return isWaiting;
      if (
        hosted !== null &&
        (hosted.replica.maintenance.snapshots.isBusy || hosted.replica.lag > SERVING_LAG_MAX)
      )
        return true;
      return !this.#wasReady && !hasReached(shard, report.lastIndex);
    });
  }

  onReady(): void {
    this.#wasReady = true;
  }
}

function hasReached({ hosted, isCurrent, isLeader }: Shard, index: number): boolean {
  if (hosted === null || !isCurrent) return false;
  return isLeader || (hosted.replica.leader !== null && hosted.replica.appliedIndex >= index);
}
