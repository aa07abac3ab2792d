/** The options and statistics of a store. `docs/tuning.md` explains the limits. */

import { EnvelopeError } from '../base/errors.ts';
import type { Clock } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import { DirectorySync } from '../io/directory_sync.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { BlockCache } from './block_cache.ts';
import type { ExpiryRule } from './expiry.ts';
import type { LiveBytes } from './live_bytes.ts';
import { checkOptions } from './option_limits.ts';
import { ResidentBudget } from './resident_budget.ts';
import type { RunBuilder } from './run_builder.ts';
import type { SharedSpace } from './shared_space.ts';

/**
 * - `levelled`: least space and fastest reads. Data is rewritten about ten times per level.
 * - `size-tiered`: merges runs of similar size. Fewer rewrites, but more space and slower reads.
 */
export type CompactionStrategy = 'levelled' | 'size-tiered';

export interface StoreOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** A memtable that has grown to this many bytes is flushed. */
  readonly memtableBytes?: number;
  /** Hot collections and JSON documents stay decoded in this much memory. Their garbage may take two to three times as much again. */
  readonly residentBytes?: number;
  /** Takes the place of `residentBytes` if several stores share that memory. */
  readonly residents?: ResidentBudget;
  /** Data blocks are closed when they reach this many bytes. */
  readonly blockBytes?: number;
  /** Values of at least this many bytes are kept apart from their keys, so that compactions do not rewrite them. */
  readonly largeValueBytes?: number;
  /** How many records lie between two restart points of a block. */
  readonly restartInterval?: number;
  /** 0 disables the Bloom filter. */
  readonly filterBitsPerKey?: number;
  /** `writable` is false while this many memtables await their flush. */
  readonly immutableMemtablesMax?: number;
  readonly compaction?: CompactionStrategy;
  /** A compaction starts at this many runs: in level 0 when levelled, in total when size-tiered. */
  readonly mergeAtTables?: number;
  /** A table ends when its data reach this many bytes. */
  readonly tableBytes?: number;
  /** Levelled: the target size of level 1. */
  readonly levelBytes?: number;
  /** Levelled: how many times as much each level may hold as the one above it. */
  readonly levelGrowth?: number;
  /** The run counts (in level 0, or in total when size-tiered) at which `pressure` becomes `slow` and `stop`. */
  readonly slowAtRuns?: number;
  readonly stopAtRuns?: number;
  /** The compaction debts at which `pressure` becomes `slow` and `stop`. */
  readonly slowAtDebtBytes?: number;
  readonly stopAtDebtBytes?: number;
  /** How many bytes of records a flush or compaction processes before it yields. */
  readonly stepBytes?: number;
  /** The retry interval for background work when the disk is full. */
  readonly outOfSpaceRetryMs?: number;
  /**
   * How to handle a damaged table. `refuse`: the store does not open, or its background work stops. `quarantine`: reads of
   * the table's keys fail, and everything else keeps working.
   */
  readonly damagedTables?: 'refuse' | 'quarantine';
  /**
   * Size of the block cache for point reads. 0 disables it. It helps when files cannot be mapped, and saves repeated
   * decompression. Default: 32 MiB with compression, otherwise 0.
   */
  readonly blockCacheBytes?: number;
  /** How fast the scrubber reads tables. 0 disables it. */
  readonly scrubBytesPerSecond?: number;
  /** After this long with few or no writes, the store looks for dead bytes and compacts them away. 0 disables that. */
  readonly reclaimAfterMs?: number;
  /** Keeps the last flushed memtable for `findRecent`, also while writes are slow. */
  readonly keepsFlushed?: boolean;
  /** The free space of the disk, if the owner watches it. */
  readonly space?: SharedSpace;
  /** Timers for the reclaimer, which need not keep the process alive. Default: `clock`. */
  readonly idleClock?: Pick<Clock, 'after'> | undefined;
  /** An iterator that skips this many consecutive dead keys records the range for later iterators. */
  readonly deadRunKeys?: number;
  /** Writes tables on another thread. If null, the store's own thread writes them in steps. */
  readonly runBuilder?: RunBuilder | null;
  /** The rule that lets compactions drop expired values, or null for none. A `runBuilder` must use the same rule. */
  readonly expiry?: ExpiryRule | null;
  /** The name of the compression for new tables, from `compressions`, or null for none. */
  readonly compression?: string | null;
  /** The available compressions. Tables that use another cannot be read. A `runBuilder` must have the same list. */
  readonly compressions?: readonly Compression[];
}

/**
 * Whether writers should back off. `slow`: compaction is falling behind, and a millisecond's wait per batch lets it catch
 * up. `stop`: `writable` is false.
 */
export type WritePressure = 'none' | 'slow' | 'stop';

export interface CompactionProgress {
  /** The output level. */
  readonly level: number;
  readonly inputBytes: number;
  /** Approximate input bytes read so far. Overestimated for compressed tables. */
  readonly doneBytes: number;
  /** True if a caller requested a merge of all tables. */
  readonly isOfAll: boolean;
}

export interface LevelStatistics {
  readonly level: number;
  readonly runs: number;
  readonly tables: number;
  readonly bytes: number;
}

/** The options with defaults filled in, plus the block cache and directory sync that the store's parts share. */
export type StoreSettings = Omit<StoreOptions, 'compression'> &
  Omit<typeof DEFAULTS, 'compression'> & {
    readonly compression: Compression | null;
    readonly blockCache: BlockCache | null;
    readonly names: DirectorySync;
    readonly residents: ResidentBudget;
  };

export interface StoreStatistics {
  readonly tables: number;
  readonly tableBytes: number;
  /** The part of `tables` and `tableBytes` that holds large values. It belongs to no level. */
  readonly valueTables: number;
  readonly valueTableBytes: number;
  readonly memtableBytes: number;
  /** The resident set's size, its limit, and the records evicted for room. Stores that share `residents` share these too. */
  readonly residentBytes: number;
  readonly residentBytesMax: number;
  readonly residentEvictions: number;
  readonly flushes: number;
  /** How many compactions wrote tables, and how many tables were only moved down a level. */
  readonly merges: number;
  readonly moves: number;
  /** Key and value bytes written by callers since the store was opened. */
  readonly writtenBytes: number;
  /** Table bytes written by flushes and by compactions. Their sum divided by `writtenBytes` is the write amplification. */
  readonly flushedBytes: number;
  readonly mergedBytes: number;
  /** Records in tables and memtables, superseded ones and tombstones included. */
  readonly entries: number;
  readonly tombstones: number;
  readonly rangeTombstones: number;
  readonly levels: readonly LevelStatistics[];
  /** Memory used by the indexes and filters of all open tables. */
  readonly indexBytes: number;
  readonly filterBytes: number;
  /** The bytes by which the levels exceed their target sizes. */
  readonly debtBytes: number;
  /** Running flushes and compactions, 0 to 2. At 0, no work is due. */
  readonly backgroundJobs: number;
  readonly pressure: WritePressure;
  readonly snapshots: number;
  readonly quarantinedTables: number;
  /** Lookups of blocks in the block cache, and bytes in it. */
  readonly blockCacheHits: number;
  readonly blockCacheMisses: number;
  readonly blockCacheBytes: number;
  /** Bytes that the scrubber has read, and its completed passes. */
  readonly scrubbedBytes: number;
  readonly scrubs: number;
  /** Point reads that missed the memtables, and the Bloom filters' results: see `ReadCounters`. */
  readonly tableReads: number;
  readonly filterNegatives: number;
  readonly filterTruePositives: number;
  readonly filterFalsePositives: number;
  /** Bounds on the live part of `tableBytes`. See `live_bytes.ts`. */
  readonly liveBytes: LiveBytes;
  readonly isFlushing: boolean;
  readonly compaction: CompactionProgress | null;
}

const KIB = 1024;
const MIB = 1024 * KIB;
const GIB = 1024 * MIB;
export const DEFAULTS = {
  memtableBytes: 16 * MIB,
  residentBytes: 32 * MIB,
  blockBytes: 4 * KIB,
  largeValueBytes: 8 * KIB,
  restartInterval: 16,
  filterBitsPerKey: 10,
  immutableMemtablesMax: 2,
  compaction: 'levelled' as CompactionStrategy,
  mergeAtTables: 4,
  tableBytes: 32 * MIB,
  levelBytes: 64 * MIB,
  levelGrowth: 10,
  slowAtRuns: 12,
  stopAtRuns: 24,
  slowAtDebtBytes: GIB,
  stopAtDebtBytes: 4 * GIB,
  stepBytes: 64 * KIB,
  outOfSpaceRetryMs: 1000,
  damagedTables: 'refuse' as 'refuse' | 'quarantine',
  blockCacheBytes: 0,
  scrubBytesPerSecond: 0,
  reclaimAfterMs: 5000,
  keepsFlushed: false,
  deadRunKeys: 16,
  runBuilder: null as RunBuilder | null,
  expiry: null as ExpiryRule | null,
  compression: null as string | null,
  compressions: [] as readonly Compression[],
};
/** With compression the block cache is on by default, to avoid decompressing hot blocks repeatedly. */
const BLOCK_CACHE_WITH_COMPRESSION_BYTES = 32 * MIB;

/** @throws EnvelopeError `INVALID` if an option is out of range or the compression is unknown. */
export function settingsOf(options: StoreOptions): StoreSettings {
  const settings = { ...DEFAULTS, ...options };
  checkOptions(settings);
  const { disk, directory } = settings;
  const compression = compressionOf(settings);
  const blockCacheBytes = blockCacheBytesOf(options);
  const blockCache = blockCacheBytes > 0 ? new BlockCache(blockCacheBytes) : null;
  const residents = options.residents ?? new ResidentBudget(settings.residentBytes);
  return {
    blockCache,
    ...settings,
    residents,
    compression,
    blockCacheBytes,
    names: new DirectorySync(disk, directory),
  };
}

export function blockCacheBytesOf({
  blockCacheBytes,
  compression = null,
}: Pick<StoreOptions, 'blockCacheBytes' | 'compression'>): number {
  return (
    blockCacheBytes ?? (compression === null ? DEFAULTS.blockCacheBytes : BLOCK_CACHE_WITH_COMPRESSION_BYTES)
  );
}

function compressionOf({ compression: name, compressions }: typeof DEFAULTS): Compression | null {
  if (name === null) return null;
  const found = compressions.find((one) => one.name === name);
  if (found !== undefined) return found;
  const known = compressions.map((one) => one.name).join(', ');
  throw new EnvelopeError('INVALID', `no compression is named '${name}' here: there are ${known || 'none'}`);
}
