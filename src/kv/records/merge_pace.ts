/**
 * Decides when ticks merge the changes that indexes have buffered (`Follower.unmergedBytes`). Fast writes merge in large batches by
 * themselves, which is far cheaper. So ticks begin only when writes are slow or have paused, and end when those are fast again.
 */

const REVIEW_MS = 250;
/** Merging so many bytes at every review takes about a thirtieth of a core. */
const SLOW_BYTES = 32 * 1024;

export class MergePace {
  #reviewedAtMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  #isSlow = false;

  /** Whether the caller should write a tick that merges. */
  isDue(nowMs: number, unmergedBytes: number | null): boolean {
    if (unmergedBytes === null) {
      [this.#reviewedAtMs, this.#bytes, this.#isSlow] = [nowMs, 0, false];
      return false;
    }
    const reviews = (nowMs - this.#reviewedAtMs) / REVIEW_MS;
    if (reviews >= 1) {
      this.#isSlow = unmergedBytes - this.#bytes < reviews * SLOW_BYTES;
      [this.#reviewedAtMs, this.#bytes] = [nowMs, unmergedBytes];
    }
    return this.#isSlow;
  }
}
