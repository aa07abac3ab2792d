/**
 * What a replica does about slow disks, given the verdict of `server/disk/disk_monitor.ts`.
 *
 * - A leader whose disk is sick hands over, and a sick node does not campaign.
 * - A sick follower sends its clients' reads to the leader, and keeps no request waiting for its own disk.
 * - Elections wait for slow disks. A candidate and then its voters must each write both copies of the term file, and say nothing
 *   meanwhile. With a fixed timeout every election would be overtaken by the next.
 *
 * All of this only decides when a node campaigns or hands over, so safety does not depend on it.
 */
import { rarely } from '../base/rare.ts';
import { isWrite, type Request } from '../kv/request.ts';
import type { Term } from '../log/entry.ts';
import type { Message, NodeId } from '../raft/message.ts';
import type { Output } from '../raft/output.ts';
import type { Raft } from '../raft/raft.ts';
import type { Outbox } from './outbox.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface DiskPolicyParts {
  readonly raft: Raft;
  readonly outbox: Pick<Outbox, 'isHoldingBack'>;
  /** These refuse the reads that wait, and answer the writes that wait with an unknown outcome. */
  readonly abandonReads: () => void;
  readonly abandonWrites: () => void;
}

/** A step of an election takes another node two syncs; the rest is margin. */
const SYNCS_PER_STEP = 4;
const STEP_MS_MAX = 15_000;
/** Without a leader for this many election timeouts, a slow node campaigns after all: the others may be unable to win. */
const ABSTAIN_TIMEOUTS = 10;
/** Between the beginnings of two attempts to hand over. One that fails holds writes up for an election timeout. */
const HAND_OVER_TIMEOUTS = 2;

export class DiskPolicy {
  readonly #options: ReplicaOptions;
  readonly #parts: DiskPolicyParts;
  /** When this node last did its part in an election, after which it is another node's turn. */
  #votedAtMs = Number.NEGATIVE_INFINITY;
  /** The last term for which a pre-vote counted as such a part. A node that asks again and again must not hold this one back. */
  #preVotedTerm: Term = 0;
  #wasSaving = false;
  #hadLeaderAtMs: number;
  #nextHandOverMs = Number.NEGATIVE_INFINITY;
  /** See `leader`. */
  #lastHeard: NodeId | null = null;

  constructor(options: ReplicaOptions, parts: DiskPolicyParts) {
    this.#options = options;
    this.#parts = parts;
    this.#hadLeaderAtMs = options.clock.monotonicMs();
  }

  get isSick(): boolean {
    return this.#options.diskStatus().state !== 'ok';
  }

  /** This node leads with a hung disk, no majority could do without it, and the request would have to wait for that disk. */
  blocks(request: Request): boolean {
    const { diskStatus, store } = this.#options;
    const { raft } = this.#parts;
    const { state, isOutrun } = diskStatus();
    if (state !== 'hung' || isOutrun || raft.role !== 'leader') return false;
    return (
      isWrite(request) || (request.terms?.consistency !== 'stale' && store.appliedIndex < raft.commitIndex)
    );
  }

  /**
   * Where requests should go. A node whose disk hung as it began to campaign is in a term that nobody else learns of, and
   * consensus ignores the leader, which goes on in the term before.
   */
  get leader(): NodeId | null {
    return this.#parts.raft.leader ?? (this.isSick ? this.#lastHeard : null);
  }

  onMessage(from: NodeId, { type }: Message): void {
    if (type === 'heartbeat' && this.#parts.outbox.isHoldingBack) this.#lastHeard = from;
  }

  /** At the beginning of a turn, before consensus looks at its timers. */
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
    // Proposals from its time as leader are applied, and so answered, only once they are durable here.
    if (isStalled) abandonWrites();
  }

  /** After a vote, or a granted pre-vote, other nodes write their term files, and for that long they are silent. */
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
