/**
 * Reads entries back, from memory if they are recent, otherwise from their segments. A record read from disk is verified,
 * and must be the expected one. Adjacent records are read together.
 */

import { CorruptionError, DiskError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import { isReadError, readWithRetries } from '../base/read_error.ts';
import { size } from '../base/sizes.ts';
import type { AppendFile } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import type { BatchBuffer } from './batch_buffer.ts';
import type { Entry, EntryKind, Index } from './entry.ts';
import type { GroupState } from './group_state.ts';
import { RECORD_HEADER_BYTES, RecordField, RecordKind, recordBytes } from './record.ts';
import { RecordReader } from './record_reader.ts';
import type { SealedSegments } from './sealed_segments.ts';
import { segmentPath } from './segment_header.ts';

export interface EntryReaderOptions {
  readonly directory: string;
  readonly logger: Logger;
  /** Whether a corrupt entry throws (`refuse`) or is marked as damaged (`name`). See `LogOptions.damage`. */
  readonly damage: 'refuse' | 'name';
  readonly batch: BatchBuffer;
  readonly sealed: SealedSegments;
  readonly tail: { readonly segment: number; readonly file: AppendFile };
}

/** The most bytes read ahead at once. A longer record is read alone. */
const AHEAD_BYTES_MAX = size('log-read-ahead-bytes', 64 * 1024, 256);
/** Read-ahead stops when markers and other groups' records leave a longer gap than this between two entries. */
const GAP_BYTES_MAX = 512;

/** A copy of consecutive records of a segment. */
interface ReadAhead {
  readonly segment: number;
  readonly start: number;
  readonly bytes: Uint8Array;
  readonly records: RecordReader;
}

export class EntryReader {
  readonly #options: EntryReaderOptions;
  /** The byte range of the last failed read-ahead. Its entries are read one by one, as each failure may take seconds. */
  #unreadable = { segment: 0, start: 0, end: 0 };

  constructor(options: EntryReaderOptions) {
    this.#options = options;
  }

  /** See `GroupLog.entries`. */
  readEntries(state: GroupState, from: Index, toExclusive: Index, maxBytes: number): Entry[] {
    const entries: Entry[] = [];
    let ahead: ReadAhead | null = null;
    let bytes = 0;
    for (let index = from; index < toExclusive; index++) {
      const payloadBytes = state.payloadBytesAt(index);
      if (index > from && bytes + payloadBytes > maxBytes) break;
      let entry = this.#fromMemory(state, index, payloadBytes);
      if (entry === null) {
        if (ahead === null || !containsEntry(ahead, state, index))
          ahead = this.#readAhead(state, index, toExclusive, maxBytes - bytes);
        entry = this.#readIfIntact(state, index, ahead);
      }
      if (entry === null) break;
      bytes += payloadBytes;
      entries.push(entry);
    }
    return entries;
  }

  /** @throws CorruptionError, DiskError */
  read(state: GroupState, index: Index): Entry {
    return this.#fromMemory(state, index, state.payloadBytesAt(index)) ?? this.#read(state, index, null);
  }

  /** Null if the record has left the memory, or is damaged. */
  #fromMemory(state: GroupState, index: Index, payloadBytes: number): Entry | null {
    if (state.damaged.count > 0 && state.damaged.has(index)) return null;
    const refetched = state.refetchedAt(index);
    const segment = refetched === null ? state.segmentAt(index) : refetched.segment;
    const offset = refetched === null ? state.offsetAt(index) : refetched.offset;
    const block = this.#options.batch.find(segment, offset, RECORD_HEADER_BYTES + payloadBytes);
    if (block === null) return null;
    const record = offset - block.start;
    const kind = block.bytes[record + RecordField.EntryKind] as EntryKind;
    const from = record + RECORD_HEADER_BYTES;
    return {
      index,
      term: state.termAt(index),
      kind,
      payload: new Uint8Array(block.buffer, from, payloadBytes),
    };
  }

  /**
   * If the record is corrupt, marks the entry as damaged and returns null. Its index and term remain in memory. Its kind is
   * lost, but a caller that read the entry earlier already knows it.
   */
  #readIfIntact(state: GroupState, index: Index, ahead: ReadAhead | null): Entry | null {
    if (this.#options.damage !== 'name') return this.#read(state, index, ahead);
    if (state.damaged.has(index)) return null;
    try {
      return this.#read(state, index, ahead);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      sometimes('an entry is found damaged while the log is in use');
      const { path, offset, message } = error;
      this.#options.logger.log('warn', 'log-damaged', { path, offset, why: message });
      state.damaged.add(index, null);
      return null;
    }
  }

  #read(state: GroupState, index: Index, ahead: ReadAhead | null): Entry {
    const term = state.termAt(index);
    const refetched = state.refetchedAt(index);
    const segment = refetched === null ? state.segmentAt(index) : refetched.segment;
    const offset = refetched === null ? state.offsetAt(index) : refetched.offset;
    const payloadBytes = state.payloadBytesAt(index);
    if (state.damaged.has(index)) {
      throw new CorruptionError(
        this.#path(segment),
        offset,
        `the record of ${nameOf(state, index)} is damaged`,
      );
    }
    sometimes('an entry is read back from its segment');
    const isAhead = ahead !== null && refetched === null && containsEntry(ahead, state, index);
    const { start, bytes, records } = isAhead ? ahead : this.#readAlone(state, index, segment, offset);
    const isExpected =
      records.read(offset) === 'intact' &&
      (records.recordKind === RecordKind.Entry || records.recordKind === RecordKind.Refetch) &&
      records.group === state.group &&
      records.index === index &&
      records.term === term &&
      records.payloadBytes === payloadBytes;
    if (!isExpected) {
      throw new CorruptionError(
        this.#path(segment),
        offset,
        `the record of ${nameOf(state, index)} is not what was written`,
      );
    }
    const at = offset - start + RECORD_HEADER_BYTES;
    const payload = bytes.subarray(at, at + payloadBytes);
    return { index, term, kind: records.entryKind as EntryKind, payload };
  }

  /**
   * Reads the consecutive records from `from` on in one piece. Null if there are fewer than two, they are in memory, or the
   * read fails.
   */
  #readAhead(state: GroupState, from: Index, toExclusive: Index, maxBytes: number): ReadAhead | null {
    const segment = state.segmentAt(from);
    const start = state.offsetAt(from);
    let end = start;
    let payloads = 0;
    let index = from;
    for (; index < toExclusive && this.#isContiguous(state, index, segment); index++) {
      const offset = state.offsetAt(index);
      const payloadBytes = state.payloadBytesAt(index);
      const nextEnd = offset + recordBytes(payloadBytes);
      payloads += payloadBytes;
      if (payloads > maxBytes || offset - end > GAP_BYTES_MAX || nextEnd - start > AHEAD_BYTES_MAX.value)
        break;
      end = nextEnd;
    }
    const { segment: badSegment, start: badStart, end: badEnd } = this.#unreadable;
    const isBad = segment === badSegment && start < badEnd && end > badStart;
    if (index - from < 2 || isBad) return null;
    try {
      return copyToReadAhead(segment, start, this.#view(segment, start, end - start));
    } catch (error) {
      if (!isReadError(error)) throw error;
      this.#unreadable = { segment, start, end };
      return null;
    }
  }

  #isContiguous(state: GroupState, index: Index, segment: number): boolean {
    return (
      state.segmentAt(index) === segment &&
      state.refetchedAt(index) === null &&
      !state.damaged.has(index) &&
      !this.#options.batch.mayHold(segment, state.offsetAt(index))
    );
  }

  #readAlone(state: GroupState, index: Index, segment: number, offset: number): ReadAhead {
    const bytes = recordBytes(state.payloadBytesAt(index));
    let view: Uint8Array;
    try {
      view = this.#view(segment, offset, bytes);
    } catch (error) {
      if (!isReadError(error)) throw error;
      view = this.#viewAgain(segment, offset, bytes, nameOf(state, index));
    }
    return copyToReadAhead(segment, offset, view);
  }

  #view(segment: number, offset: number, bytes: number): Uint8Array {
    const { tail } = this.#options;
    return segment === tail.segment
      ? tail.file.view(offset, bytes)
      : this.#options.sealed.view(segment, offset, bytes);
  }

  /** Retries a failed read. @throws DiskError, naming the entry, if it keeps failing. */
  #viewAgain(segment: number, offset: number, bytes: number, name: string): Uint8Array {
    try {
      return readWithRetries(() => this.#view(segment, offset, bytes));
    } catch (error) {
      if (!isReadError(error)) throw error;
      const what = `the record of ${name} at offset ${offset} cannot be read`;
      throw new DiskError(error.operation, this.#path(segment), error.errno, what);
    }
  }

  #path(segment: number): string {
    return segmentPath(this.#options.directory, segment);
  }
}

/** @param view Only valid until control returns to the event loop. */
function copyToReadAhead(segment: number, start: number, view: Uint8Array): ReadAhead {
  const bytes = view.slice();
  return { segment, start, bytes, records: new RecordReader(bytes, segment, start) };
}

/** Whether the read-ahead buffer contains the entry's original record. */
function containsEntry({ segment, start, bytes }: ReadAhead, state: GroupState, index: Index): boolean {
  const offset = state.offsetAt(index);
  const end = offset + recordBytes(state.payloadBytesAt(index));
  return state.segmentAt(index) === segment && offset >= start && end <= start + bytes.length;
}

function nameOf(state: GroupState, index: Index): string {
  return `group ${state.group} index ${index} term ${state.termAt(index)}`;
}
