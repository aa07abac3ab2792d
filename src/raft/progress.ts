/**
 * The leader's view of one follower, in one of three states:
 *
 * - `probe`: the leader does not know where the logs match, and sends one append at a time.
 * - `replicate`: the leader pipelines appends, up to the in-flight limits, so `nextIndex` runs ahead of `matchIndex`. A lost
 *   connection, a rejection or a long silence leads back to `probe`.
 * - `snapshot`: the follower needs compacted entries and was offered a snapshot. It gets no appends until it has installed
 *   that.
 *
 * An unanswered probe or offer is repeated when the follower answers a heartbeat. The follower may just be slow, so the wait
 * doubles each time.
 */
import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';
import type { FlowLimits } from './flow.ts';

export interface ProgressOptions {
  readonly flow: FlowLimits;
  /** The shortest and the longest wait before an unanswered probe is repeated. */
  readonly probeMinMs: number;
  readonly probeMaxMs: number;
}

/** Appends of this many bytes may take longer than an election timeout to arrive, so a timeout does not resend them. */
const LONG_BYTES = 256 * 1024;

export class Progress {
  state: 'probe' | 'replicate' | 'snapshot' = 'probe';
  /** In `probe` and `snapshot`: an append or offer is in flight, so send nothing until it or a heartbeat is answered. */
  paused = false;
  /** Highest entry known to be durable at the follower and equal to ours. */
  matchIndex: Index = 0;
  /** Next entry to send; always above `matchIndex`. */
  nextIndex: Index;
  /** Monotonic time at which the follower last answered in this term. */
  heardAtMs: number;
  /** Highest heartbeat round that the follower has answered. */
  round = 0;
  /** Send time of the latest acknowledged heartbeat, in milliseconds since the election; -1 if there is none. */
  heartbeatAnsweredMs = -1;
  /** Last index of each unanswered append in `replicate`, oldest first. */
  readonly #inFlight: Index[] = [];
  readonly #inFlightBytes: number[] = [];
  #bytes = 0;
  /** Time of the last acknowledgement, or of the oldest append in flight. Used to detect lost messages. */
  progressAtMs: number;
  readonly #options: ProgressOptions;
  /** When the last probe was sent, and how long to wait for its reply. */
  #probedAtMs: number;
  #probeWaitMs: number;
  /** The `nextIndex` at which an unanswered probe with large entries was sent, or 0 if there is no such probe. */
  #longProbeIndex: Index = 0;

  constructor(options: ProgressOptions, nextIndex: Index, nowMs: number) {
    this.#options = options;
    this.#probedAtMs = nowMs;
    this.#probeWaitMs = options.probeMinMs;
    this.nextIndex = nextIndex;
    this.heardAtMs = nowMs;
    this.progressAtMs = nowMs;
  }

  get canSend(): boolean {
    if (this.state !== 'replicate') return !this.paused;
    const { inFlightMax, inFlightBytesMax } = this.#options.flow;
    return this.#inFlight.length < inFlightMax && this.#bytes < inFlightBytesMax;
  }

  /** Payload bytes sent and not answered, in `replicate`. */
  get inFlightBytes(): number {
    return this.#bytes;
  }

  get awaitsAnswer(): boolean {
    return this.#inFlight.length > 0;
  }

  /** Whether large entries may still be in transit. The leader then sends an empty append to learn if they were lost. */
  get awaitsLongEntries(): boolean {
    return this.state === 'replicate' ? this.#bytes >= LONG_BYTES : this.#longProbeIndex === this.nextIndex;
  }

  onSent(lastIndex: Index, bytes: number, nowMs: number): void {
    if (this.state !== 'replicate') {
      if (bytes >= LONG_BYTES) this.#longProbeIndex = this.nextIndex;
      this.#pause(nowMs);
      return;
    }
    assert(lastIndex + 1 >= this.nextIndex, 'appends are sent in order', { lastIndex, next: this.nextIndex });
    if (this.#inFlight.length === 0) this.progressAtMs = nowMs;
    this.#inFlight.push(lastIndex);
    this.#inFlightBytes.push(bytes);
    this.#bytes += bytes;
    this.nextIndex = lastIndex + 1;
  }

  /** Returns whether `matchIndex` advanced. */
  onAccepted(matchIndex: Index, nowMs: number): boolean {
    this.progressAtMs = nowMs;
    const rose = matchIndex > this.matchIndex;
    // The follower still lacks the snapshot, or this reply is old. The offer remains open and will be repeated.
    if (this.state === 'snapshot' && !rose) return false;
    if (rose) this.matchIndex = matchIndex;
    if (this.nextIndex <= this.matchIndex) this.nextIndex = this.matchIndex + 1;
    if (this.state !== 'replicate') {
      this.state = 'replicate';
      this.#longProbeIndex = 0;
      this.paused = false;
      this.#probeWaitMs = this.#options.probeMinMs;
      this.nextIndex = this.matchIndex + 1;
    }
    while (this.#inFlight.length > 0 && this.#inFlight[0] <= matchIndex) {
      this.#inFlight.shift();
      this.#bytes -= this.#inFlightBytes.shift() ?? 0;
    }
    return rose;
  }

  /**
   * @param rejectedIndex The `prevIndex` that did not match.
   * @param retryIndex Highest index that may match instead, below `rejectedIndex`.
   * @returns false if the rejection is outdated.
   */
  onRejected(rejectedIndex: Index, retryIndex: Index): boolean {
    if (rejectedIndex <= this.matchIndex) return false;
    if (this.state === 'replicate') {
      this.becomeProbe();
      return true;
    }
    if (this.state === 'snapshot' || rejectedIndex !== this.nextIndex - 1) return false;
    assert(retryIndex < rejectedIndex, 'a rejection moves the probe back', { rejectedIndex, retryIndex });
    this.nextIndex = Math.max(retryIndex, this.matchIndex) + 1;
    this.paused = false;
    this.#probeWaitMs = this.#options.probeMinMs;
    return true;
  }

  /** The follower is alive, so an overdue probe may be repeated. */
  onHeartbeatReply(nowMs: number): void {
    if (!this.paused || nowMs - this.#probedAtMs < this.#probeWaitMs) return;
    this.paused = false;
    this.#probeWaitMs = Math.min(2 * this.#probeWaitMs, this.#options.probeMaxMs);
  }

  onSnapshotOffered(nowMs: number): void {
    // Reset `nextIndex` only at the first offer. Probing resumes from there if the snapshot turns out to be unnecessary.
    if (this.state !== 'snapshot') this.becomeProbe();
    this.state = 'snapshot';
    this.#pause(nowMs);
  }

  /** The snapshot is unnecessary: resume probing. */
  withdrawOffer(): void {
    assert(this.state === 'snapshot', 'only an open snapshot offer is withdrawn', { next: this.nextIndex });
    this.state = 'probe';
  }

  #pause(nowMs: number): void {
    this.paused = true;
    this.#probedAtMs = nowMs;
  }

  /** Assumes that all appends in flight are lost, and restarts from `matchIndex`. */
  becomeProbe(): void {
    this.paused = false;
    if (this.state === 'probe') return;
    this.state = 'probe';
    this.nextIndex = this.matchIndex + 1;
    this.#inFlight.length = 0;
    this.#inFlightBytes.length = 0;
    this.#bytes = 0;
  }
}
