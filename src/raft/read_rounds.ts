/**
 * Batched ReadIndex (thesis, section 6.4). One round of heartbeats is in flight at a time, and reads that arrive meanwhile
 * wait for the next. A round is confirmed when a majority has answered a heartbeat with its number or a higher one. Every
 * heartbeat carries the latest number, so the next one makes up for a lost one. Numbers are unique within a term, and
 * replies from other terms are ignored.
 */
import type { Index } from '../log/entry.ts';
import type { NodeId } from './message.ts';

/** A local read, or one follower's request for a batch of reads. */
export interface PendingRead {
  readonly from: NodeId;
  readonly id: number;
}

export interface ConfirmedReads {
  readonly index: Index;
  readonly reads: readonly PendingRead[];
}

export class ReadRounds {
  /** Highest round sent; 0 before the first. */
  round = 0;
  #waiting: PendingRead[] = [];
  #confirming: PendingRead[] = [];
  /** The heartbeat round that the reads in `#confirming` wait for, and the commit index when that round started. */
  #confirmingRound = 0;
  #confirmingIndex: Index = 0;

  add(read: PendingRead): void {
    this.#waiting.push(read);
  }

  get wantsRound(): boolean {
    return this.#waiting.length > 0 && this.#confirming.length === 0;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0 && this.#confirming.length === 0;
  }

  get isConfirming(): boolean {
    return this.#confirming.length > 0;
  }

  /** Starts a round for all waiting reads, with `commitIndex` as their read index. */
  start(commitIndex: Index): void {
    this.round++;
    this.#confirmingRound = this.round;
    this.#confirmingIndex = commitIndex;
    this.#confirming = this.#waiting;
    this.#waiting = [];
  }

  /** Returns the reads that are now confirmed, if any. `quorumRound` is the highest round that a majority has answered. */
  onQuorum(quorumRound: number): ConfirmedReads | null {
    if (this.#confirming.length === 0 || quorumRound < this.#confirmingRound) return null;
    const reads = this.#confirming;
    this.#confirming = [];
    return { index: this.#confirmingIndex, reads };
  }

  /** Removes and returns all pending reads, when the leader steps down. */
  abandon(): readonly PendingRead[] {
    const reads = [...this.#confirming, ...this.#waiting];
    this.#confirming = [];
    this.#waiting = [];
    return reads;
  }
}
