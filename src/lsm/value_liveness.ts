/**
 * Decides whether a large value is live, by looking up its key. A value is live while some reader's version of the key refers
 * to it. A dead value stays dead, because only a visible reference can be copied. So lookups at different times can be mixed.
 */
import { CorruptionError, DiskError } from '../base/errors.ts';
import { equalBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';
import type { Memtable } from './memtable.ts';
import { UNCOUNTED } from './read_counters.ts';
import { ALL_VISIBLE } from './record.ts';
import { findInMemtables, findInRuns } from './store_reads.ts';
import type { Table } from './table.ts';
import type { TableReader } from './table_reader.ts';
import { ValuePlace } from './value_place.ts';
import { decodeReference } from './value_reference.ts';
import type { Version } from './version.ts';

export interface Readers {
  readonly version: Version;
  /** Leave them out to decide on removing a value: after a crash, replaying their entries may need it. */
  readonly memtables: readonly Memtable[];
  readonly snapshots: readonly Index[];
}

/** Reads the value only if its key has several in the table. A value counts as live if a lookup fails. */
export function isValueLive(
  { version, memtables, snapshots }: Readers,
  table: Table,
  block: number,
): boolean {
  const { reader } = table;
  const key = reader.keysOf(block).to;
  const place = new ValuePlace();
  const refersToIt = (visible: Index): boolean => {
    let found = findInMemtables(memtables, key, visible, place);
    if (found === 'nothing') found = findInRuns(version.runs, key, visible, UNCOUNTED, place);
    if (found !== 'reference') return false;
    const { valueId, sequence } = decodeReference(place.record);
    if (version.valueTableOf(valueId) !== table) return false;
    return !hasOtherVersions(reader, block, key) || sequenceIn(reader, block) === sequence;
  };
  try {
    return refersToIt(ALL_VISIBLE) || snapshots.some(refersToIt);
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof DiskError) return true;
    throw error;
  }
}

function hasOtherVersions(reader: TableReader, block: number, key: Uint8Array): boolean {
  if (reader.properties.superseded === 0) return false;
  return [block - 1, block + 1].some(
    (other) => other >= 0 && other < reader.blocks && equalBytes(reader.keysOf(other).to, key),
  );
}

function sequenceIn(reader: TableReader, block: number): Index {
  const record = reader.copyBlock(block, 'each', null);
  record.seekToFirst();
  return record.sequence;
}
