/** Collects a store's statistics from its parts. */
import type { BackgroundWork } from './background_work.ts';
import { debtBytes } from './compaction.ts';
import { liveBytes } from './live_bytes.ts';
import type { Memtables } from './memtables.ts';
import type { ReadCounters } from './read_counters.ts';
import type { LevelStatistics, StoreSettings, StoreStatistics } from './store_options.ts';

export function statisticsOf(
  settings: StoreSettings,
  all: Memtables,
  background: BackgroundWork,
  reads: ReadCounters,
): StoreStatistics {
  const { flusher, compactor, scrubber } = background;
  const { version } = background.tables;
  const { valueTables } = version;
  const memtables = all.list();
  const totals = {
    tables: valueTables.length,
    tableBytes: version.sizeBytes,
    valueTables: valueTables.length,
    valueTableBytes: valueTables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    memtableBytes: 0,
    entries: 0,
    tombstones: 0,
    rangeTombstones: 0,
    quarantinedTables: version.quarantined.length,
    indexBytes: valueTables.reduce((sum, { readerOrNull }) => sum + (readerOrNull?.indexBytes ?? 0), 0),
    filterBytes: 0,
  };
  for (const { entries, usedBytes } of memtables) {
    totals.entries += entries;
    totals.memtableBytes += usedBytes;
  }
  const levels = new Map<number, LevelStatistics>();
  for (const { level, tables, sizeBytes } of version.runs) {
    const before = levels.get(level) ?? { level, runs: 0, tables: 0, bytes: 0 };
    levels.set(level, {
      level,
      runs: before.runs + 1,
      tables: before.tables + tables.length,
      bytes: before.bytes + sizeBytes,
    });
    totals.tables += tables.length;
    for (const { readerOrNull } of tables) {
      const properties = readerOrNull?.properties;
      totals.entries += properties?.records ?? 0;
      totals.tombstones += properties?.tombstones ?? 0;
      totals.rangeTombstones += properties?.rangeTombstones ?? 0;
      totals.indexBytes += readerOrNull?.indexBytes ?? 0;
      totals.filterBytes += readerOrNull?.filterBytes ?? 0;
    }
  }
  const { blockCache, residents } = settings;
  const covers = memtables.flatMap(({ rangeTombstones }) => rangeTombstones.toSet() ?? []);
  return {
    ...totals,
    writtenBytes: all.writtenBytes,
    residentBytes: residents.usedBytes,
    residentBytesMax: residents.bytesMax,
    residentEvictions: residents.evictions,
    flushes: flusher.flushes,
    flushedBytes: flusher.flushedBytes,
    merges: compactor.merges,
    moves: compactor.moves,
    mergedBytes: compactor.mergedBytes,
    backgroundJobs: (flusher.isBusy ? 1 : 0) + (compactor.isBusy ? 1 : 0),
    pressure: background.pressure,
    snapshots: background.heldSnapshots.length,
    scrubbedBytes: scrubber?.bytes ?? 0,
    scrubs: scrubber?.passes ?? 0,
    tableReads: reads.reads,
    filterNegatives: reads.filterNegatives,
    filterTruePositives: reads.filterTruePositives,
    filterFalsePositives: reads.filterFalsePositives,
    isFlushing: flusher.isBusy,
    compaction: compactor.progress,
    levels: [...levels.values()],
    liveBytes: liveBytes(version, covers),
    debtBytes: debtBytes(version, settings),
    blockCacheHits: blockCache?.hits ?? 0,
    blockCacheMisses: blockCache?.misses ?? 0,
    blockCacheBytes: blockCache?.bytes ?? 0,
  };
}
