/** Counts point reads in tables, and how well the Bloom filters served them, since the store was opened. */
export class ReadCounters {
  /** Reads that missed the memtables while the store had tables. */
  reads = 0;
  /** The filter ruled the key out, which saved a block lookup. */
  filterNegatives = 0;
  /** The filter matched or was absent, and the table holds the key. */
  filterTruePositives = 0;
  /** The filter matched or was absent, but the table holds no visible version of the key. */
  filterFalsePositives = 0;
}

/** A sink for reads that should not appear in the statistics. */
export const UNCOUNTED = new ReadCounters();
