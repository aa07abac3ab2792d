/**
 * Iterates over a data block (see `block_writer.ts`) in both directions, and seeks by restart points.
 *
 * The current record has passed its CRC. Records that a seek skips are not checked, because that would be several times
 * slower. So "not found" is reliable only if the caller verifies the block (`verifyBlock`) or reads a verified copy. On a
 * verified copy the record CRCs can be skipped, which saves a fifth of a scan.
 */
import { CorruptionError } from '../base/errors.ts';
import { settleLayout } from '../base/object_layout.ts';
import { crc32 } from '../codec/crc32.ts';
import { slabBytes } from '../codec/slab.ts';
import { VarintReader } from '../codec/varint.ts';
import type { Index } from '../log/entry.ts';
import { fingerprintOf, HINT_BYTES, hintsIn, restartsIn } from './block_trailer.ts';
import { recordCrc } from './block_writer.ts';
import { hashKey } from './bloom_filter.ts';
import { readUint32 } from './bytes.ts';
import { isRecordKind, RecordKind } from './record.ts';
import type { ValuePlace } from './value_place.ts';

/** `each`: verify every record the reader stops on. `none`: the block is already verified and cannot change. */
export type RecordChecks = 'each' | 'none';

export type BlockForm = 'plain' | 'unpacked';

/**
 * The error for a damaged record `at` bytes into a block. For a decompressed block it reports the block's own file offset.
 */
export function damagedRecord(
  path: string,
  offset: number,
  form: BlockForm,
  at: number,
  what: string,
): CorruptionError {
  if (form === 'plain') return new CorruptionError(path, offset + at, what);
  return new CorruptionError(path, offset, `${what}, ${at} bytes into the decompressed block`);
}

/** A block's location. It appears in errors and seeds the block's checksum. */
export interface BlockPlace {
  readonly path: string;
  readonly offset: number;
  readonly seed: number;
  /** Whether the bytes are read as stored, or were decompressed. */
  readonly form: BlockForm;
}

/** The CRC-32 of any bytes followed by their own CRC. Checking for it spares a view of the block without its end. */
const CRC_RESIDUE = 0x2144df1c;

/** @throws CorruptionError if the block's checksum does not match. */
export function verifyBlock(block: Uint8Array, place: BlockPlace): void {
  if (block.length < 8 || crc32(block, place.seed) !== CRC_RESIDUE) {
    throw new CorruptionError(place.path, place.offset, 'the checksum of a data block does not match');
  }
}

/** The numbers that `BlockReader` notes for each record of a group. */
const [START, SHARED, CRC_AT, VALUE_START, SEQUENCE, KIND, GROUP_FIELDS] = [0, 1, 2, 3, 4, 5, 6];

const KEY_VIEWS = 16;
const NO_VARINTS = new VarintReader(new Uint8Array(0));

/** Positioned on one record of a block while `isValid` is true. */
export class BlockReader {
  /** The block is its first `#length` bytes. */
  #block: Uint8Array;
  #length = 0;
  #place: BlockPlace;
  #restarts = 0;
  #hints = 0;
  /** The offset where the records end and the restart points begin. */
  #recordsEnd = 0;
  #varints = NO_VARINTS;
  readonly #checks: RecordChecks;
  #keyBytes = slabBytes(64);
  /** Views of `#keyBytes`, by the last bits of their length. */
  #keyViews: (Uint8Array | undefined)[] = new Array(KEY_VIEWS);
  #keyLength = 0;
  /** Offsets of the current record, its checksum and its value. */
  #start = 0;
  #crcAt = 0;
  #valueStart = 0;
  #valueLength = 0;
  #valueView: Uint8Array | null = null;
  /** Offset of the next record. */
  #next = 0;
  /** For reverse iteration: the records from a restart point on, and the place among them of the one that `previous` went to last. */
  readonly #group: number[] = [];
  #groupAt = 0;
  isValid = false;
  sequence: Index = 0;
  kind: RecordKind = RecordKind.Put;
  /** How many bytes the current key shares with the one before it. It is 0 at a restart point. */
  shared = 0;

  /** The block is not copied, and must not change while the reader is in use. */
  constructor(block: Uint8Array, place: BlockPlace, checks: RecordChecks = 'each') {
    this.#checks = checks;
    this.#block = block;
    this.#place = place;
    this.load(block, block.length, place);
  }

  /** Continues with another block, the first `length` bytes of `bytes`. The reader is invalid until its next seek. */
  load(bytes: Uint8Array, length: number, place: BlockPlace): void {
    this.#block = bytes;
    this.#length = length;
    this.#place = place;
    this.#groupAt = 0;
    this.isValid = false;
    const counts = readUint32(bytes, length - 8);
    this.#restarts = restartsIn(counts);
    this.#hints = hintsIn(counts);
    this.#recordsEnd = length - 8 - HINT_BYTES * this.#hints - 4 * this.#restarts;
    if (this.#restarts < 1 || this.#recordsEnd < 0) this.#corrupt('its restart points are missing', 0);
    this.#varints = new VarintReader(bytes, 0, this.#recordsEnd);
  }

  /** Valid until the reader moves. Views are reused, because creating one costs more than reading a record. */
  get key(): Uint8Array {
    const length = this.#keyLength;
    const known = this.#keyViews[length % KEY_VIEWS];
    if (known !== undefined && known.length === length) return known;
    const view = this.#keyBytes.subarray(0, length);
    this.#keyViews[length % KEY_VIEWS] = view;
    return view;
  }

  get offset(): number {
    return this.#start;
  }

  get value(): Uint8Array {
    this.#valueView ??= this.#block.subarray(this.#valueStart, this.#valueStart + this.#valueLength);
    return this.#valueView;
  }

  /** The stored checksum, not verified. */
  get crc(): number {
    return readUint32(this.#block, this.#crcAt);
  }

  placeValue(place: ValuePlace): void {
    place.set(this.#block, this.#valueStart, this.#valueStart + this.#valueLength);
  }

  /** Whether the record before this one certainly has another key. At a restart point that is unknown. */
  get followsOtherKey(): boolean {
    return this.shared > 0 && this.shared < this.#keyLength;
  }

  /** @throws CorruptionError, like every method that moves the reader. */
  seekToFirst(): void {
    this.#goTo(0);
    this.#check();
  }

  /** Moves to the first record at or after `key`. Becomes invalid if the block has none. */
  seek(key: Uint8Array): void {
    let low = 0;
    let high = this.#restarts - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#isRestartBelow(this.#restartAt(middle), key)) low = middle;
      else high = middle - 1;
    }
    this.#goTo(this.#restartAt(low));
    while (this.isValid && this.#compare(key) < 0) this.#advance();
    this.#check();
  }

  next(): void {
    this.#advance();
    this.#check();
  }

  seekToLast(): void {
    this.isValid = false;
    this.#start = this.#recordsEnd;
    this.previous();
  }

  /** Moves to the last record before `key`. Becomes invalid if the block has none. */
  seekBelow(key: Uint8Array): void {
    this.seek(key);
    this.previous();
  }

  /** Moves to the previous record. From past the end it moves to the last one. */
  previous(): void {
    const end = this.#start;
    this.isValid = false;
    if (end === 0) return;
    if (this.#groupAt > 0 && this.#group[this.#groupAt + START] === end) this.#stepBack();
    else this.#enterGroup(end);
    this.#check();
  }

  /** Moves to the record before `end`, and notes those from its restart point on. */
  #enterGroup(end: number): void {
    let low = 0;
    let high = this.#restarts - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#restartAt(middle) < end) low = middle;
      else high = middle - 1;
    }
    const group = this.#group;
    this.#goTo(this.#restartAt(low));
    for (this.#groupAt = 0; this.isValid; this.#groupAt += GROUP_FIELDS) {
      group[this.#groupAt + START] = this.#start;
      group[this.#groupAt + SHARED] = this.shared;
      group[this.#groupAt + CRC_AT] = this.#crcAt;
      group[this.#groupAt + VALUE_START] = this.#valueStart;
      group[this.#groupAt + SEQUENCE] = this.sequence;
      group[this.#groupAt + KIND] = this.kind;
      if (this.#next >= end) return;
      this.#advance();
    }
  }

  /**
   * Moves to the group's previous record without decoding it again. Its key begins with what the current one shares. The other
   * bytes come from its own suffix and from those of earlier records.
   */
  #stepBack(): void {
    const group = this.#group;
    const block = this.#block;
    const key = this.#keyBytes;
    const known = this.shared;
    const record = this.#groupAt - GROUP_FIELDS;
    this.#groupAt = record;
    this.#next = this.#start;
    this.#start = group[record + START];
    this.shared = group[record + SHARED];
    this.#crcAt = group[record + CRC_AT];
    this.#valueStart = group[record + VALUE_START];
    this.sequence = group[record + SEQUENCE];
    this.kind = group[record + KIND] as RecordKind;
    this.#valueLength = this.#next - this.#valueStart;
    this.#valueView = null;
    this.#keyLength = this.shared + this.#valueStart - (this.#crcAt + 4);
    for (let at = record, missing = this.#keyLength; missing > known; at -= GROUP_FIELDS) {
      const shared = group[at + SHARED];
      const source = group[at + CRC_AT] + 4 - shared;
      for (const first = Math.max(shared, known); missing > first; missing--)
        key[missing - 1] = block[source + missing - 1];
    }
    this.isValid = true;
  }

  /** Compares the current key with `key`. Avoids `compareBytes`, because creating a view costs more than comparing. */
  #compare(key: Uint8Array): number {
    const own = this.#keyBytes;
    const length = this.#keyLength;
    const shared = Math.min(length, key.length);
    for (let i = 0; i < shared; i++) {
      const difference = own[i] - key[i];
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  /** Compares the key of a restart point where it lies, unless its lengths need more than a byte each. */
  #isRestartBelow(start: number, key: Uint8Array): boolean {
    const block = this.#block;
    const length = block[start + 1];
    let at = start + 4;
    while (block[at++] >= 0x80);
    at += 4;
    if (block[start] !== 0 || (length | block[start + 2]) >= 0x80 || !(at + length <= this.#recordsEnd)) {
      this.#goTo(start);
      return this.#compare(key) < 0;
    }
    const shared = Math.min(length, key.length);
    for (let n = 0; n < shared; n++) if (block[at + n] !== key[n]) return block[at + n] < key[n];
    return length < key.length;
  }

  #restartAt(restart: number): number {
    return readUint32(this.#block, this.#recordsEnd + 4 * restart);
  }

  /** Moves to a restart point, whose record stores its full key. */
  #goTo(start: number): void {
    this.#next = start;
    this.#keyLength = 0;
    this.#advance();
  }

  #advance(): void {
    const start = this.#next;
    this.isValid = false;
    this.#start = start;
    if (start >= this.#recordsEnd) return;
    const block = this.#block;
    const varints = this.#varints;
    let shared = block[start];
    let rest = block[start + 1];
    let valueLength = block[start + 2];
    let kindAt = start + 3;
    // Each length nearly always fits into one byte.
    if ((shared | rest | valueLength) >= 0x80) {
      varints.offset = start;
      shared = varints.read();
      rest = varints.read();
      valueLength = varints.read();
      kindAt = varints.offset;
    }
    const kind = block[kindAt];
    varints.offset = kindAt + 1;
    const sequence = varints.read();
    const crcAt = varints.offset;
    if (shared < 0 || rest < 0 || valueLength < 0 || sequence < 0 || shared > this.#keyLength) {
      this.#corrupt('a record is malformed', start);
    }
    const valueStart = crcAt + 4 + rest;
    if (valueStart + valueLength > this.#recordsEnd) this.#corrupt('a record is cut short', start);
    if (!isRecordKind(kind)) {
      this.#corrupt(`unknown kind of record ${kind}`, start);
    }
    this.#setKey(shared, crcAt + 4, rest);
    this.shared = shared;
    this.sequence = sequence;
    this.kind = kind;
    this.#crcAt = crcAt;
    this.#valueStart = valueStart;
    this.#valueLength = valueLength;
    this.#valueView = null;
    this.#next = valueStart + valueLength;
    this.isValid = true;
  }

  #setKey(shared: number, at: number, rest: number): void {
    const length = shared + rest;
    if (length > this.#keyBytes.length) this.#growKey(length, shared);
    const block = this.#block;
    const key = this.#keyBytes;
    for (let i = 0; i < rest; i++) key[shared + i] = block[at + i];
    this.#keyLength = length;
  }

  #growKey(length: number, kept: number): void {
    const larger = new Uint8Array(2 * length);
    larger.set(this.#keyBytes.subarray(0, kept));
    this.#keyBytes = larger;
    this.#keyViews = new Array(KEY_VIEWS);
  }

  #check(): void {
    if (this.isValid && this.#checks === 'each') this.verify();
  }

  /** Verifies the current record's CRC. @throws CorruptionError */
  verify(): void {
    const valueEnd = this.#valueStart + this.#valueLength;
    const { sequence, kind } = this;
    const crc = recordCrc(
      this.#keyBytes,
      this.#keyLength,
      sequence,
      kind,
      this.#block,
      this.#valueStart,
      valueEnd,
    );
    if (crc === readUint32(this.#block, this.#crcAt)) return;
    this.isValid = false;
    this.#corrupt('the checksum of a record does not match', this.#start);
  }

  /**
   * Verifies every record and every hint. A lookup by hint relies on the hints of newer versions being correct.
   * @throws CorruptionError
   */
  verifyAll(): void {
    const block = this.#block;
    const hints = this.#hints;
    const hintsAt = this.#length - 8 - HINT_BYTES * hints;
    let records = 0;
    this.seekToFirst();
    for (; this.isValid; this.next()) {
      if (hints > 0) {
        const place = hintsAt + hints + 2 * records;
        const isRight =
          records < hints &&
          block[hintsAt + records] === fingerprintOf(hashKey(this.key)) &&
          (block[place] | (block[place + 1] << 8)) === this.#start;
        if (!isRight) this.#corrupt('the hint of a record is wrong', this.#start);
      }
      records++;
    }
    if (hints > records) this.#corrupt('it has more hints than records', hintsAt);
  }

  #corrupt(what: string, at: number): never {
    const { path, offset, form } = this.#place;
    throw damagedRecord(path, offset, form, at, what);
  }
}

/** One restart point, the counts and a checksum. */
const EMPTY_BLOCK = Uint8Array.of(0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0);
settleLayout(() => new BlockReader(EMPTY_BLOCK, { path: '', offset: 0, seed: 0, form: 'plain' }));
