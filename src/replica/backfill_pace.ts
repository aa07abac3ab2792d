/**
 * Spaces the ticks that add existing keys to a new index, so that clients' writes seldom queue behind one. While no client
 * writes, the ticks follow each other without a pause.
 *
 * A tick takes the same path as a client's write, so its latency shows how busy the processor and the disk are. The pause
 * is as long as that latency, which leaves clients at least half of the time. All groups of a node share one pace, because
 * they share one thread.
 */

const PAUSE_MS_MAX = 50;
/** The least pause, and the least time between the ticks of different groups. A tick takes about 1 ms of the node's thread. */
const SPACING_MS = 3;
/** Clients count as idle this long after their last write. */
const IDLE_AFTER_MS = 100;

export class BackfillPace {
  #hasNewWrite = false;
  #idleAtMs = Number.NEGATIVE_INFINITY;
  /** The latest time that a group was given for its next tick. */
  #nextSlotMs = Number.NEGATIVE_INFINITY;

  onClientWrite(): void {
    this.#hasNewWrite = true;
  }

  /** Call it when a tick was applied. Returns how long its group must wait before the next one. */
  pauseMs(proposedAtMs: number, nowMs: number): number {
    if (this.#hasNewWrite) this.#idleAtMs = nowMs + IDLE_AFTER_MS;
    this.#hasNewWrite = false;
    if (nowMs >= this.#idleAtMs) return 0;
    this.#nextSlotMs = Math.max(this.#nextSlotMs, nowMs) + SPACING_MS;
    const latencyMs = Math.min(PAUSE_MS_MAX, nowMs - proposedAtMs);
    return Math.max(latencyMs, this.#nextSlotMs - nowMs);
  }
}
