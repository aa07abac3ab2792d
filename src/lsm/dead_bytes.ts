/**
 * Estimates how many table bytes a compaction would free, and where they are.
 *
 * Table properties cannot tell: one small tombstone may hide a value of 16 MiB, and an overwrite leaves no mark on the older
 * table. So a survey picks records at evenly spread byte positions and looks each of them up. It needs no bookkeeping on the
 * write path, sees deletions that are still in a memtable, and gives the same answer after a restart.
 */
import { CorruptionError, DiskError } from '../base/errors.ts';
import type { Index } from '../log/entry.ts';
import { hashKey } from './bloom_filter.ts';
import type { Expiry } from './expiry.ts';
import type { Memtable } from './memtable.ts';
import { ALL_VISIBLE, RecordKind } from './record.ts';
import { findInMemtable } from './store_reads.ts';
import type { Table } from './table.ts';
import type { TableReader } from './table_reader.ts';
import { isValueLive } from './value_liveness.ts';
import { ValuePlace } from './value_place.ts';
import { leadingBytes } from './value_reference.ts';
import type { Version } from './version.ts';

/** With this many samples, a dead share of 1/16 is estimated with a standard error of about 1% of all bytes. */
const SAMPLES = 512;
/** Small tables get at most one sample per this many bytes. */
const SAMPLE_BYTES_MIN = 64;
/** A block of this size is sampled without being read: it is assumed to hold one record, whose key is in the index. */
const LARGE_BLOCK_BYTES = 256 * 1024;
/** Multiples of the golden ratio spread evenly and never repeat, so the samples cannot align with a pattern in the keys. */
const GOLDEN_RATIO = 0.6180339887498949;

export interface SurveyedState {
  readonly version: Version;
  readonly memtables: () => readonly Memtable[];
  readonly snapshots: readonly Index[];
  /** Null if the store has no expiry rule. */
  readonly expiry: Expiry | null;
}

/** A dead record's key, and the table that holds it. */
export interface DeadSpot {
  readonly table: Table;
  readonly key: Uint8Array;
}

export interface DeadBytes {
  readonly bytes: number;
  /** At most one for each table. Value tables come last, since compacting keys may let their values die. */
  readonly spots: readonly DeadSpot[];
}

interface Finding {
  /** What to compact, if the record is dead. */
  readonly spots: readonly DeadSpot[];
  /** The fraction of the table at which the record ends. */
  readonly end: number;
}

/** Yields after each sample. The tables must stay open until it ends. */
export function* surveyDeadBytes(state: SurveyedState): Generator<void, DeadBytes> {
  const stride = Math.max(SAMPLE_BYTES_MIN, state.version.sizeBytes / SAMPLES);
  const positionOf = (sample: number): number => (sample + (((sample + 1) * GOLDEN_RATIO) % 1)) * stride;
  const spots = new Map<Table, DeadSpot>();
  let [sample, start, bytes] = [0, 0, 0];
  for (const [run, { tables }] of state.version.allRuns.entries()) {
    for (const table of tables) {
      let last: Finding = { spots: [], end: 0 };
      for (; positionOf(sample) < start + table.sizeBytes; sample++) {
        const fraction = (positionOf(sample) - start) / table.sizeBytes;
        // In a small store, hundreds of samples may fall into one long record.
        if (fraction >= last.end) last = findingAt(state, run, table, fraction);
        if (last.spots.length > 0) bytes += stride;
        for (const spot of last.spots) spots.set(spot.table, spot);
        yield;
      }
      start += table.sizeBytes;
    }
  }
  const rank = ({ table }: DeadSpot): number => Math.sign(table.reader.properties.valueId);
  return { bytes, spots: [...spots.values()].sort((a, b) => rank(a) - rank(b)) };
}

/** Examines the record at this fraction of the table. Unreadable records count as live. */
function findingAt(state: SurveyedState, run: number, table: Table, fraction: number): Finding {
  if (table.damage !== null || table.reader.blocks === 0) return { spots: [], end: 0 };
  const { reader } = table;
  const offset = fraction * reader.dataBytes;
  const block = reader.blockAt(offset);
  const [start, bytes] = [reader.startOf(block), reader.bytesOf(block)];
  const finding = (spots: DeadSpot[], end = 1): Finding => ({
    spots,
    end: (start + end * bytes) / reader.dataBytes,
  });
  try {
    if (reader.properties.valueId > 0) return finding(deadValueSpots(state, table, block));
    if (bytes >= LARGE_BLOCK_BYTES && !mayHoldDeadValues(reader, state)) {
      const key = reader.keysOf(block).to;
      return finding(isShadowed(state, run, key) ? [{ table, key }] : []);
    }
    const { end, ...record } = recordAt(reader, block, (offset - start) / bytes);
    const { key } = record;
    return finding(
      isShadowed(state, run, key) || isDeadInTable(state, reader, record) ? [{ table, key }] : [],
      end,
    );
  } catch (error) {
    // Ignore damage here. Reads and the scrubber report it.
    if (error instanceof CorruptionError || error instanceof DiskError) return finding([]);
    throw error;
  }
}

/** An expired value dies only when a compaction drops its reference, so the reference's table is a spot too. */
function deadValueSpots(state: SurveyedState, table: Table, block: number): DeadSpot[] {
  const { version, snapshots, expiry } = state;
  const key = table.reader.keysOf(block).to;
  if (!isValueLive({ version, memtables: state.memtables(), snapshots }, table, block))
    return [{ table, key }];
  if (expiry === null) return [];
  for (const run of version.runs) {
    const holder = run.tableFor(key);
    const record = holder?.reader.find(key, hashKey(key), ALL_VISIBLE) ?? null;
    if (holder === null || record === null) continue;
    return record.kind === RecordKind.Reference && hasExpired(state, key, record)
      ? [
          { table: holder, key },
          { table, key },
        ]
      : [];
  }
  return [];
}

interface Sample {
  readonly key: Uint8Array;
  readonly sequence: Index;
  readonly kind: RecordKind;
  readonly value: Uint8Array;
}

/** Returns the record that lies `fraction` (0 to 1) of the way through the block's records, and the fraction at its end. */
function recordAt(reader: TableReader, block: number, fraction: number): Sample & { readonly end: number } {
  const records = reader.copyBlock(block, 'none', null);
  const starts: number[] = [];
  for (records.seekToFirst(); records.isValid; records.next()) starts.push(records.offset);
  // Past the last record, the offset is where the records end.
  const offset = fraction * records.offset;
  const start = starts.findLast((at) => at <= offset) ?? 0;
  const end = (starts.find((at) => at > offset) ?? records.offset) / records.offset;
  for (records.seekToFirst(); records.offset < start;) records.next();
  const { key, sequence, kind, value } = records;
  return { key: key.slice(), sequence, kind, value, end };
}

/** Whether a memtable or a newer run has a version or a deletion of the key that every reader sees. */
function isShadowed({ version, memtables, snapshots }: SurveyedState, run: number, key: Uint8Array): boolean {
  const visible = snapshots[0] ?? ALL_VISIBLE;
  const place = new ValuePlace();
  if (memtables().some((memtable) => findInMemtable(memtable, key, visible, place) !== 'nothing'))
    return true;
  return version.runs.slice(0, run).some((newer) => {
    const table = newer.tableFor(key);
    return table !== null && newestIn(table.reader, key, visible) > 0;
  });
}

function isDeadInTable(state: SurveyedState, reader: TableReader, record: Sample): boolean {
  const { key, sequence, kind } = record;
  const visible = state.snapshots[0] ?? ALL_VISIBLE;
  if (kind === RecordKind.Tombstone) return sequence <= visible;
  const { superseded, rangeTombstones } = reader.properties;
  if (superseded + rangeTombstones > 0 && newestIn(reader, key, visible) > sequence) return true;
  return hasExpired(state, key, record);
}

function hasExpired(
  { snapshots, expiry }: SurveyedState,
  key: Uint8Array,
  record: Omit<Sample, 'key'>,
): boolean {
  if (expiry === null || record.sequence <= (snapshots.at(-1) ?? -1)) return false;
  const expiresAtMs = expiry.rule.expiresAtMs(key, leadingBytes(record.kind, record.value));
  return expiresAtMs > 0 && expiresAtMs <= expiry.timeMs;
}

/** The sequence number of the key's newest visible version or range tombstone, or 0 if there is none. */
function newestIn(reader: TableReader, key: Uint8Array, visible: Index): Index {
  const cover = reader.ranges?.coverAt(key, visible) ?? 0;
  return Math.max(cover, reader.find(key, hashKey(key), visible)?.sequence ?? 0);
}

/** Whether the table may hold values that have expired, or that its own newer records overwrite or delete. */
function mayHoldDeadValues({ properties }: TableReader, { expiry }: SurveyedState): boolean {
  const { superseded, rangeTombstones, expiring, firstExpiryMs } = properties;
  return superseded + rangeTombstones > 0 || (expiring > 0 && firstExpiryMs <= (expiry?.timeMs ?? 0));
}
