/**
 * The buckets that explorers own: nobody else writes there, so what they hold is known exactly. Each explorer has two at a
 * time, and leaves both for new ones when the outcome of a write is not known.
 */

/** SELECT knows so many, beside the default one. */
const DATABASES = 15;
const DATABASES_EACH = 5;

export interface OwnBuckets {
  readonly main: string;
  /** One of those that SELECT knows, as long as there are any. */
  readonly side: string;
}

/** @param explorer From 1. @param generation From 0. */
export function ownBuckets(explorer: number, generation: number): OwnBuckets {
  const database = (explorer - 1) * DATABASES_EACH + generation + 1;
  const main = `e${explorer}.${generation}`;
  const isSelectable = generation < DATABASES_EACH && database <= DATABASES;
  return { main, side: isSelectable ? `db${database}` : `${main}.side` };
}

export function isOfExplorer(bucket: string): boolean {
  return /^(db|e)\d/.test(bucket);
}
