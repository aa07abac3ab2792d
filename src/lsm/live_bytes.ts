/**
 * Lower and upper bounds on the live bytes in the tables, computed from table properties alone.
 *
 * The upper bound leaves out each table's share of tombstones and superseded records, and every table that a newer range
 * tombstone covers. The lower bound also leaves out each table that overlaps an older one, as if it held only overwrites
 * (RocksDB's `estimate-live-data-size`). With a single run the bounds are equal. Value tables count with their
 * estimated live share in both.
 */
import { compareBytes } from '../codec/bytes.ts';
import type { RangeTombstones } from './range_tombstones.ts';
import { firstEndingAfter, type KeySpan, type Table } from './table.ts';
import type { Version } from './version.ts';

export interface LiveBytes {
  readonly min: number;
  readonly max: number;
}

/** @param covers Range tombstones of memtables. */
export function liveBytes({ runs, valueTables }: Version, covers: readonly RangeTombstones[]): LiveBytes {
  const newer = [...covers];
  const live = new Map<Table, number>();
  for (const { tables } of runs) {
    for (const table of tables) {
      if (!newer.some((ranges) => coversAll(ranges, table)))
        live.set(table, liveShare(table) * table.sizeBytes);
    }
    for (const { readerOrNull } of tables) {
      if (readerOrNull !== null && readerOrNull.ranges !== null) newer.push(readerOrNull.ranges);
    }
  }
  let max = valueTables.reduce((sum, { sizeBytes, deadShare }) => sum + sizeBytes * (1 - deadShare), 0);
  let min = max;
  for (const bytes of live.values()) max += bytes;
  /** The tables counted so far, sorted and disjoint. */
  const counted: KeySpan[] = [];
  for (let at = runs.length - 1; at >= 0; at--) {
    for (const table of runs[at].tables) {
      const bytes = live.get(table);
      if (bytes === undefined) continue;
      const place = firstEndingAfter(counted, table.low);
      if (place < counted.length && compareBytes(counted[place].low, table.end) < 0) continue;
      counted.splice(place, 0, table);
      min += bytes;
    }
  }
  return { min: Math.round(min), max: Math.round(max) };
}

/** A damaged table counts as live. */
function liveShare({ readerOrNull }: Table): number {
  if (readerOrNull === null) return 1;
  const { records, tombstones, superseded } = readerOrNull.properties;
  return records === 0 ? 0 : Math.max(0, records - tombstones - superseded) / records;
}

function coversAll({ fragments }: RangeTombstones, { low, end }: KeySpan): boolean {
  let bound = low;
  for (const { gte, lt } of fragments) {
    if (compareBytes(lt, bound) <= 0) continue;
    if (compareBytes(gte, bound) > 0) return false;
    if (compareBytes(lt, end) >= 0) return true;
    bound = lt;
  }
  return false;
}
