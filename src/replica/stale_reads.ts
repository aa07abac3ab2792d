/**
 * Stale reads: served from the locally applied state, if this node can prove that the state is fresh enough.
 *
 * The proof is a read index (thesis, section 6.4), confirmed by a heartbeat round. It covers every write acknowledged before
 * this node requested it. Once it is applied, the state is complete as of the request time, measured on this node's clock
 * alone. A heartbeat would not be proof: it may be delayed, or come from a deposed leader.
 *
 * Linearizable reads on this node supply proofs for free. Without them, a new proof is requested when half of the allowed
 * age has passed, so later reads need not wait. A read without a fresh proof waits briefly for one, and is refused
 * otherwise.
 *
 * The applied index never decreases within a process, and reads with equal options run in order. So no read sees an older
 * state than the one before it.
 */

import { rarely } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { BatchDone, BatchOutcome } from '../kv/operations/request_batch.ts';
import type { Read, StaleLevel } from '../kv/requests/request.ts';
import { errorResult, type Result } from '../kv/requests/result.ts';
import type { Index } from '../log/entry.ts';

export interface StaleReadsOptions {
  /** Executes reads on the applied state. */
  readonly run: (reads: readonly Read[], readLevel: StaleLevel, done: BatchDone) => void;
  /** Requests a read index by heartbeat round. Returns the id that `onReadIndex` will receive. */
  readonly ask: (nowMs: number) => number;
  readonly hasLeader: () => boolean;
  /** How long a batch may wait before it is refused. */
  readonly waitMs: number;
}

interface WaitingBatch {
  readonly reads: readonly Read[];
  readonly readLevel: StaleLevel;
  readonly done: BatchDone;
  /** The state must be complete as of this monotonic time. */
  readonly neededMs: number;
  readonly deadlineMs: number;
}

/** The state up to `index` is complete as of `atMs`. */
interface Proof {
  readonly atMs: number;
  readonly index: Index;
}

/** How many confirmed but unapplied read indices are kept. At the limit, a new one replaces the newest. */
const PROOFS = size('stale-read-proofs', 64, 2);

export class StaleReads {
  readonly #options: StaleReadsOptions;
  #appliedIndex: Index = 0;
  /** The applied state is complete as of this time. */
  #provenAtMs = Number.NEGATIVE_INFINITY;
  /** Until this time, stale reads may have seen the leader's state. No later one may see an older state. */
  #bypassedAtMs = Number.NEGATIVE_INFINITY;
  /** Confirmed read indices that are not applied yet, sorted by time and index. */
  readonly #ahead: Proof[] = [];
  /** The read-index request in flight. */
  #asked: { readonly id: number; readonly atMs: number } | null = null;
  /** Since when there is no leader, or it refuses the requests. */
  #failingSinceMs: number | null = null;
  #hadLeader = false;
  #waiting: WaitingBatch[] = [];

  constructor(options: StaleReadsOptions) {
    this.#options = options;
  }

  /** `done` is called once, possibly before this returns. */
  read(reads: readonly Read[], readLevel: StaleLevel, nowMs: number, done: BatchDone): void {
    const { waitMs, run } = this.#options;
    const neededMs = Math.max(nowMs - readLevel.maxAgeMs, this.#bypassedAtMs);
    if (neededMs <= this.#provenAtMs && readLevel.minRevision <= this.#appliedIndex) {
      // Request a new read index before the last one is too old, so that later reads need not wait.
      if (nowMs - this.#latestMs() > readLevel.maxAgeMs / 2) this.#ask(nowMs);
      run(reads, readLevel, done);
      return;
    }
    rarely('a stale read waits for what it must see');
    this.#waiting.push({ reads, readLevel, done, neededMs, deadlineMs: nowMs + waitMs });
    if (neededMs > this.#latestMs()) this.#ask(nowMs);
  }

  onBypassed(nowMs: number): void {
    this.#bypassedAtMs = nowMs;
  }

  get isIdle(): boolean {
    return this.#waiting.length === 0;
  }

  /** When `expire` is next due; infinity if nothing is pending. */
  get deadlineMs(): number {
    return this.#waiting[0]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** Returns whether `id` is this class's request. `index` is null if no leader confirmed it. */
  onReadIndex(id: number, index: Index | null, nowMs: number): boolean {
    if (this.#asked === null || this.#asked.id !== id) return false;
    const { atMs } = this.#asked;
    this.#asked = null;
    if (index !== null) this.onProof(atMs, index, nowMs);
    else {
      this.#failingSinceMs ??= nowMs;
      // A handover of leadership is over within the wait, and then the new leader is asked.
      if (nowMs >= this.#failingSinceMs + this.#options.waitMs) this.#refuseUnproven(nowMs);
    }
    return true;
  }

  /** Records that a read index requested at `atMs` was confirmed as `index` by a heartbeat round. */
  onProof(atMs: number, index: Index, nowMs: number): void {
    this.#failingSinceMs = null;
    if (atMs > this.#latestMs()) {
      if (this.#ahead.length >= PROOFS.value) this.#ahead.pop();
      this.#ahead.push({ atMs, index });
    }
    this.onApplied(this.#appliedIndex, nowMs);
  }

  /** Everything up to `index` is applied. */
  onApplied(index: Index, nowMs: number): void {
    this.#appliedIndex = index;
    const hasLeader = this.#options.hasLeader();
    if (!hasLeader) this.#failingSinceMs ??= nowMs;
    else if (!this.#hadLeader) this.#failingSinceMs = null;
    this.#hadLeader = hasLeader;
    let reached = 0;
    for (const proof of this.#ahead) {
      if (proof.index > index) break;
      this.#provenAtMs = proof.atMs;
      reached++;
    }
    if (reached > 0) this.#ahead.splice(0, reached);
    if (this.#waiting.length > 0) this.#serve(nowMs);
  }

  /** Refuses the reads whose deadline has passed. */
  expire(nowMs: number): void {
    while (this.#waiting.length > 0 && this.#waiting[0].deadlineMs <= nowMs) {
      const read = this.#waiting.shift();
      if (read !== undefined) this.#refuse(read, nowMs);
    }
  }

  stop(result: Result): void {
    for (const { done } of this.#waiting.splice(0)) done({ results: [], refusal: result });
  }

  /** The time of the newest proof, applied or not. */
  #latestMs(): number {
    return this.#ahead[this.#ahead.length - 1]?.atMs ?? this.#provenAtMs;
  }

  #ask(nowMs: number): void {
    if (this.#asked === null) this.#asked = { id: this.#options.ask(nowMs), atMs: nowMs };
  }

  #serve(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    let isProofNeeded = false;
    for (const read of waiting) {
      if (this.#isMet(read)) this.#options.run(read.reads, read.readLevel, read.done);
      else {
        this.#waiting.push(read);
        if (read.neededMs > this.#latestMs()) isProofNeeded = true;
      }
    }
    if (isProofNeeded && this.#hadLeader) this.#ask(nowMs);
  }

  #isMet({ neededMs, readLevel }: WaitingBatch): boolean {
    return neededMs <= this.#provenAtMs && readLevel.minRevision <= this.#appliedIndex;
  }

  /** Refuses the waiting reads that need a fresher state than any confirmed read index can guarantee. */
  #refuseUnproven(nowMs: number): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const read of waiting) {
      if (read.neededMs <= this.#latestMs()) this.#waiting.push(read);
      else this.#refuse(read, nowMs);
    }
  }

  #refuse({ readLevel, neededMs, done }: WaitingBatch, nowMs: number): void {
    if (neededMs <= this.#provenAtMs) {
      rarely('a stale read is refused because its revision is not here');
      done(
        tooStale(
          `revision ${readLevel.minRevision} (MINREV) is not applied here, only ${this.#appliedIndex}`,
        ),
      );
      return;
    }
    rarely('a stale read is refused because nothing proves how old it is');
    const age = Math.ceil(nowMs - this.#provenAtMs);
    const last = Number.isFinite(age)
      ? `is complete as of ${age} ms ago`
      : 'was not confirmed since it started';
    const bound =
      age < readLevel.maxAgeMs
        ? 'an earlier read may have seen more'
        : `${readLevel.maxAgeMs} ms are allowed (MAXAGE)`;
    done(tooStale(`what this node has applied ${last}, and ${bound}`));
  }
}

function tooStale(why: string): BatchOutcome {
  return { results: [], refusal: errorResult('unavailable', `too stale: ${why}`) };
}
