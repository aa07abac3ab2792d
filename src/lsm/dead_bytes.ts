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
import { ValuePlace } from './value_place.ts';
import type { Run } from './version.ts';

/** With this many samples, a dead share of 1/16 is estimated with a standard error of about 1% of all bytes. */
const SAMPLES = 512;
/** Small tables get at most one sample per this many bytes. */
const SAMPLE_BYTES_MIN = 64;
/** A block of this size is sampled without being read: it is assumed to hold one record, whose key is in the index. */
const LARGE_BLOCK_BYTES = 256 * 1024;
/** Multiples of the golden ratio spread evenly and never repeat, so the samples cannot align with a pattern in the keys. */
const GOLDEN_RATIO = 0.6180339887498949;

export interface SurveyedState {
  readonly runs: readonly Run[];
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
  /** At most one for each table. */
  readonly spots: readonly DeadSpot[];
}

/** Yields after each sample. The tables must stay open until it ends. */
export function* surveyDeadBytes(state: SurveyedState): Generator<void, DeadBytes> {
  const stride = Math.max(SAMPLE_BYTES_MIN, bytesOfRuns(state.runs) / SAMPLES);
  const positionOf = (sample: number): number => (sample + (((sample + 1) * GOLDEN_RATIO) % 1)) * stride;
  const spots = new Map<Table, DeadSpot>();
  let [sample, start, bytes] = [0, 0, 0];
  for (const [run, { tables }] of state.runs.entries()) {
    for (const table of tables) {
      for (; positionOf(sample) < start + table.sizeBytes; sample++) {
        const key = deadKeyAt(state, run, table, (positionOf(sample) - start) / table.sizeBytes);
        if (key !== null) {
          bytes += stride;
          spots.set(table, { table, key });
        }
        yield;
      }
      start += table.sizeBytes;
    }
  }
  return { bytes, spots: [...spots.values()] };
}

export function bytesOfRuns(runs: readonly Run[]): number {
  return runs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Returns the key of the record at this fraction of the table, if the record is dead. Unreadable records count as live. */
function deadKeyAt(state: SurveyedState, run: number, table: Table, fraction: number): Uint8Array | null {
  if (table.damage !== null || table.reader.blocks === 0) return null;
  const { reader } = table;
  const offset = fraction * reader.dataBytes;
  const block = reader.blockAt(offset);
  try {
    if (reader.bytesOf(block) >= LARGE_BLOCK_BYTES && !mayHoldDeadValues(reader, state)) {
      const key = reader.keysOf(block).to;
      return isShadowed(state, run, key) ? key : null;
    }
    const record = recordAt(reader, block, (offset - reader.startOf(block)) / reader.bytesOf(block));
    return isShadowed(state, run, record.key) || isDeadInTable(state, reader, record) ? record.key : null;
  } catch (error) {
    // Ignore damage here. Reads and the scrubber report it.
    if (error instanceof CorruptionError || error instanceof DiskError) return null;
    throw error;
  }
}

interface Sample {
  readonly key: Uint8Array;
  readonly sequence: Index;
  readonly kind: RecordKind;
  readonly value: Uint8Array;
}

/** Returns the record that lies `fraction` (0 to 1) of the way through the block, measured in key and value bytes. */
function recordAt(reader: TableReader, block: number, fraction: number): Sample {
  const records = reader.copyBlock(block, 'none', null);
  const sizeOfRecord = (): number => 1 + records.key.length + records.value.length;
  let total = 0;
  for (records.seekToFirst(); records.isValid; records.next()) total += sizeOfRecord();
  let left = Math.min(fraction * total, total - 1);
  for (records.seekToFirst(); left >= sizeOfRecord(); records.next()) left -= sizeOfRecord();
  const { key, sequence, kind, value } = records;
  return { key: key.slice(), sequence, kind, value };
}

/** Whether a memtable or a newer run has a version or a deletion of the key that every reader sees. */
function isShadowed({ runs, memtables, snapshots }: SurveyedState, run: number, key: Uint8Array): boolean {
  const visible = snapshots[0] ?? ALL_VISIBLE;
  const place = new ValuePlace();
  if (memtables().some((memtable) => findInMemtable(memtable, key, visible, place) !== 'nothing'))
    return true;
  return runs.slice(0, run).some((newer) => {
    const table = newer.tableFor(key);
    return table !== null && newestIn(table.reader, key, visible) > 0;
  });
}

function isDeadInTable({ snapshots, expiry }: SurveyedState, reader: TableReader, record: Sample): boolean {
  const { key, sequence, kind, value } = record;
  const visible = snapshots[0] ?? ALL_VISIBLE;
  if (kind === RecordKind.Tombstone) return sequence <= visible;
  const { superseded, rangeTombstones } = reader.properties;
  if (superseded + rangeTombstones > 0 && newestIn(reader, key, visible) > sequence) return true;
  if (expiry === null || sequence <= (snapshots.at(-1) ?? -1)) return false;
  const expiresAtMs = expiry.rule.expiresAtMs(key, value);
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
