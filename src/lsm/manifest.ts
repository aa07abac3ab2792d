/**
 * The manifest lists the store's tables and the log index that they cover. It is a file of checksummed version edits
 * (`docs/formats/manifest.md`).
 *
 * Record: u32 payload length | u32 CRC of length, kind and payload | u8 kind | payload. The CRC is seeded with the record's
 * location, so a record is valid only where it was written.
 *
 * The writer syncs an edit, then appends and syncs a seal, and only then acts on the edit. So a bad record followed by an
 * intact one is damage. A bad record at the end is a torn write that nothing relies on.
 */

import { assert } from '../base/assert.ts';
import { CorruptionError, EnvelopeError, toError } from '../base/errors.ts';
import { assertKnownMark } from '../base/peer_revision.ts';
import { sometimes } from '../base/rare.ts';
import { compareBytes, concatBytes } from '../codec/bytes.ts';
import { crc32 } from '../codec/crc32.ts';
import { VarintReader, varintSize, writeVarint } from '../codec/varint.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Index } from '../log/entry.ts';
import { readUint32, writeUint32 } from './bytes.ts';
import { placeSeed } from './table_format.ts';

const RECORD_HEADER_BYTES = 9;
/** A longer payload means that the record is damaged. */
const PAYLOAD_BYTES_MAX = 64 * 1024 * 1024;
/** The highest level lists the value tables. Versions that predate them refuse such a manifest. */
export const VALUE_LEVEL = 64;
/** Kind 1 was an edit without levels and key ranges. Releases that know no marks refuse kind 4. */
export const ManifestRecord = { Seal: 2, Edit: 3, MarkingEdit: 4 } as const;
const EMPTY = new Uint8Array(0);

export interface TableEntry {
  readonly number: number;
  readonly level: number;
  /** In level 0, a higher run is newer. For a value table, this is its id. */
  readonly run: number;
  readonly low: Uint8Array;
  readonly end: Uint8Array;
}

/** A change to the store's state. The first edit of a manifest holds the whole state. */
export interface VersionEdit {
  /** Raises the store's mark. */
  readonly mark?: number;
  readonly flushedIndex: Index;
  readonly nextFile: number;
  /** Applied after `removed`, so a table in both lists has moved. */
  readonly added: readonly TableEntry[];
  readonly removed: readonly number[];
}

export interface ManifestState {
  /** The peer revision that a reader of the tables and their log must know. Absent or 0: any release reads them. */
  readonly mark?: number;
  readonly flushedIndex: Index;
  readonly nextFile: number;
  /** Sorted by table number. */
  readonly tables: readonly TableEntry[];
}

/**
 * Appends edits, one at a time. After a lack of space, even one reported only by a sync, `resume` reopens the file and
 * rewrites the current record at the same offset.
 */
export class ManifestWriter {
  readonly #disk: Disk;
  #file: AppendFile;
  readonly #number: number;
  /** Offset of the current record. Everything before it is durable. */
  #start = 0;
  /** The records of the current edit that are not durable yet. */
  #pending: { readonly kind: number; readonly payload: Uint8Array }[] = [];

  /** Takes ownership of the empty file `manifest-NUMBER`. */
  constructor(disk: Disk, file: AppendFile, number: number) {
    this.#disk = disk;
    this.#file = file;
    this.#number = number;
  }

  /** The edit is committed when `done` reports no error. Errors are final, except for shortages: see `resume`. */
  append(edit: VersionEdit, done: (error: Error | null) => void): void {
    assert(this.#pending.length === 0, 'edits are appended one at a time');
    this.#pending = [
      { kind: edit.mark ? ManifestRecord.MarkingEdit : ManifestRecord.Edit, payload: encodeEdit(edit) },
      { kind: ManifestRecord.Seal, payload: EMPTY },
    ];
    this.#writeNext(done);
  }

  /** Retries the edit that failed for lack of space. */
  resume(done: (error: Error | null) => void): void {
    try {
      const file = this.#disk.openAppend(this.#file.path, this.#start);
      this.#file.close();
      this.#file = file;
    } catch (error) {
      done(toError(error));
      return;
    }
    this.#writeNext(done);
  }

  #writeNext(done: (error: Error | null) => void): void {
    const [next] = this.#pending;
    if (next === undefined) {
      done(null);
      return;
    }
    try {
      this.#file.append(encodeRecord(next.kind, next.payload, placeSeed(this.#number, this.#file.position)));
      this.#file.sync((error) => {
        if (error !== null) {
          done(error);
          return;
        }
        this.#pending.shift();
        this.#start = this.#file.position;
        this.#writeNext(done);
      });
    } catch (error) {
      done(toError(error));
    }
  }

  close(): void {
    this.#file.close();
  }
}

/**
 * Replays all edits of the manifest and returns the resulting state.
 * @throws CorruptionError if a record that was once durable is damaged; EnvelopeError `FORMAT` if a later version wrote it.
 */
export function readManifest(bytes: Uint8Array, path: string, number: number): ManifestState {
  const tables = new Map<number, TableEntry>();
  /** A stored manifest may remove a table twice, by a merge and by a repair. */
  const removed = new Set<number>();
  let flushedIndex: Index = 0;
  let nextFile = 1;
  let mark = 0;
  let at = 0;
  let edits = 0;
  while (at < bytes.length) {
    const record = recordAt(bytes, at, number);
    if (record === null) {
      if (edits === 0 || hasRecordAfter(bytes, at, number)) {
        throw new CorruptionError(path, at, 'a record of the manifest is damaged');
      }
      sometimes('the manifest ends in a torn edit');
      break;
    }
    if (isEdit(record.kind)) {
      const edit = decodeEdit(record.payload, path, at, record.kind);
      mark = Math.max(mark, edit.mark ?? 0);
      assertKnownMark(path, mark);
      for (const table of edit.removed) {
        if (tables.delete(table)) removed.add(table);
        else if (!removed.has(table))
          throw new CorruptionError(path, at, `table ${table} is removed but was not there`);
      }
      for (const table of edit.added) tables.set(table.number, table);
      if (edit.flushedIndex < flushedIndex) {
        throw new CorruptionError(
          path,
          at,
          `the flushed index falls from ${flushedIndex} to ${edit.flushedIndex}`,
        );
      }
      flushedIndex = edit.flushedIndex;
      nextFile = edit.nextFile;
      edits++;
    } else if (record.kind !== ManifestRecord.Seal) {
      throw new EnvelopeError('FORMAT', `${path}: unknown kind of record ${record.kind} at offset ${at}`);
    }
    at = record.end;
  }
  if (edits === 0) throw new CorruptionError(path, 0, 'the manifest is empty');
  const sorted = [...tables.values()].sort((a, b) => a.number - b.number);
  return { flushedIndex, nextFile, tables: sorted, ...(mark > 0 && { mark }) };
}

export function isEdit(kind: number): boolean {
  return kind === ManifestRecord.Edit || kind === ManifestRecord.MarkingEdit;
}

function encodeRecord(kind: number, payload: Uint8Array, seed: number): Uint8Array {
  const record = new Uint8Array(RECORD_HEADER_BYTES + payload.length);
  writeUint32(record, 0, payload.length);
  record[8] = kind;
  record.set(payload, RECORD_HEADER_BYTES);
  writeUint32(record, 4, recordChecksum(record, seed));
  return record;
}

function recordChecksum(record: Uint8Array, seed: number): number {
  return crc32(record.subarray(8), crc32(record.subarray(0, 4), seed));
}

/** The intact record at this offset of manifest `number`, or null. The payload is a view. */
export function recordAt(
  bytes: Uint8Array,
  at: number,
  number: number,
): { readonly kind: number; readonly payload: Uint8Array; readonly end: number } | null {
  if (at + RECORD_HEADER_BYTES > bytes.length) return null;
  const length = readUint32(bytes, at);
  const end = at + RECORD_HEADER_BYTES + length;
  if (length > PAYLOAD_BYTES_MAX || end > bytes.length) return null;
  const record = bytes.subarray(at, end);
  if (recordChecksum(record, placeSeed(number, at)) !== readUint32(record, 4)) return null;
  return { kind: record[8], payload: record.subarray(RECORD_HEADER_BYTES), end };
}

/** Tries every offset, because the length of the damaged record is unknown. */
function hasRecordAfter(bytes: Uint8Array, damagedAt: number, number: number): boolean {
  for (let at = damagedAt + 1; at < bytes.length; at++) if (recordAt(bytes, at, number) !== null) return true;
  return false;
}

function encodeEdit(edit: VersionEdit): Uint8Array {
  const parts = [varint(edit.flushedIndex), varint(edit.nextFile), varint(edit.added.length)];
  if (edit.mark) parts.unshift(varint(edit.mark));
  for (const { number, level, run, low, end } of edit.added) {
    parts.push(varint(number), varint(level), varint(run), varint(low.length), low, varint(end.length), end);
  }
  parts.push(varint(edit.removed.length), ...edit.removed.map(varint));
  return concatBytes(parts);
}

function varint(number: number): Uint8Array {
  const bytes = new Uint8Array(varintSize(number));
  writeVarint(bytes, 0, number);
  return bytes;
}

/** @throws CorruptionError */
export function decodeEdit(
  payload: Uint8Array,
  path: string,
  at: number,
  kind: number = ManifestRecord.Edit,
): VersionEdit {
  const reader = new VarintReader(payload);
  const read = (): number => {
    const value = reader.read();
    if (value < 0) throw new CorruptionError(path, at, 'an edit of the manifest is malformed');
    return value;
  };
  const readKey = (): Uint8Array => {
    const length = read();
    const start = reader.offset;
    if (start + length > payload.length)
      throw new CorruptionError(path, at, 'a key of the manifest is cut short');
    reader.offset = start + length;
    return payload.slice(start, reader.offset);
  };
  const readTable = (): TableEntry => {
    const table = { number: read(), level: read(), run: read(), low: readKey(), end: readKey() };
    if (table.level > VALUE_LEVEL || compareBytes(table.low, table.end) >= 0) {
      throw new CorruptionError(path, at, `what the manifest says of table ${table.number} makes no sense`);
    }
    return table;
  };
  const readList = <T>(readOne: () => T): T[] => {
    const count = read();
    if (count > payload.length) throw new CorruptionError(path, at, 'an edit of the manifest is malformed');
    return Array.from({ length: count }, readOne);
  };
  const edit = {
    ...(kind === ManifestRecord.MarkingEdit && { mark: read() }),
    flushedIndex: read(),
    nextFile: read(),
    added: readList(readTable),
    removed: readList(read),
  };
  if (reader.offset !== payload.length)
    throw new CorruptionError(path, at, 'an edit of the manifest is too long');
  return edit;
}
