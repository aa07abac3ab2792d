/**
 * Decides whether a node is catching up as a voter, and in its replicas of shards. An operator stops the next node once this
 * one is ready, so after a start the cluster and every shard must be able to count on it. A new node must therefore have its
 * vote, and the replicas that shards are short of. Later only a large lag counts: a split or an election, which all nodes see
 * at once, must not make them all unready.
 *
 * A shard without a leader takes only its own keys down, so it holds up a starting node for a short time only.
 */
import type { Index } from '../../../log/entry.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import { SERVING_LAG_MAX } from '../../../replica/replica.ts';
import type { Shard } from '../shards/shard.ts';
import type { ShardContext } from '../shards/shard_context.ts';
import type { ShardReport } from '../shards/shard_report.ts';
import { replicasWanted } from './placement.ts';

/** A starting node waits this many election timeouts to hear of each shard's leader. */
const LEADER_TIMEOUTS = 10;

export class ShardReadiness {
  readonly #shards: ShardContext;
  readonly #waitsUntilMs: number;
  /** The node joined the cluster at this start. */
  readonly #isNew: boolean;
  /** The commit index when a new node was first seen to be a voter. */
  #joinedIndex: Index | null = null;
  /** The node has been ready since its start. */
  #wasReady = false;

  constructor(shards: ShardContext) {
    const { clock, timing = DEFAULT_TIMING, members } = shards.options;
    this.#shards = shards;
    this.#waitsUntilMs = clock.monotonicMs() + LEADER_TIMEOUTS * timing.electionTimeoutMs;
    this.#isNew = members.length === 0 && shards.first.log.lastIndex === 0;
  }

  get isCatchingUp(): boolean {
    const { map, options } = this.#shards;
    if (!this.#wasReady && this.#isJoining) return true;
    const isWaiting = !this.#wasReady && options.clock.monotonicMs() < this.#waitsUntilMs;
    return map.all.some((shard) => {
      const { report, hosted, leader } = shard;
      if (report !== null && !report.voters.includes(options.id))
        return !this.#wasReady && (leader !== null || isWaiting) && this.#isNeededBy(report);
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

  /** The node is no voter yet, or has not applied enough to know the shards and their settings. */
  get #isJoining(): boolean {
    const { first, options } = this.#shards;
    const { raft, appliedIndex } = first.replica;
    if (raft.configurations.some(({ learners }) => learners.includes(options.id))) return true;
    if (!this.#isNew || !raft.configuration.voters.includes(options.id)) return false;
    this.#joinedIndex ??= raft.commitIndex;
    return appliedIndex < this.#joinedIndex;
  }

  /**
   * Whether the shard is short of voters, and waits for this node. A node that only restarts does not wait for a replica
   * that another one may get, or a restart of the whole cluster would leave no node ready.
   */
  #isNeededBy({ voters, learners }: ShardReport): boolean {
    const { options, settings } = this.#shards;
    const nodes = this.#shards.nodes();
    const wanted = replicasWanted(settings.current, nodes);
    if (settings.current.draining.includes(options.id)) return false;
    if (nodes.filter(({ id }) => voters.includes(id)).length >= wanted) return false;
    return this.#isNew || learners.includes(options.id) || nodes.length === wanted;
  }
}

function hasReached({ hosted, isCurrent, isLeader }: Shard, index: number): boolean {
  if (hosted === null || !isCurrent) return false;
  return isLeader || (hosted.replica.leader !== null && hosted.replica.appliedIndex >= index);
}
