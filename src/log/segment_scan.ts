/** Searches a segment around a bad record, for an attestation and for the neighbours that identify the record. */
import { CorruptionError } from '../base/errors.ts';
import { lastNonZero } from '../codec/zeros.ts';
import { RECORD_ALIGNMENT_BYTES, RECORD_HEADER_BYTES, RecordKind } from './record.ts';
import { RecordReader } from './record_reader.ts';

/** Where a sequential read ended, and what is wrong with the record there. */
export interface ScanEnd {
  readonly offset: number;
  readonly problem: 'header' | 'payload' | 'none';
}

export class SegmentScan {
  readonly path: string;
  readonly segment: number;
  readonly reader: RecordReader;
  /** Offset of the last record read in order; 0 when there is none. */
  before = 0;
  readonly #bytes: Uint8Array;
  /** All bytes from this offset on are zero. Negative until computed. */
  #nonZeroEnd = -1;

  /** `bytes` are all of the segment; they are neither changed nor copied. */
  constructor(path: string, segment: number, bytes: Uint8Array) {
    this.path = path;
    this.segment = segment;
    this.reader = new RecordReader(bytes, segment, 0);
    this.#bytes = bytes;
  }

  /** The offset after the last non-zero byte, but at least `from`. */
  lastNonZero(from: number): number {
    if (this.#nonZeroEnd < 0) this.#nonZeroEnd = lastNonZero(this.#bytes, 0);
    return Math.max(from, this.#nonZeroEnd);
  }

  /**
   * Searches from offset `from` (a multiple of eight) for an intact marker record which proves that the segment was synced
   * beyond offset `durable`. Returns the marker's offset, or null.
   */
  findAttestation(from: number, durable: number): number | null {
    const { reader } = this;
    for (let at = this.findRecord(from); at !== null; at = this.findRecord(at + reader.bytes)) {
      const isMarker = reader.recordKind === RecordKind.Marker;
      if (isMarker && reader.term === this.segment && reader.index > durable) return at;
    }
    return null;
  }

  /** Builds the error for damage at `end`. `why` explains how it is known not to be a torn tail. */
  damage(end: ScanEnd, why: string): CorruptionError {
    return new CorruptionError(this.path, end.offset, `${this.#identify(end)}; ${why}`);
  }

  #identify(end: ScanEnd): string {
    if (end.problem === 'payload' && this.reader.readHeader(end.offset)) {
      return `the payload of ${this.#name()} does not match its checksum`;
    }
    let before = 'nothing';
    if (this.before > 0 && this.reader.readHeader(this.before)) before = this.#name();
    const next = this.findRecord(end.offset + RECORD_ALIGNMENT_BYTES);
    const after = next === null ? 'nothing' : `${this.#name()} at offset ${next}`;
    return `a record is not intact: before it is ${before}, behind it ${after}`;
  }

  #name(): string {
    const { recordKind, group, index, term } = this.reader;
    return recordKind === RecordKind.Marker ? 'a marker' : `group ${group} index ${index} term ${term}`;
  }

  /** Reads the first intact header at or after `from` (a multiple of eight). Returns its offset, or null. */
  findRecord(from: number): number | null {
    // No record starts in the trailing zeros.
    const limit = Math.min(this.#bytes.length - RECORD_HEADER_BYTES, this.lastNonZero(0) - 1);
    for (let at = from; at <= limit; at += RECORD_ALIGNMENT_BYTES) {
      if (this.reader.readHeader(at)) return at;
    }
    return null;
  }
}
