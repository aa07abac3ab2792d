/** Counts durations in fixed buckets. Recording allocates nothing, so it stays on in every node. */

/** Inclusive upper bounds. One more bucket takes everything above. */
export const BOUNDS_MS: readonly number[] = [
  0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000,
];

export class Histogram {
  count = 0;
  sumMs = 0;
  readonly #buckets = new Float64Array(BOUNDS_MS.length + 1);

  /** Caches the last bucket, because all commands of a batch report the same duration. */
  #lastMs = 0;
  #lastBucket = 0;

  add(ms: number, times = 1): void {
    if (ms !== this.#lastMs) {
      let bucket = 0;
      while (bucket < BOUNDS_MS.length && ms > BOUNDS_MS[bucket]) bucket++;
      this.#lastMs = ms;
      this.#lastBucket = bucket;
    }
    this.#buckets[this.#lastBucket] += times;
    this.count += times;
    this.sumMs += ms * times;
  }

  /** Adds the samples of another. */
  include(other: Histogram): void {
    for (let at = 0; at < this.#buckets.length; at++) this.#buckets[at] += other.#buckets[at];
    this.count += other.count;
    this.sumMs += other.sumMs;
  }

  /** The number of samples at or below each bound, followed by the total. */
  cumulative(): number[] {
    let count = 0;
    return Array.from(this.#buckets, (more) => {
      count += more;
      return count;
    });
  }
}
