/**
 * Builds a data block of prefix-compressed, checksummed records.
 *
 * Record: varint length of the prefix shared with the previous key | varint length of the key's suffix | varint value length
 * | u8 kind | varint sequence | u32 CRC (see `recordCrc`) | key suffix | value.
 *
 * A record at a restart point shares no prefix. The trailer (`block_trailer.ts`) ends with the CRC of the block, which is
 * seeded with the block's location (see `placeSeed`).
 */
import { copyRange } from '../codec/bytes.ts';
import { crc32, crc32Combine, crc32Range } from '../codec/crc32.ts';
import { VARINT_BYTES_MAX, writeVarint } from '../codec/varint.ts';
import type { Index } from '../log/entry.ts';
import {
  fingerprintOf,
  HINT_BYTES,
  HINTED_BYTES_MAX,
  HINTS_MAX,
  packTrailerCounts,
} from './block_trailer.ts';
import { hashKey } from './bloom_filter.ts';
import { writeUint32 } from './bytes.ts';
import { RecordKind } from './record.ts';

const RECORD_OVERHEAD_BYTES = 4 * VARINT_BYTES_MAX + 1 + 4;
const scratch = new Uint8Array(VARINT_BYTES_MAX + 1);

/** The CRC of kind, sequence number, full key and value. It covers the full key so that it detects a wrong shared prefix. */
export function recordCrc(
  key: Uint8Array,
  keyLength: number,
  sequence: Index,
  kind: RecordKind,
  bytes: Uint8Array,
  valueStart: number,
  valueEnd: number,
): number {
  scratch[0] = kind;
  const head = crc32Range(scratch, 0, writeVarint(scratch, 1, sequence));
  return crc32Range(bytes, valueStart, valueEnd, crc32Range(key, 0, keyLength, head));
}

export class BlockWriter {
  readonly #restartInterval: number;
  #bytes = new Uint8Array(8192);
  #end = 0;
  #restarts: number[] = [];
  #records = 0;
  /** The block's lookup hints: for each record, one byte of its key's hash, and its offset. */
  #fingerprints = new Uint8Array(64);
  #starts = new Uint16Array(64);
  #last = new Uint8Array(64);
  #lastLength = 0;

  constructor(restartInterval: number) {
    this.#restartInterval = restartInterval;
  }

  get isEmpty(): boolean {
    return this.#records === 0;
  }

  get sizeBytes(): number {
    return this.#end + HINT_BYTES * this.#hints + 4 * this.#restarts.length + 8;
  }

  get #hints(): number {
    return this.#end <= HINTED_BYTES_MAX && this.#records <= HINTS_MAX ? this.#records : 0;
  }

  get lastKey(): Uint8Array {
    return this.#last.slice(0, this.#lastLength);
  }

  /**
   * @param crc See `TableWriter.add`.
   * @returns the result of comparing `key` with the previous key, which may be in an earlier block.
   */
  add(
    key: Uint8Array,
    sequence: Index,
    kind: RecordKind,
    value: Uint8Array,
    crc = recordCrc(key, key.length, sequence, kind, value, 0, value.length),
    hash = hashKey(key),
  ): number {
    this.#reserve(RECORD_OVERHEAD_BYTES + key.length + value.length);
    if (this.#records < HINTS_MAX) this.#addHint(hash);
    const order = this.#addKey(key, sequence, kind, value.length, crc);
    this.#end = copyRange(this.#bytes, this.#end, value, 0, value.length);
    return order;
  }

  /**
   * Returns the bytes before and after the value in a block that holds only this record. `before` is valid until the next
   * call. The block has no hints. `order` is as for `add`.
   */
  frame(
    key: Uint8Array,
    sequence: Index,
    valueLength: number,
    { crc, valueCrc, seed }: { readonly crc: number; readonly valueCrc: number; readonly seed: number },
  ): { readonly order: number; readonly before: Uint8Array; readonly after: Uint8Array } {
    this.#reserve(RECORD_OVERHEAD_BYTES + key.length);
    const order = this.#addKey(key, sequence, RecordKind.Put, valueLength, crc);
    const before = this.#bytes.subarray(0, this.#end);
    // One restart point at offset 0, the counts, and the block's CRC.
    const after = new Uint8Array(12);
    writeUint32(after, 4, packTrailerCounts(1, 0));
    writeUint32(after, 8, crc32Range(after, 0, 8, crc32Combine(crc32(before, seed), valueCrc, valueLength)));
    this.#reset();
    return { order, before, after };
  }

  /** Writes a record up to its value. */
  #addKey(key: Uint8Array, sequence: Index, kind: RecordKind, valueLength: number, crc: number): number {
    const bytes = this.#bytes;
    const last = this.#last;
    const length = Math.min(key.length, this.#lastLength);
    let shared = 0;
    while (shared < length && key[shared] === last[shared]) shared++;
    const known = shared;
    const order = shared < length ? key[shared] - last[shared] : key.length - this.#lastLength;
    if (this.#records % this.#restartInterval === 0) {
      this.#restarts.push(this.#end);
      shared = 0;
    }
    let at = writeVarint(bytes, this.#end, shared);
    at = writeVarint(bytes, at, key.length - shared);
    at = writeVarint(bytes, at, valueLength);
    bytes[at++] = kind;
    at = writeVarint(bytes, at, sequence);
    writeUint32(bytes, at, crc);
    this.#end = copyRange(bytes, at + 4, key, shared, key.length);
    if (key.length > last.length) {
      this.#last = new Uint8Array(2 * key.length);
      this.#last.set(key);
    } else copyRange(last, known, key, known, key.length);
    this.#lastLength = key.length;
    this.#records++;
    return order;
  }

  /** Returns the block, valid until the next `add`, and resets the writer. `seed` is the block's `placeSeed`. */
  finish(seed: number): Uint8Array {
    const at = this.contents().length;
    writeUint32(this.#bytes, at, crc32(this.#bytes.subarray(0, at), seed));
    return this.#bytes.subarray(0, at + 4);
  }

  /** Like `finish`, but without the checksum. Leaves room for it after the returned bytes. */
  contents(): Uint8Array {
    const hints = this.#hints;
    this.#reserve(HINT_BYTES * hints + 4 * this.#restarts.length + 8);
    const bytes = this.#bytes;
    let at = this.#end;
    for (const restart of this.#restarts) {
      writeUint32(bytes, at, restart);
      at += 4;
    }
    for (let n = 0; n < hints; n++) {
      const start = this.#starts[n];
      bytes[at + n] = this.#fingerprints[n];
      bytes[at + hints + 2 * n] = start;
      bytes[at + hints + 2 * n + 1] = start >>> 8;
    }
    at += HINT_BYTES * hints;
    writeUint32(bytes, at, packTrailerCounts(this.#restarts.length, hints));
    this.#reset();
    return bytes.subarray(0, at + 4);
  }

  #reset(): void {
    this.#end = 0;
    this.#restarts = [];
    this.#records = 0;
  }

  #addHint(hash: number): void {
    if (this.#records === this.#fingerprints.length) {
      const fingerprints = new Uint8Array(2 * this.#records);
      const starts = new Uint16Array(fingerprints.length);
      fingerprints.set(this.#fingerprints);
      starts.set(this.#starts);
      this.#fingerprints = fingerprints;
      this.#starts = starts;
    }
    this.#fingerprints[this.#records] = fingerprintOf(hash);
    this.#starts[this.#records] = this.#end;
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(2 * this.#bytes.length, this.#end + bytes));
    larger.set(this.#bytes.subarray(0, this.#end));
    this.#bytes = larger;
  }
}
