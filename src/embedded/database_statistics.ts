/** An embedded store's statistics: the counters of its engine, log and tables, and the ratios derived from them. */
import type { StoreStatistics } from '../lsm/store.ts';

/** The counters of the engine and its log. */
interface EngineCounts {
  /** Size of the existing log segments. */
  readonly logBytes: number;
  /** Bytes written to the log, and log syncs, since the store was opened. */
  readonly logWrittenBytes: number;
  readonly logSyncs: number;
  /** How often writes waited for flushes or compactions, and for how long in total. */
  readonly stalls: number;
  readonly stalledMs: number;
  /** Writes that currently wait in a stall, or for the next event-loop turn. */
  readonly waitingWrites: number;
}

/** Counters start when the store is opened. A ratio is null while its divisor is zero. */
export interface DatabaseStatistics extends StoreStatistics, EngineCounts {
  /** Bytes written to log and tables per byte of keys and values. */
  readonly writeAmplification: number | null;
  /** Tables read per point lookup that missed the memtables. */
  readonly readAmplification: number | null;
  /** Upper bound on table bytes per live byte: see `liveBytes`. */
  readonly spaceAmplification: number | null;
  /** The fraction of lookups for absent keys that Bloom filters answered without reading the table. */
  readonly filterEffectiveness: number | null;
  readonly blockCacheHitRate: number | null;
}

export function databaseStatistics(store: StoreStatistics, engine: EngineCounts): DatabaseStatistics {
  const { writtenBytes, flushedBytes, mergedBytes, tableBytes, tableReads, liveBytes } = store;
  const { filterNegatives, filterTruePositives, filterFalsePositives } = store;
  const { blockCacheHits, blockCacheMisses } = store;
  return {
    ...store,
    ...engine,
    writeAmplification: ratio(engine.logWrittenBytes + flushedBytes + mergedBytes, writtenBytes),
    readAmplification: ratio(filterTruePositives + filterFalsePositives, tableReads),
    spaceAmplification: ratio(tableBytes, liveBytes.min),
    filterEffectiveness: ratio(filterNegatives, filterNegatives + filterFalsePositives),
    blockCacheHitRate: ratio(blockCacheHits, blockCacheHits + blockCacheMisses),
  };
}

function ratio(part: number, whole: number): number | null {
  return whole > 0 ? part / whole : null;
}
