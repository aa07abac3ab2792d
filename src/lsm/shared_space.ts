/**
 * The disk space that the stores of one node share. A compaction keeps its inputs until its output is complete. If the stores
 * of many shards compacted at once on a disk that is nearly full, each would fail for lack of the space that the others hold.
 */

interface Request {
  readonly bytes: number;
  readonly onGranted: () => void;
}

export interface Claim {
  readonly isGranted: boolean;
  /** Gives the space back, or withdraws the claim. */
  readonly end: () => void;
}

export class SharedSpace {
  /** The owner keeps these two up to date. While `isShort`, the stores reclaim dead bytes at once, whatever that costs. */
  freeBytes = Number.POSITIVE_INFINITY;
  isShort = false;
  readonly #running = new Set<Request>();
  readonly #waiting = new Set<Request>();

  /** What compactions may write together. The rest is left to flushes and the log. */
  get compactionBytesMax(): number {
    return this.freeBytes / 2;
  }

  /**
   * Claims space for a compaction that writes up to `bytes`. One may always run.
   * @param onGranted Called when a claim that had to wait fits beside those that run.
   */
  claim(bytes: number, onGranted: () => void): Claim {
    const request = { bytes, onGranted };
    const isGranted = this.#waiting.size === 0 && this.#fits(bytes);
    (isGranted ? this.#running : this.#waiting).add(request);
    return { isGranted, end: () => this.#end(request) };
  }

  #end(request: Request): void {
    this.#waiting.delete(request);
    this.#running.delete(request);
    for (const next of this.#waiting) {
      if (!this.#fits(next.bytes)) return;
      this.#waiting.delete(next);
      this.#running.add(next);
      next.onGranted();
    }
  }

  #fits(bytes: number): boolean {
    const totalBytes = [...this.#running].reduce((sum, other) => sum + other.bytes, bytes);
    return this.#running.size === 0 || totalBytes <= this.compactionBytesMax;
  }
}
