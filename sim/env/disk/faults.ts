/** The fault rates and latencies of a simulated disk. All faults are off by default. */
export interface DiskFaults {
  /** How long a sync takes, of a file or a directory, in microseconds; drawn evenly. */
  readonly syncUs: LatencyRange;
  /** The share of syncs that take `longTailUs` instead. */
  readonly longTailPermille: number;
  readonly longTailUs: LatencyRange;
  /** The share of reads that fail with EIO. A retry may succeed. */
  readonly readErrorPerMillion: number;
  /** The share of appends that fail with EIO after a partial write. */
  readonly writeErrorPerMillion: number;
  /** The share of syncs that fail. Any part of their data may be stored, and no later sync makes the rest durable. */
  readonly syncErrorPerMillion: number;
  /** The share of modifying operations inside which the process crashes. */
  readonly crashInsidePerMillion: number;
  /** The limit on the total size of all files. Exceeding it gives ENOSPC. */
  readonly capacityBytes: number;
  /**
   * Returns each view as a copy, and fills it with 0xdb at the end of the event. This exposes code that keeps a view too
   * long.
   */
  readonly poisonViews: boolean;
}

export interface LatencyRange {
  readonly min: number;
  readonly max: number;
}

export const NO_DISK_FAULTS: DiskFaults = {
  syncUs: { min: 100, max: 1000 },
  longTailPermille: 0,
  longTailUs: { min: 10_000, max: 500_000 },
  readErrorPerMillion: 0,
  writeErrorPerMillion: 0,
  syncErrorPerMillion: 0,
  crashInsidePerMillion: 0,
  capacityBytes: Number.MAX_SAFE_INTEGER,
  poisonViews: false,
};
