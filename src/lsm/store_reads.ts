/**
 * The read path: memtables newest first, then runs newest first. The first source that has a version of the key, or a range
 * tombstone over it, decides. All later sources are older.
 */
import { CorruptionError } from '../base/errors.ts';
import { sometimes, touches } from '../base/rare.ts';
import type { Index } from '../log/entry.ts';
import { hashKey } from './bloom_filter.ts';
import { boundsOf, type IteratorRange } from './iterator_range.ts';
import { LargeValue } from './large_value.ts';
import type { Memtable } from './memtable.ts';
import { MemtableCursor } from './memtable_cursor.ts';
import type { RangeTombstones } from './range_tombstones.ts';
import { type ReadCounters, UNCOUNTED } from './read_counters.ts';
import { RecordKind, type TwoWayCursor } from './record.ts';
import { RunCursor } from './run_cursor.ts';
import { ValuePlace } from './value_place.ts';
import { decodeReference, type ValueReference } from './value_reference.ts';
import { SEGMENT_BYTES } from './value_segments.ts';
import type { Run, Version } from './version.ts';

/** The sources of an iterator, newest first. */
export interface IteratorSources {
  readonly cursors: readonly TwoWayCursor[];
  /** The range tombstones of all sources. */
  readonly covers: readonly RangeTombstones[];
  /** For each set of range tombstones in `covers`, the position in `cursors` of the first source older than it. */
  readonly olderFrom: readonly number[];
  /** Records above this sequence number are invisible. */
  readonly visible: Index;
  readonly memtables: readonly Memtable[];
  readonly version: Version;
}

/**
 * `value`, `reference`: the record is in the given `ValuePlace`. `deleted`: older sources must be ignored. `nothing`: ask
 * older sources.
 */
export type Lookup = 'value' | 'reference' | 'deleted' | 'nothing';

export function findInMemtable(
  memtable: Memtable,
  key: Uint8Array,
  visible: Index,
  place: ValuePlace,
  hash = hashKey(key),
): Lookup {
  if (memtable.isEmpty) return 'nothing';
  const node = memtable.findVisible(key, visible, hash);
  const cover = memtable.rangeTombstones.coverAt(key, visible);
  if (cover > 0 && (node === 0 || cover > memtable.sequenceAt(node))) return 'deleted';
  if (node === 0) return 'nothing';
  const kind = memtable.kindAt(node);
  if (kind === RecordKind.Tombstone) return 'deleted';
  memtable.placeValue(node, place);
  return kind === RecordKind.Put ? 'value' : 'reference';
}

/** @param memtables Newest first. */
export function findInMemtables(
  memtables: readonly Memtable[],
  key: Uint8Array,
  visible: Index,
  place: ValuePlace,
): Lookup {
  for (const memtable of memtables) {
    const found = findInMemtable(memtable, key, visible, place);
    if (found !== 'nothing') return found;
  }
  return 'nothing';
}

/** @throws CorruptionError, DiskError */
export function findInRuns(
  runs: readonly Run[],
  key: Uint8Array,
  visible: Index,
  counters: ReadCounters,
  place: ValuePlace,
  hash = hashKey(key),
): Lookup {
  if (runs.length > 0) counters.reads++;
  for (let at = 0; at < runs.length; at++) {
    const table = runs[at].tableFor(key);
    if (table === null) continue;
    const { reader } = table;
    const record = reader.find(key, hash, visible, counters);
    if (reader.ranges !== null) {
      const cover = reader.ranges.coverAt(key, visible);
      if (cover > 0 && (record === null || cover > record.sequence)) return 'deleted';
    }
    if (record === null) continue;
    if (record.kind === RecordKind.Tombstone) return 'deleted';
    place.set(record.bytes, record.valueStart, record.valueEnd);
    return record.kind === RecordKind.Put ? 'value' : 'reference';
  }
  return 'nothing';
}

/**
 * Continues a lookup that the memtables have answered with `inMemtables`. Returns `place`, or null if the key is absent.
 * @throws CorruptionError, DiskError
 */
export function finishLookup(
  inMemtables: Lookup,
  version: Version,
  key: Uint8Array,
  visible: Index,
  counters: ReadCounters,
  place: ValuePlace,
  hash = hashKey(key),
): ValuePlace | null {
  const found =
    inMemtables === 'nothing' ? findInRuns(version.runs, key, visible, counters, place, hash) : inMemtables;
  if (found === 'value') return place;
  if (found !== 'reference') return null;
  const reference = decodeReference(place.record);
  const ownKey = key.slice();
  place.large = new LargeValue(
    reference.head,
    reference.tail,
    () => readReferenced(version, ownKey, reference),
    (fromEnd, length) => readReferencedPart(version, ownKey, reference, fromEnd, length),
  );
  return place;
}

/** A view of the value in the tables, or null if the key is deleted or absent. @throws CorruptionError, DiskError */
export function getFromTables(version: Version, key: Uint8Array, visible: Index): Uint8Array | null {
  return finishLookup('nothing', version, key, visible, UNCOUNTED, new ValuePlace())?.view ?? null;
}

/** A view of a large value as it was first written. @throws CorruptionError, DiskError */
export function readReferenced(version: Version, key: Uint8Array, reference: ValueReference): Uint8Array {
  const { valueId, sequence, tail } = reference;
  const table = version.valueTableOf(valueId);
  const record = table?.reader.find(key, hashKey(key), sequence) ?? null;
  if (record === null || record.sequence !== sequence || record.valueEnd - record.valueStart < tail.length) {
    const path = table?.path ?? `value table ${valueId}`;
    throw new CorruptionError(path, table?.sizeBytes ?? 0, `it lacks a value that entry ${sequence} wrote`);
  }
  sometimes('a large value is read');
  touches(tail.length);
  return record.value;
}

/** See `LoadPart`. @throws CorruptionError, DiskError */
function readReferencedPart(
  version: Version,
  key: Uint8Array,
  { valueId, sequence, tail }: ValueReference,
  fromEnd: number,
  length: number,
): Uint8Array | null {
  if (2 * (length + SEGMENT_BYTES.value) > tail.length) return null;
  const part = version.valueTableOf(valueId)?.reader.segmentsOf(key, sequence)?.read(fromEnd, length) ?? null;
  if (part !== null) touches(length);
  return part;
}

/** Collects the sources for an iterator over the range. @throws CorruptionError if a table in it could not be opened. */
export function iteratorSources(
  memtables: readonly Memtable[],
  version: Version,
  range: IteratorRange,
  visible: Index,
): IteratorSources {
  const { low, end } = boundsOf(range);
  const cursors: TwoWayCursor[] = [];
  const covers: RangeTombstones[] = [];
  const olderFrom: number[] = [];
  const addCover = (ranges: RangeTombstones | null): void => {
    if (ranges === null) return;
    covers.push(ranges);
    olderFrom.push(cursors.length);
  };
  for (const memtable of memtables) {
    // An empty memtable needs no cursor, because cursors do not see later writes.
    if (memtable.entries > 0) cursors.push(new MemtableCursor(memtable));
    addCover(memtable.rangeTombstones.toSet());
  }
  for (const run of version.runs) {
    const tables = run.overlapping(low, end);
    if (tables.length === 0) continue;
    cursors.push(new RunCursor(tables, range.verify === true ? 'each' : 'none'));
    for (const { reader } of tables) addCover(reader.ranges);
  }
  return { cursors, covers, olderFrom, visible, memtables, version };
}
