/**
 * Chooses the next compaction. These functions only read a version.
 *
 * Levelled (as in LevelDB and RocksDB): level 0 is due at `mergeAtTables` runs, and level i above `levelBytes * levelGrowth
 * ^ (i - 1)` bytes. The level that exceeds its limit by the largest factor goes first. All of level 0 is merged with the
 * tables it overlaps in level 1. From a deeper level, the table with the least overlap for its size goes down. Tables that
 * overlap nothing are moved without being rewritten.
 *
 * Size-tiered (like RocksDB's universal compaction): a merge is due at `mergeAtTables` runs. All runs are merged if the
 * newer ones together are twice as large as the oldest. Otherwise the newest runs are merged, as long as the next run is no
 * larger than their sum, and at least two.
 *
 * When nothing else is due, a table with many expired values is rewritten in place. `reclaimer.ts` requests further jobs.
 *
 * Only runs adjacent in age are merged, and the result replaces the oldest. So a newer run always has the newer version of a
 * key.
 */

import { rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { coveredTables } from './covered_tables.ts';
import type { DeadSpot } from './dead_bytes.ts';
import type { StoreSettings } from './store_options.ts';
import type { Table } from './table.ts';
import { keyAfter } from './table_format.ts';
import { valueDebtBytes } from './value_debt.ts';
import type { Run, Version } from './version.ts';

/** Levels 0 to 6. With the default limits the last one is larger than any disk. */
export const LEVELS = 7;
/** Size-tiered: all runs are merged once the newer runs together are this many times as large as the oldest. */
const SPACE_AMPLIFICATION_MAX = 2;
/** Level-0 tables below 1/8 of `tableBytes` are merged even if they could move, or many small tables would pile up. */
const MOVED_PART = 8;
/** A table is rewritten when 1/4 of its records have expired. */
const EXPIRED_PART = 4;
/** A table that overlaps no more than this many is not cut to save space. */
const OVERLAP_UNCUT_MAX = size('uncut-overlap-tables', 2, 1);

export interface Compaction {
  /** One list of tables for each input run, newest first. */
  readonly inputs: readonly (readonly Table[])[];
  /** The level and run number of the output. */
  readonly level: number;
  readonly run: number;
  /** The older runs, which are not compacted. */
  readonly below: readonly Run[];
  /**
   * `move`: the inputs change level without being rewritten. `drop`: the inputs are deleted unread. `values`: the inputs are
   * value tables, whose live values are copied. `dead-values`: those value tables that prove wholly dead are deleted.
   */
  readonly kind: 'merge' | 'move' | 'drop' | 'values' | 'dead-values';
  /** No output table may span this key. */
  readonly cutAt?: Uint8Array;
}

/** Determines which values a compaction may drop as expired. */
export interface ExpiryCutoff {
  /** Values that expire at or before this time have expired. 0 means none has. */
  readonly timeMs: number;
  /** Records at or below this sequence number may be visible to a snapshot, and are kept. */
  readonly heldSequence: Index;
}

export function chooseCompaction(
  version: Version,
  options: StoreSettings,
  expired: ExpiryCutoff,
): Compaction | null {
  const choice =
    options.compaction === 'levelled'
      ? chooseLevelled(version, options)
      : chooseTiered(version.runs, options);
  return choice ?? chooseExpired(version.runs, expired);
}

/**
 * Deletes the tables that range tombstones hide from every reader.
 * @param visible The sequence number of the oldest snapshot.
 */
export function chooseDrop({ runs }: Version, visible: Index): Compaction | null {
  const covered = coveredTables(runs, visible);
  return covered.length === 0 ? null : { inputs: [covered], level: 0, run: 0, below: [], kind: 'drop' };
}

/**
 * The next job that brings a dead record closer to being dropped. Null once its table is replaced, or if damage blocks the
 * job.
 *
 * Levelled: the newest table that spans the key goes down one level, so the shadowing record eventually meets the dead one.
 * Every job moves data down or replaces the table, which bounds the number of jobs. Size-tiered: all runs are merged.
 */
export function chooseForDeadSpot(
  { runs }: Version,
  options: StoreSettings,
  { table, key }: DeadSpot,
): Compaction | null {
  const home = runs.findIndex(({ tables }) => tables.includes(table));
  if (home < 0 || table.damage !== null) return null;
  if (options.compaction === 'size-tiered' && runs.length > 1) {
    return runs.every(({ tables }) => isReadable(tables)) ? mergeRuns(runs, runs.length) : null;
  }
  const over = (run: Run): Table[] => run.overlapping(key, keyAfter(key));
  const newest = runs.find((run) => over(run).length > 0) ?? runs[home];
  const hasOlder = runs.slice(home + 1).some((run) => run.overlapping(table.low, table.end).length > 0);
  if (newest === runs[home] && !hasOlder) return rewrite(table, runs, home);
  if (newest.level > 0) return pushDown(newest, runs, over(newest));
  const levelZero = runs.filter(({ level }) => level === 0);
  return mergeLevelZero(levelZero, runs, options);
}

/**
 * Replaces a levelled merge of more than `bytesMax` by a smaller step towards it, if there is one. A merge keeps its inputs
 * until its output is complete, and one small table of tombstones may overlap a whole level.
 *
 * - Level 0 goes down oldest run first. Before that, a level 1 above its limit is relieved.
 * - A deeper table is first cut in two, so that each half overlaps half as many tables.
 */
export function fitCompaction(
  job: Compaction,
  { runs }: Version,
  options: StoreSettings,
  bytesMax: number,
): Compaction {
  const shrink = (choice: Compaction): Compaction => {
    const { inputs, level, kind } = choice;
    const bytes = inputs.flat().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    if (kind !== 'merge' || level === 0 || inputs.length < 2 || bytes <= bytesMax) return choice;
    if (level > 1) return halve(choice, runs) ?? choice;
    const first = runs.find((run) => run.level === 1);
    const oldest = runs.filter((run) => run.level === 0).slice(1 - inputs.length);
    let smaller = first !== undefined && first.sizeBytes > options.levelBytes ? pushDown(first, runs) : null;
    if (oldest.length > 1) smaller ??= mergeLevelZero(oldest.slice(1), runs, options);
    return smaller === null ? choice : shrink(smaller);
  };
  return options.compaction === 'levelled' ? shrink(job) : job;
}

function halve({ inputs: [[table], overlapped] }: Compaction, runs: readonly Run[]): Compaction | null {
  if (overlapped.length <= OVERLAP_UNCUT_MAX.value) return null;
  rarely('a table is cut so that its merge fits the disk');
  const at = runs.findIndex(({ tables }) => tables.includes(table));
  return { ...rewrite(table, runs, at), cutAt: overlapped[overlapped.length >> 1].low };
}

/** Merges all tables into one run. Null if that would gain nothing. */
export function compactAll(
  version: Version,
  options: StoreSettings,
  { timeMs }: ExpiryCutoff,
): Compaction | null {
  const { runs } = version;
  const [only] = runs;
  if (only === undefined || (runs.length === 1 && isClean(only, timeMs))) return null;
  const deepest = runs[runs.length - 1].level;
  return {
    inputs: runs.map(({ tables }) => tables),
    level: options.compaction === 'levelled' ? Math.max(1, deepest) : deepest,
    run: only.number,
    below: [],
    kind: 'merge',
  };
}

/** Compaction debt: the bytes by which the levels and the dead values exceed their limits. */
export function debtBytes(version: Version, options: StoreSettings): number {
  let debt = valueDebtBytes(version);
  if (options.compaction !== 'levelled') return debt;
  for (const run of version.runs) {
    if (run.level > 0) debt += Math.max(0, run.sizeBytes - levelBytesLimit(run.level, options));
  }
  return debt;
}

/** The number of runs that await compaction: those of level 0, or all runs when size-tiered. */
export function pendingRuns(version: Version, { compaction }: StoreSettings): number {
  const { runs } = version;
  return compaction === 'levelled' ? runs.filter(({ level }) => level === 0).length : runs.length;
}

function levelBytesLimit(level: number, { levelBytes, levelGrowth }: StoreSettings): number {
  return levelBytes * levelGrowth ** (level - 1);
}

function chooseLevelled(version: Version, options: StoreSettings): Compaction | null {
  const { runs } = version;
  const newest = runs.filter(({ level }) => level === 0);
  const due = runs
    .filter(({ level }) => level > 0 && level < LEVELS - 1)
    .map((run) => ({ run, score: run.sizeBytes / levelBytesLimit(run.level, options) }));
  const [first] = newest;
  if (first !== undefined) due.push({ run: first, score: newest.length / options.mergeAtTables });
  due.sort((a, b) => b.score - a.score);
  for (const { run, score } of due) {
    // Level 0 needs compaction as soon as it reaches its limit, a deeper level only when it exceeds its limit.
    if (score < 1 || (score === 1 && run.level > 0)) break;
    const choice = run.level === 0 ? mergeLevelZero(newest, runs, options) : pushDown(run, runs);
    if (choice !== null) return choice;
  }
  return null;
}

function mergeLevelZero(
  newest: readonly Run[],
  runs: readonly Run[],
  options: StoreSettings,
): Compaction | null {
  const tables = newest.flatMap((run) => run.tables);
  const low = tables.map((table) => table.low).reduce((a, b) => (compareBytes(a, b) <= 0 ? a : b));
  const end = tables.map((table) => table.end).reduce((a, b) => (compareBytes(a, b) >= 0 ? a : b));
  const overlapped = runs.find(({ level }) => level === 1)?.overlapping(low, end) ?? [];
  if (isReadable(tables) && isReadable(overlapped)) {
    const kind = overlapped.length === 0 && areMovable(tables, options) ? 'move' : 'merge';
    if (kind === 'move') sometimes('level 0 moves down without a rewrite');
    return {
      inputs: [...newest.map((run) => run.tables), overlapped],
      level: 1,
      run: 0,
      below: runs.filter(({ level }) => level > 1),
      kind,
    };
  }
  // The runs that are newer than the damaged one can still be merged with each other.
  const damaged = newest.findIndex((run) => !isReadable(run.tables));
  const count = damaged < 0 ? newest.length : damaged;
  return count >= Math.max(2, options.mergeAtTables) ? mergeRuns(runs, count) : null;
}

function areMovable(tables: readonly Table[], { tableBytes }: StoreSettings): boolean {
  const sorted = [...tables].sort((a, b) => compareBytes(a.low, b.low));
  return sorted.every((table, at) => {
    const isApart = at === 0 || compareBytes(sorted[at - 1].end, table.low) <= 0;
    return isApart && MOVED_PART * table.sizeBytes >= tableBytes && hasNoDeadRecords(table);
  });
}

/** Picks the candidate that is cheapest, for its size, to push down one level. */
function pushDown(run: Run, runs: readonly Run[], candidates = run.tables): Compaction | null {
  const next = runs.find(({ level }) => level === run.level + 1);
  let best: { readonly table: Table; readonly overlapped: readonly Table[]; readonly cost: number } | null =
    null;
  for (const table of candidates) {
    const overlapped = next?.overlapping(table.low, table.end) ?? [];
    if (table.damage !== null || !isReadable(overlapped)) continue;
    const cost = overlapped.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) / Math.max(1, table.sizeBytes);
    if (best === null || cost < best.cost) best = { table, overlapped, cost };
  }
  if (best === null) return null;
  const { table, overlapped } = best;
  return {
    inputs: [[table], overlapped],
    level: run.level + 1,
    run: 0,
    below: runs.filter(({ level }) => level > run.level + 1),
    kind: overlapped.length === 0 ? 'move' : 'merge',
  };
}

function chooseTiered(all: readonly Run[], options: StoreSettings): Compaction | null {
  const damaged = all.findIndex((run) => !isReadable(run.tables));
  const runs = damaged < 0 ? all : all.slice(0, damaged);
  if (runs.length < Math.max(2, options.mergeAtTables)) return null;
  const oldest = runs[runs.length - 1].sizeBytes;
  const newer = runs.slice(0, -1).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  if (newer >= SPACE_AMPLIFICATION_MAX * oldest) return mergeRuns(all, runs.length);
  let count = 1;
  let bytes = runs[0].sizeBytes;
  while (count < runs.length && runs[count].sizeBytes <= bytes) bytes += runs[count++].sizeBytes;
  return mergeRuns(all, Math.max(2, count));
}

/**
 * Picks a table in which many values have an expiry time, and all those times have passed. The rewrite drops these values,
 * so no table is picked twice.
 */
function chooseExpired(runs: readonly Run[], { timeMs, heldSequence }: ExpiryCutoff): Compaction | null {
  if (timeMs === 0) return null;
  for (const [at, { tables }] of runs.entries()) {
    for (const table of tables) {
      const properties = table.damage === null ? table.readerOrNull?.properties : undefined;
      if (properties === undefined) continue;
      const { records, expiring, lastExpiryMs, minSequence } = properties;
      if (expiring === 0 || lastExpiryMs > timeMs || EXPIRED_PART * expiring < records) continue;
      if (minSequence <= heldSequence) continue;
      sometimes('an expired table is rewritten');
      return rewrite(table, runs, at);
    }
  }
  return null;
}

function rewrite(table: Table, runs: readonly Run[], at: number): Compaction {
  const { level, number } = runs[at];
  return { inputs: [[table]], level, run: number, below: runs.slice(at + 1), kind: 'merge' };
}

/** Merges the newest runs; the result takes the place of the oldest of them. */
function mergeRuns(runs: readonly Run[], count: number): Compaction {
  const merged = runs.slice(0, count);
  const oldest = merged[count - 1];
  return {
    inputs: merged.map(({ tables }) => tables),
    level: oldest.level,
    run: oldest.number,
    below: runs.slice(count),
    kind: 'merge',
  };
}

function isReadable(tables: readonly Table[]): boolean {
  return tables.every(({ damage }) => damage === null);
}

/** True if the run has no deleted, superseded or expired records. */
function isClean({ tables }: Run, timeMs: number): boolean {
  return tables.every((table) => {
    const { expiring, firstExpiryMs } = table.reader.properties;
    return hasNoDeadRecords(table) && (expiring === 0 || firstExpiryMs > timeMs);
  });
}

function hasNoDeadRecords({ reader: { properties } }: Table): boolean {
  const { tombstones, superseded, rangeTombstones } = properties;
  return tombstones + superseded + rangeTombstones === 0;
}
