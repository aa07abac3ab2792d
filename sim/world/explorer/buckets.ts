/**
 * Each explorer owns two buckets. No other client writes there, so their contents are known exactly. When the outcome of a
 * write is unknown, the explorer abandons both and takes new ones.
 */

/** The number of buckets that SELECT can reach, besides the default bucket. */
const DATABASES = 15;
const DATABASES_EACH = 5;

export interface OwnBuckets {
  readonly main: string;
  /** The second bucket. It is a numbered database that SELECT can reach, as long as one is free. */
  readonly side: string;
}

/** `explorer` counts from 1. `generation` is how often that explorer has abandoned its buckets for new ones. */
export function ownBuckets(explorer: number, generation: number): OwnBuckets {
  const database = (explorer - 1) * DATABASES_EACH + generation + 1;
  const main = `e${explorer}.${generation}`;
  const isSelectable = generation < DATABASES_EACH && database <= DATABASES;
  return { main, side: isSelectable ? `db${database}` : `${main}.side` };
}

export function isExplorerBucket(bucket: string): boolean {
  return /^(db|e)\d/.test(bucket);
}
