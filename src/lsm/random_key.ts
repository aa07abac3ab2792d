/**
 * Draws the key of a random record in a range, at a cost that does not depend on the range's size. The indexes of the memtables
 * and tables estimate how many records each has there. The record may be dead, so callers use the key as the start of a scan.
 */

import { compareBytes } from '../codec/bytes.ts';
import type { Memtable } from './memtable.ts';
import type { TableReader } from './table_reader.ts';
import type { Version } from './version.ts';

interface Source {
  readonly records: number;
  /** The key that lies this share of the way through its records in the range. */
  readonly keyAt: (share: number) => Uint8Array | null;
}

/**
 * Returns a copy of a key in `[low, end)`. Null if the draw has missed, which it always does in an empty range.
 * @param random In `[0, 1)`.
 * @throws CorruptionError, DiskError
 */
export function randomKey(
  { memtables, version }: { readonly memtables: readonly Memtable[]; readonly version: Version },
  low: Uint8Array,
  end: Uint8Array,
  random: number,
): Uint8Array | null {
  const sources = memtables.map((memtable) => partOfMemtable(memtable, low, end));
  for (const run of version.runs)
    for (const { reader } of run.overlapping(low, end)) sources.push(partOfTable(reader, low, end));
  let rank = random * sources.reduce((sum, { records }) => sum + records, 0);
  for (const { records, keyAt } of sources) {
    if (rank < records) {
      const key = keyAt(rank / records);
      // Rounding may lead a memtable's estimate to a neighbour of the range.
      return key !== null && compareBytes(key, low) >= 0 && compareBytes(key, end) < 0 ? key.slice() : null;
    }
    rank -= records;
  }
  return null;
}

function partOfMemtable(memtable: Memtable, low: Uint8Array, end: Uint8Array): Source {
  const first = memtable.rankOf(low);
  const records = memtable.rankOf(end) - first;
  return { records, keyAt: (share) => memtable.keyOfRank(first + share * records) };
}

/** A block at the range's edge counts as a whole one. */
function partOfTable(table: TableReader, low: Uint8Array, end: Uint8Array): Source {
  const first = table.blockFor(low);
  const blocks = Math.min(table.blockFor(end) + 1, table.blocks) - first;
  const keyAt = (share: number): Uint8Array | null => {
    const reader = table.copyBlock(first + Math.floor(share * blocks), 'none', null);
    let records = 0;
    for (reader.seek(low); reader.isValid && compareBytes(reader.key, end) < 0; reader.next()) records++;
    reader.seek(low);
    for (let left = Math.floor(((share * blocks) % 1) * records); left > 0; left--) reader.next();
    return records === 0 ? null : reader.key;
  };
  return { records: blocks > 0 ? (blocks * table.properties.records) / table.blocks : 0, keyAt };
}
