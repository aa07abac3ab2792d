/**
 * Point lookups in a data block (see `block_writer.ts`), without reconstructing any key. Scans use `BlockReader` instead.
 *
 * Suppose the previous record sorts below the key and shares `matched` bytes with it. A record that shares more than that
 * with the previous one also sorts below the key. A record that shares less sorts above it. So bytes are compared only when
 * a record shares exactly `matched` bytes, and at restart points.
 *
 * Most existing keys are found faster, through the hints in the block's trailer (`block_trailer.ts`), which avoid the cache
 * misses of a scan. A hint counts only if its record proves to have the key. Otherwise the scan decides. Finding the newest
 * version relies on correct hints: the block checksum covers them, and `BlockReader.verifyAll` checks them.
 *
 * A record that is found has passed its CRC. "Not found" is reliable only if the block is intact.
 *
 * The block is a slice of a larger array, usually a mapped file, because creating a view costs as much as scanning several
 * records. The loops use local variables, because writing fields for each record took a third of the time.
 */
import { crc32Range } from '../codec/crc32.ts';
import type { Index } from '../log/entry.ts';
import { type BlockForm, damagedRecord } from './block_reader.ts';
import { fingerprintOf, HINT_BYTES, hintsIn, restartsIn } from './block_trailer.ts';
import { readUint32 } from './bytes.ts';
import { isRecordKind, RecordKind } from './record.ts';

/** The continuation bit of a varint. */
const MORE = 0x80;
/** A matching CRC-32 proves that two keys are equal if they can differ in at most this many consecutive bytes. */
const PROVEN_BYTES = 4;

export class BlockLookup {
  /** These fields describe the record found last, until the next lookup. */
  sequence: Index = 0;
  kind: RecordKind = RecordKind.Put;
  /** The array that holds the value. Valid until control returns to the event loop. */
  bytes: Uint8Array = new Uint8Array(0);
  valueStart = 0;
  valueEnd = 0;
  readonly #form: BlockForm;
  #blockStart = 0;
  #path = '';
  #offset = 0;
  /** Results of `#readLengths`. `#at` is the offset after the lengths. */
  #shared = 0;
  #rest = 0;
  #valueLength = 0;
  #at = 0;

  constructor(form: BlockForm) {
    this.#form = form;
  }

  /** Where the value lies in the file, unless its block is compressed. */
  get valueOffset(): number {
    return this.#offset + this.valueStart - this.#blockStart;
  }

  get value(): Uint8Array {
    return this.bytes.subarray(this.valueStart, this.valueEnd);
  }

  /**
   * Searches the block `[start, end)` for a version of the key at or below `visible`. On success the public fields describe
   * it.
   * @param share Length of the prefix that the key shares with all keys of the table. It is not compared.
   * @param path, offset The block's location, for error messages.
   * @param hash `hashKey(key)`.
   * @param known Length of the prefix that the key is known to share with all keys of the block. At least `share`.
   * @throws CorruptionError
   */
  find(
    bytes: Uint8Array,
    start: number,
    end: number,
    key: Uint8Array,
    share: number,
    visible: Index,
    path: string,
    offset: number,
    hash: number,
    known: number,
  ): boolean {
    this.#blockStart = start;
    this.#path = path;
    this.#offset = offset;
    const counts = readUint32(bytes, end - 8);
    const restarts = restartsIn(counts);
    const hints = hintsIn(counts);
    const hintsAt = end - 8 - HINT_BYTES * hints;
    const recordsEnd = hintsAt - 4 * restarts;
    if (restarts < 1 || recordsEnd < start) this.#corrupt('its restart points are missing', start);
    if (
      hints > 0 &&
      this.#findByHint(bytes, start, recordsEnd, hintsAt, hints, key, known, visible, fingerprintOf(hash))
    ) {
      return true;
    }
    let at = restarts === 1 ? start : this.#restartFor(bytes, start, recordsEnd, restarts, key, share);
    const keyLength = key.length;
    /** Length of the prefix that the last compared record shares with the key. */
    let matched = 0;
    while (at < recordsEnd) {
      const record = at;
      let shared = bytes[at];
      let rest = bytes[at + 1];
      let valueLength = bytes[at + 2];
      at += 3;
      // Each length nearly always fits into one byte.
      if ((shared | rest | valueLength) >= MORE) {
        this.#readLengths(bytes, record, recordsEnd);
        shared = this.#shared;
        rest = this.#rest;
        valueLength = this.#valueLength;
        at = this.#at;
      }
      const kindAt = at++;
      while (bytes[at++] >= MORE) if (at >= recordsEnd) this.#corrupt('a record is malformed', record);
      const keyAt = at + 4;
      const valueAt = keyAt + rest;
      at = valueAt + valueLength;
      if (at > recordsEnd) this.#corrupt('a record is cut short', record);
      if (shared > matched) continue;
      if (shared > 0 && shared < matched) return false;
      // The record's shared prefix already matches the key.
      const length = shared + rest;
      const compared = length < keyLength ? length : keyLength;
      const base = keyAt - shared;
      matched = shared > share ? shared : share;
      while (matched < compared && bytes[base + matched] === key[matched]) matched++;
      const order = matched < compared ? bytes[base + matched] - key[matched] : length - keyLength;
      if (order > 0) return false;
      if (order === 0 && this.#sequenceAt(bytes, kindAt + 1) <= visible) {
        this.bytes = bytes;
        this.valueStart = valueAt;
        this.valueEnd = at;
        this.#check(bytes, key, kindAt, keyAt - 4, record);
        return true;
      }
    }
    return false;
  }

  /**
   * Like `find`, but uses the hints. If it returns false, the key may still be in the block.
   *
   * Only the record's key suffix is compared. The record's CRC confirms the shared prefix, which is reliable while at most
   * four consecutive bytes are unknown. Hints list a key's versions newest first, so the first visible match wins. The
   * search therefore skips a record only if it certainly has another key or is too new. Otherwise it gives up.
   */
  #findByHint(
    bytes: Uint8Array,
    start: number,
    recordsEnd: number,
    hintsAt: number,
    hints: number,
    key: Uint8Array,
    known: number,
    visible: Index,
    fingerprint: number,
  ): boolean {
    const startsAt = hintsAt + hints;
    const keyLength = key.length;
    for (let hint = hintsAt; hint < startsAt; hint++) {
      if (bytes[hint] !== fingerprint) continue;
      const place = startsAt + 2 * (hint - hintsAt);
      let at = start + (bytes[place] | (bytes[place + 1] << 8));
      if (at >= recordsEnd) return false;
      const shared = bytes[at];
      const rest = bytes[at + 1];
      let valueLength = bytes[at + 2];
      if (valueLength >= MORE && bytes[at + 3] < MORE) valueLength += MORE * (bytes[++at + 2] - 1);
      else if (valueLength >= MORE) return false;
      // Give up on a record that is hard to check (long key or value, long shared prefix): it may be the newest version.
      if ((shared | rest) >= MORE) return false;
      if (shared + rest !== keyLength) continue;
      if (shared > known + PROVEN_BYTES) return false;
      const kindAt = at + 3;
      at += 4;
      while (bytes[at] >= MORE && at < recordsEnd) at++;
      const keyAt = at + 5;
      const valueAt = keyAt + rest;
      const valueEnd = valueAt + valueLength;
      if (valueEnd > recordsEnd) return false;
      let last = rest - 1;
      while (last >= 0 && bytes[keyAt + last] === key[shared + last]) last--;
      if (last >= 0) continue;
      if (this.#sequenceAt(bytes, kindAt + 1) > visible) continue;
      this.bytes = bytes;
      this.valueStart = valueAt;
      this.valueEnd = valueEnd;
      const kind = bytes[kindAt];
      if (this.#crcOf(bytes, key, kindAt, keyAt - 4) !== readUint32(bytes, keyAt - 4)) return false;
      if (!isRecordKind(kind)) return false;
      this.kind = kind;
      return true;
    }
    return false;
  }

  /** Offset of the last restart point whose key is below `key`, or else of the first one. */
  #restartFor(
    bytes: Uint8Array,
    start: number,
    recordsEnd: number,
    restarts: number,
    key: Uint8Array,
    share: number,
  ): number {
    const keyLength = key.length;
    let low = 0;
    let high = restarts - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const record = start + readUint32(bytes, recordsEnd + 4 * middle);
      if (record >= recordsEnd) this.#corrupt('a restart point is not in the block', start);
      let rest = bytes[record + 1];
      let at = record + 3;
      if ((bytes[record] | rest | bytes[record + 2]) >= MORE) {
        this.#readLengths(bytes, record, recordsEnd);
        rest = this.#rest;
        at = this.#at;
      }
      if (bytes[record] !== 0) this.#corrupt('a restart point shares its key', record);
      at++;
      while (bytes[at++] >= MORE) if (at >= recordsEnd) this.#corrupt('a record is malformed', record);
      at += 4;
      if (at + rest > recordsEnd) this.#corrupt('a record is cut short', record);
      const compared = rest < keyLength ? rest : keyLength;
      let same = share;
      while (same < compared && bytes[at + same] === key[same]) same++;
      if (same < compared ? bytes[at + same] < key[same] : rest < keyLength) low = middle;
      else high = middle - 1;
    }
    const found = start + readUint32(bytes, recordsEnd + 4 * low);
    if (found >= recordsEnd) this.#corrupt('a restart point is not in the block', start);
    return found;
  }

  #readLengths(bytes: Uint8Array, record: number, recordsEnd: number): void {
    this.#at = record;
    this.#shared = this.#readVarint(bytes, record, recordsEnd);
    this.#rest = this.#readVarint(bytes, record, recordsEnd);
    this.#valueLength = this.#readVarint(bytes, record, recordsEnd);
  }

  #readVarint(bytes: Uint8Array, record: number, recordsEnd: number): number {
    let value = 0;
    for (let scale = 1; scale < Number.MAX_SAFE_INTEGER && this.#at < recordsEnd; scale *= 128) {
      const byte = bytes[this.#at++];
      value += (byte & 0x7f) * scale;
      if (byte < MORE) return value;
    }
    return this.#corrupt('a record is malformed', record);
  }

  /** Reads the sequence number, a varint that ends within the block. An overlong one fails the record's checksum. */
  #sequenceAt(bytes: Uint8Array, start: number): Index {
    let at = start;
    let byte = bytes[at++];
    let sequence = byte & 0x7f;
    for (let scale = 128; byte >= MORE; scale *= 128) {
      byte = bytes[at++];
      sequence += (byte & 0x7f) * scale;
    }
    this.sequence = sequence;
    return sequence;
  }

  /** Verifies the record's CRC and kind. Kind and sequence number precede the checksum. */
  #check(bytes: Uint8Array, key: Uint8Array, kindAt: number, crcAt: number, record: number): void {
    const crc = this.#crcOf(bytes, key, kindAt, crcAt);
    if (crc !== readUint32(bytes, crcAt)) this.#corrupt('the checksum of a record does not match', record);
    const kind = bytes[kindAt];
    if (!isRecordKind(kind)) {
      this.#corrupt(`unknown kind of record ${kind}`, record);
    }
    this.kind = kind;
  }

  /** The CRC that the current record has if its key is `key`. */
  #crcOf(bytes: Uint8Array, key: Uint8Array, kindAt: number, crcAt: number): number {
    const head = crc32Range(bytes, kindAt, crcAt);
    return crc32Range(bytes, this.valueStart, this.valueEnd, crc32Range(key, 0, key.length, head));
  }

  #corrupt(what: string, at: number): never {
    throw damagedRecord(this.#path, this.#offset, this.#form, at - this.#blockStart, what);
  }
}
