/**
 * A leaf of a member tree. In memory it is its record (`node_format.ts`) as one string. So loading it and writing it back
 * are one copy each, and the collector sees two objects however many members it has. A search reads it from the start, which
 * for a cold kilobyte is quicker than following pointers.
 *
 * A command changes only its own `copy`, and a saved leaf never changes.
 */

import {
  type ByteText,
  bytesOfText,
  byteTextOf,
  compareText,
  lendTextBytes,
  writeText,
} from '../../codec/byte_text.ts';
import { copyRange } from '../../codec/bytes.ts';
import type { ValueRun } from '../../codec/value_run.ts';
import { VARINT_BYTES_MAX, writeVarint } from '../../codec/varint.ts';
import { DecodedRecord, type Handle } from '../../lsm/decoded_record.ts';
import {
  damagedNode,
  entryEnd,
  HEADER_BYTES,
  NUMBER_BYTES,
  type ParsedEntry,
  parseEntry,
  readNumber,
  skipEntries,
} from './node_format.ts';

const OBJECT_BYTES = 96;
/** By the number of entries. */
const HEADERS = Array.from({ length: 256 }, (_none, count) => String.fromCharCode(0, count));

/** The `isReference` of an entry, as it is stored. */
export type ValueForm = 0 | 1;

export class Leaf extends DecodedRecord {
  handle: Handle | null = null;
  count: number;
  #text: ByteText;
  /** The entry that was used last, and its offset. Most commands go on from there. */
  #index = 0;
  #offset = HEADER_BYTES;

  constructor(count = 0, text = HEADERS[0]) {
    super();
    this.count = count;
    this.#text = text;
  }

  /** @throws CorruptionError */
  static load(text: ByteText): Leaf {
    const count = text.charCodeAt(1);
    if (skipEntries(text, HEADER_BYTES, count) !== text.length) throw damagedNode();
    return new Leaf(count, text);
  }

  get height(): number {
    return 0;
  }

  get members(): number {
    return this.count;
  }

  get length(): number {
    return this.#text.length;
  }

  get heldBytes(): number {
    return OBJECT_BYTES + this.length;
  }

  lendBytes(): Uint8Array {
    const bytes = lendTextBytes(this.length);
    return bytes.subarray(0, this.writeTo(bytes, 0));
  }

  /** Returns the end offset. */
  writeTo(bytes: Uint8Array, at: number): number {
    return writeText(bytes, at, this.#text);
  }

  /** The position of the key's entry. If there is none, the complement (`~`) of the number of entries below it. */
  find(key: Uint8Array): number {
    const text = this.#text;
    // A stream appends, so it need not compare the entries before the last one used.
    let order = this.#index > 0 && this.#index < this.count ? this.#compareAt(this.#offset, key) : 1;
    if (order === 0) return this.#index;
    let index = order < 0 ? this.#index : 0;
    let offset = order < 0 ? this.#offset : HEADER_BYTES;
    for (; index < this.count; index++) {
      order = this.#compareAt(offset, key);
      if (order >= 0) break;
      offset = entryEnd(text, offset);
    }
    this.#index = index;
    this.#offset = offset;
    return order === 0 ? index : ~index;
  }

  /** A copy of an entry's key. */
  key(index: number): Uint8Array {
    const { keyStart, valueStart } = this.#at(index);
    return bytesOfText(this.#text, keyStart, valueStart);
  }

  /** A copy of an entry's value, or null if that is a reference. */
  value(index: number, bytesMax = this.length): Uint8Array | null {
    const { valueStart, end, mark } = this.#at(index);
    return (mark & 1) === 1
      ? null
      : bytesOfText(this.#text, valueStart, Math.min(end, valueStart + bytesMax));
  }

  /** A copy of the values of up to `countMax` entries from `first` on. It ends before a reference. */
  values(first: number, countMax: number): ValueRun {
    const text = this.#text;
    const start = this.#offsetOf(first);
    const bounds = new Array<number>(2 * Math.min(countMax, this.count - first));
    let offset = start;
    let valueBytes = 0;
    for (let at = 0; at < bounds.length; at += 2) {
      const { valueStart, end, mark } = parseEntry(text, offset);
      if ((mark & 1) === 1) {
        bounds.length = at;
        break;
      }
      bounds[at] = valueStart - start;
      bounds[at + 1] = end - start;
      valueBytes += end - valueStart;
      offset = end;
    }
    return { bytes: bytesOfText(text, start, offset), bounds, valueBytes };
  }

  valueLength(index: number): number {
    return this.#at(index).mark >>> 1;
  }

  isReference(index: number): boolean {
    return (this.#at(index).mark & 1) === 1;
  }

  /** The record of an entry's long value. */
  target(index: number): number {
    return readNumber(this.#text, this.#at(index).valueStart);
  }

  /** The bytes of an entry's long value. */
  targetSize(index: number): number {
    return readNumber(this.#text, this.#at(index).valueStart + NUMBER_BYTES);
  }

  /** The first entry that begins in the second half of the bytes. */
  middle(): number {
    let index = 0;
    while (this.#offsetOf(index) < this.length / 2) index++;
    return index;
  }

  /** A leaf that the caller may change. */
  copy(): Leaf {
    const copy = new Leaf(this.count, this.#text);
    copy.#index = this.#index;
    copy.#offset = this.#offset;
    return copy;
  }

  /** Puts a new entry at `index`, in place of `removed` entries. */
  put(index: number, removed: 0 | 1, key: Uint8Array, value: Uint8Array, form: ValueForm): void {
    const bytes = lendTextBytes(2 * VARINT_BYTES_MAX + key.length + value.length);
    const keyStart = writeVarint(bytes, writeVarint(bytes, 0, key.length), 2 * value.length + form);
    const end = copyRange(bytes, copyRange(bytes, keyStart, key, 0, key.length), value, 0, value.length);
    this.#splice(index, removed, byteTextOf(bytes, 0, end), 1);
  }

  /** Removes the entries `[from, to)`. */
  remove(from: number, to: number): void {
    this.#splice(from, to - from, '', 0);
  }

  /** Appends the entries of another leaf. */
  join(right: Leaf): void {
    this.#splice(this.count, 0, right.#text.slice(HEADER_BYTES), right.count);
  }

  #splice(index: number, removed: number, entries: ByteText, added: number): void {
    const text = this.#text;
    const start = this.#offsetOf(index);
    const end = skipEntries(text, start, removed);
    this.count += added - removed;
    // Unlike `+`, `join` makes a flat string, which keeps no earlier version alive.
    this.#text = [HEADERS[this.count], text.slice(HEADER_BYTES, start), entries, text.slice(end)].join('');
  }

  #compareAt(offset: number, key: Uint8Array): number {
    const keyLength = this.#text.charCodeAt(offset);
    if ((keyLength | this.#text.charCodeAt(offset + 1)) < 0x80)
      return compareText(this.#text, offset + 2, offset + 2 + keyLength, key);
    const { keyStart, valueStart } = parseEntry(this.#text, offset);
    return compareText(this.#text, keyStart, valueStart, key);
  }

  #at(index: number): ParsedEntry {
    return parseEntry(this.#text, this.#offsetOf(index));
  }

  #offsetOf(index: number): number {
    if (index === this.count) this.#offset = this.length;
    else if (index < this.#index) this.#offset = skipEntries(this.#text, HEADER_BYTES, index);
    else this.#offset = skipEntries(this.#text, this.#offset, index - this.#index);
    this.#index = index;
    return this.#offset;
  }
}
