/**
 * How a replica reacts to slow disks, as reported by `server/cluster/disk/disk_monitor.ts`.
 *
 * - A leader with a sick disk transfers leadership, and a sick node does not campaign.
 * - A sick follower forwards reads to the leader, and lets no request wait for its own disk.
 * - Elections wait for slow disks. The candidate and then its voters each sync both copies of the vote, and are silent
 *   meanwhile. With a fixed timeout, a new election would interrupt every running one.
 *
 * This only decides when a node campaigns or transfers leadership, so safety does not depend on it.
 */
import { rarely } from '../base/rare.ts';
import { isWrite } from '../kv/operations/operation.ts';
import type { Request } from '../kv/requests/request.ts';
import type { Term } from '../log/entry.ts';
import type { Message, NodeId } from '../raft/message.ts';
import type { Output } from '../raft/output.ts';
import type { Raft } from '../raft/raft.ts';
import type { Outbox } from './outbox.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface DiskPolicyParts {
  readonly raft: Raft;
  readonly outbox: Pick<Outbox, 'isHoldingBack'>;
  /** `abandonReads` refuses all pending reads. `abandonWrites` answers all pending writes with `unknown`. */
  readonly abandonReads: () => void;
  readonly abandonWrites: () => void;
}

/** How many disk syncs one phase of an election is allowed to take. A peer needs two; the rest is margin. */
const SYNCS_PER_STEP = 4;
const STEP_MS_MAX = 15_000;
/** After this many election timeouts without a leader, a slow node campaigns anyway: the others may be unable to win. */
const ABSTAIN_TIMEOUTS = 10;
/** How many election timeouts pass between attempts to transfer leadership. A failed attempt blocks writes for one. */
const HAND_OVER_TIMEOUTS = 2;

export class DiskPolicy {
  readonly #options: ReplicaOptions;
  readonly #parts: DiskPolicyParts;
  /** When this node last voted or saved its term. After that it waits for other nodes' disks. */
  #votedAtMs = Number.NEGATIVE_INFINITY;
  /** The last term for which this node granted a pre-vote. Only the first grant in a term postpones its own campaign. */
  #preVotedTerm: Term = 0;
  #wasSaving = false;
  #hadLeaderAtMs: number;
  #nextHandOverMs = Number.NEGATIVE_INFINITY;
  /** The node whose heartbeat last arrived while this node was saving its vote. It is probably the real leader. */
  #lastHeard: NodeId | null = null;
  #lastHeardTerm: Term = 0;

  constructor(options: ReplicaOptions, parts: DiskPolicyParts) {
    this.#options = options;
    this.#parts = parts;
    this.#hadLeaderAtMs = options.clock.monotonicMs();
  }

  get isSick(): boolean {
    return this.#options.diskStatus().state !== 'ok';
  }

  /** Whether the request would wait for this leader's hung disk while no faster majority can take over. */
  blocks(request: Request): boolean {
    const { diskStatus, store } = this.#options;
    const { raft } = this.#parts;
    const { state, isOutrun } = diskStatus();
    if (state !== 'hung' || isOutrun || raft.role !== 'leader') return false;
    return (
      isWrite(request) ||
      (request.readLevel?.consistency !== 'stale' && store.appliedIndex < raft.commitIndex)
    );
  }

  /**
   * The node to forward requests to. If this node's disk hung as it began to campaign, it is alone in a newer term and Raft
   * ignores the real leader. Requests then go to the sender of the last heartbeat.
   */
  get leader(): NodeId | null {
    return this.#parts.raft.leader ?? (this.isSick ? this.#lastHeard : null);
  }

  get leaderTerm(): Term {
    const { raft } = this.#parts;
    return raft.leader === null && this.leader !== null ? this.#lastHeardTerm : raft.term;
  }

  onMessage(from: NodeId, { type, term }: Message): void {
    if (type !== 'heartbeat' || !this.#parts.outbox.isHoldingBack) return;
    this.#lastHeard = from;
    this.#lastHeardTerm = term;
  }

  /** Call at the start of a turn, before Raft checks its timers. */
  review(nowMs: number): void {
    const { raft, outbox, abandonReads, abandonWrites } = this.#parts;
    const { diskStatus, timing } = this.#options;
    const { state, isStalled, isOutrun, majorityMs, unfitPeers } = diskStatus();
    const isSaving = outbox.isHoldingBack;
    if (isSaving || this.#wasSaving) this.#votedAtMs = nowMs;
    this.#wasSaving = isSaving;
    if (!isSaving) this.#lastHeard = null;
    if (raft.leader !== null) this.#hadLeaderAtMs = nowMs;
    const isNeeded = nowMs - this.#hadLeaderAtMs >= ABSTAIN_TIMEOUTS * timing.electionTimeoutMs;
    const abstains = state === 'hung' || (state === 'slow' && !isNeeded);
    const stepWaitMs = Math.min(SYNCS_PER_STEP * majorityMs, STEP_MS_MAX);
    raft.setDiskAdvice({ abstains, unfitPeers, stepWaitMs });
    if (raft.role === 'leader') {
      if (isOutrun) this.#handOver(nowMs);
      return;
    }
    if (isSaving || nowMs < this.#votedAtMs + stepWaitMs) raft.postponeElection(nowMs);
    if (state === 'ok') return;
    abandonReads();
    // Writes that this node proposed as leader would wait for its stalled disk, so answer them now.
    if (isStalled) abandonWrites();
  }

  /** Records when this node votes or grants a pre-vote. Its peers then fall silent while they sync their own votes. */
  onOutput({ hardState, messages }: Output, nowMs: number): void {
    if (hardState !== null) this.#votedAtMs = nowMs;
    for (const { message } of messages) {
      if (message.type !== 'pre-vote-reply' || !message.granted || message.term <= this.#preVotedTerm)
        continue;
      this.#preVotedTerm = message.term;
      this.#votedAtMs = nowMs;
    }
  }

  #handOver(nowMs: number): void {
    const { raft } = this.#parts;
    if (nowMs < this.#nextHandOverMs || raft.isTransferring) return;
    if (raft.transferLeadership(null) === null) return;
    rarely('a leader with a sick disk hands over');
    this.#nextHandOverMs = nowMs + HAND_OVER_TIMEOUTS * this.#options.timing.electionTimeoutMs;
  }
}
