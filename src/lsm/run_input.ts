/** The input of a flush or compaction, and the policy for keeping its records. */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import type { ExpiryRule } from './expiry.ts';
import type { Memtable } from './memtable.ts';
import { MemtableCursor } from './memtable_cursor.ts';
import { MergeCursor } from './merge_cursor.ts';
import type { RangeTombstone } from './range_tombstones.ts';
import type { Cursor } from './record.ts';
import { type OlderRuns, Retention } from './retention.ts';
import { type ReadableTable, RunCursor } from './run_cursor.ts';
import { firstEndingAfter, type KeySpan } from './table.ts';

export interface RunInput {
  /** Yields every version that may be kept. */
  readonly records: Cursor;
  readonly retention: Retention;
}

/** Context shared by flushes and compactions. It is plain data, so it can be sent to another thread. */
export interface InputContext {
  readonly below: readonly (readonly KeySpan[])[];
  readonly snapshots: readonly Index[];
  /** The expiry time stored in the tables, or 0 if nothing has expired. */
  readonly timeMs: number;
}

export function flushInput(memtable: Memtable, context: InputContext, rule: ExpiryRule | null): RunInput {
  const tombstones = memtable.rangeTombstones.toSet()?.toList() ?? [];
  const records = new MemtableCursor(memtable, context.snapshots.length === 0 ? 'newest' : 'all');
  return { records, retention: retentionOf(tombstones, context, rule) };
}

/**
 * @param runs The runs to merge, newest first.
 * @throws CorruptionError if a table could not be opened.
 */
export function mergeInput(
  runs: readonly (readonly ReadableTable[])[],
  context: InputContext,
  rule: ExpiryRule | null,
): RunInput {
  const tombstones = runs.flat().flatMap(({ reader }) => reader.ranges?.toList() ?? []);
  // Records keep their original checksums, so a later lookup still detects corruption that happened in memory.
  const records = new MergeCursor(runs.map((tables) => new RunCursor(tables, 'none')));
  return { records, retention: retentionOf(tombstones, context, rule) };
}

function retentionOf(
  tombstones: readonly RangeTombstone[],
  { below, snapshots, timeMs }: InputContext,
  rule: ExpiryRule | null,
): Retention {
  const expiry = rule === null ? null : { rule, timeMs };
  return new Retention({ snapshots, tombstones, below: olderRunsFromSpans(below), expiry });
}

/** Uses only the tables' key ranges, without reading them. */
function olderRunsFromSpans(runs: readonly (readonly KeySpan[])[]): OlderRuns {
  return {
    mayHold: (gte, lt) => {
      for (const tables of runs) {
        const table = tables[firstEndingAfter(tables, gte)];
        if (table === undefined) continue;
        if (lt === null ? compareBytes(table.low, gte) <= 0 : compareBytes(table.low, lt) < 0) return true;
      }
      return false;
    },
  };
}
