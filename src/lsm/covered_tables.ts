/** Finds tables that lie wholly under range tombstones of a newer run. They can be deleted without being read. */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import { isWithin, type KeySpan, type Table } from './table.ts';
import type { Run } from './version.ts';

export function coveredTables(runs: readonly Run[], visible: Index): Table[] {
  const covered = new Set<Table>();
  for (const [at, run] of runs.slice(0, -1).entries()) {
    for (const { low, end } of deletedSpans(run, visible)) {
      for (const table of runs.slice(at + 1).flatMap((older) => older.overlapping(low, end))) {
        // Skip damaged tables, which a repair will replace.
        if (table.damage === null && isWithin(table, low, end)) covered.add(table);
      }
    }
  }
  return [...covered];
}

/** The run's range tombstones, joined where they touch: compaction cuts them at table boundaries. */
function deletedSpans({ tables }: Run, visible: Index): KeySpan[] {
  const spans: KeySpan[] = [];
  for (const { damage, readerOrNull } of tables) {
    if (damage !== null) continue;
    for (const { gte, lt, sequences } of readerOrNull?.ranges?.fragments ?? []) {
      if (sequences[sequences.length - 1] > visible) continue;
      const last = spans.at(-1);
      if (last === undefined || compareBytes(last.end, gte) < 0) spans.push({ low: gte, end: lt });
      else spans[spans.length - 1] = { low: last.low, end: lt };
    }
  }
  return spans;
}
