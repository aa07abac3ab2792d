/**
 * Measures how long the node waits for syncs and for background disk work.
 *
 * Time is counted in ticks, which the owner calls after the event loop has delivered completions. A paused or busy process
 * ticks rarely, so its disk is not blamed. All times are lower bounds.
 *
 * A disk is judged by the time from a sync's turn to its end. The time in the queue before that depends on the node's load:
 * if it counted, a busy node with hundreds of shards would hand over its leaders, whose elections would fill the next node's queue.
 */

/** A pending sync or step of background work. */
export interface Wait {
  readonly sinceMs: number;
  /** How much of the wait was spent in the queue. Infinite until its turn has come. */
  queuedMs: number;
  /** The time that a healthy disk may need for this many bytes. */
  readonly allowanceMs: number;
  /** How long the slowest write before this sync was blocked. */
  readonly writeMs: number;
}

/** 50 MiB/s. A leader syncs larger batches than its followers, which must not make its disk look slower. */
const ALLOWANCE_MS_PER_MIB = 20;
const MIB = 1024 * 1024;
/** A disk counts as slow if all but one of this many recent syncs were slow. */
const SAMPLES = 5;
const PEAK_SAMPLES = 3;
/** Background work comes in bursts, so its longest wait is remembered for a time. */
const BACKGROUND_PEAK_MS = 3000;

export class SyncMeter {
  /** Called when a wait begins. The owner must then tick until `isBusy` is false. */
  onBegin: () => void = () => {};
  /** While set, the disk also times each sync of a file by the clock, and reports it here. */
  onTimedSync: ((ms: number) => void) | null = null;
  /** How long the sync whose turn came last had been in the queue. */
  lastQueuedMs = 0;
  readonly #tickMs: number;
  readonly #concurrentSyncs: number;
  #nowMs = 0;
  /** Oldest first. */
  readonly #syncs: Wait[] = [];
  /** Those of `#syncs` whose turn has not come. */
  readonly #queued = new Set<Wait>();
  readonly #background = new Set<Wait>();
  /** Counts the syncs that have ended. */
  #ended = 0;
  /** Rings with the durations of recent syncs, with and without their allowances. */
  readonly #durationsMs: number[] = Array(PEAK_SAMPLES).fill(0);
  readonly #excessesMs: number[] = Array(SAMPLES).fill(0);
  #backgroundPeak = { ms: 0, untilMs: 0 };
  #completedAtMs = 0;

  constructor(tickMs: number, concurrentSyncs = Number.POSITIVE_INFINITY) {
    this.#tickMs = tickMs;
    this.#concurrentSyncs = concurrentSyncs;
  }

  tick(): void {
    this.#nowMs += this.#tickMs;
  }

  /** A wait is pending, or a background peak has not expired yet. */
  get isBusy(): boolean {
    return this.isSyncing || this.#background.size > 0 || this.#backgroundPeakMs() > 0;
  }

  get isSyncing(): boolean {
    return this.#syncs.length > 0;
  }

  /** The longest that a pending sync has waited beyond its allowance. */
  get syncWaitMs(): number {
    return this.#longestOf(this.#syncs);
  }

  /** The longest that pending background work has gone without progress. */
  get backgroundWaitMs(): number {
    return this.#longestOf(this.#background);
  }

  /** Time since a sync last completed. */
  get quietMs(): number {
    return this.#nowMs - this.#completedAtMs;
  }

  /** The typical sync delay: the second-lowest among recent syncs, beyond what a healthy disk needs for their size. */
  get usualMs(): number {
    let [lowest, second] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
    for (const ms of this.#excessesMs) {
      second = Math.min(second, Math.max(lowest, ms));
      lowest = Math.min(lowest, ms);
    }
    return second;
  }

  /** The longest wait of any kind, pending or recent, with the queue and without allowance. Other nodes compare their disks with this. */
  get peakMs(): number {
    let peakMs = Math.max(this.#backgroundPeakMs(), ...this.#durationsMs);
    for (const waits of [this.#syncs, this.#background])
      for (const wait of waits) peakMs = Math.max(peakMs, this.#ageOf(wait));
    return peakMs;
  }

  beginSync(bytes: number, writeMs: number): Wait {
    const wait = this.#begin(bytes, writeMs);
    this.#syncs.push(wait);
    if (this.#syncs.length > this.#concurrentSyncs) {
      wait.queuedMs = Number.POSITIVE_INFINITY;
      this.#queued.add(wait);
    } else this.lastQueuedMs = 0;
    return wait;
  }

  endSync(wait: Wait): void {
    const at = this.#syncs.indexOf(wait);
    if (at === 0) this.#syncs.shift();
    else if (at > 0) this.#syncs.splice(at, 1);
    if (this.#queued.size > 0 && !this.#queued.delete(wait)) {
      const [next] = this.#queued;
      this.#queued.delete(next);
      next.queuedMs = this.#nowMs + this.#tickMs - next.sinceMs;
      this.lastQueuedMs = next.queuedMs;
    }
    this.#completedAtMs = this.#nowMs;
    const ms = this.#ageOf(wait) + wait.writeMs;
    this.#durationsMs[this.#ended % PEAK_SAMPLES] = ms;
    this.#excessesMs[this.#ended % SAMPLES] = Math.max(0, ms - wait.queuedMs - wait.allowanceMs);
    this.#ended++;
  }

  beginBackground(): Wait {
    const wait = this.#begin(0, 0);
    this.#background.add(wait);
    return wait;
  }

  endBackground(wait: Wait): void {
    if (!this.#background.delete(wait)) return;
    const ms = this.#ageOf(wait);
    if (ms > 0 && ms >= this.#backgroundPeakMs())
      this.#backgroundPeak = { ms, untilMs: this.#nowMs + BACKGROUND_PEAK_MS };
  }

  #backgroundPeakMs(): number {
    return this.#nowMs < this.#backgroundPeak.untilMs ? this.#backgroundPeak.ms : 0;
  }

  #begin(bytes: number, writeMs: number): Wait {
    // Count the wait from the next tick, which may come at once and so must not add a full interval.
    const wait = {
      sinceMs: this.#nowMs + this.#tickMs,
      queuedMs: 0,
      allowanceMs: Math.floor(bytes / MIB) * ALLOWANCE_MS_PER_MIB,
      writeMs,
    };
    this.onBegin();
    return wait;
  }

  #ageOf({ sinceMs }: Wait): number {
    return Math.max(0, this.#nowMs - sinceMs);
  }

  #longestOf(waits: Iterable<Wait>): number {
    let longestMs = 0;
    for (const wait of waits)
      longestMs = Math.max(longestMs, this.#ageOf(wait) - wait.queuedMs - wait.allowanceMs);
    return longestMs;
  }
}
