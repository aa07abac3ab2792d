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
  equalText,
  lendTextBytes,
  writeText,
} from '../../codec/byte_text.ts';
import type { ValueRun } from '../../codec/value_run.ts';
import { DecodedRecord, type Handle } from '../../lsm/decoded_record.ts';
import {
  damagedNode,
  entryEnd,
  entryLength,
  HEADER_BYTES,
  NUMBER_BYTES,
  type ParsedEntry,
  parseEntry,
  readNumber,
  skipEntries,
  type ValueForm,
  writeEntry,
} from './node_format.ts';

const OBJECT_BYTES = 112;
/** A walk backwards parses the leaf from its start once in so many steps. */
const STEPS_BACK = 7;
const EMPTY_TEXT = '\0\0';

export class Leaf extends DecodedRecord {
  handle: Handle | null = null;
  count: number;
  #text: ByteText;
  /** The entry that was used last, and its offset. Most commands go on from there. */
  #index = 0;
  #offset = HEADER_BYTES;
  /** An entry a little before it. Entries can only be parsed forwards, so a step back begins here. */
  #earlierIndex = 0;
  #earlierOffset = HEADER_BYTES;

  constructor(count = 0, text = EMPTY_TEXT) {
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
    let index = order < 0 ? this.#index + 1 : 0;
    let offset = order < 0 ? entryEnd(text, this.#offset) : HEADER_BYTES;
    for (; index < this.count; index++) {
      const { keyStart, valueStart, end } = parseEntry(text, offset);
      order = compareText(text, keyStart, valueStart, key);
      if (order >= 0) break;
      offset = end;
    }
    this.#index = index;
    this.#offset = offset;
    return order === 0 ? index : ~index;
  }

  /** A copy of an entry's key, without its first `skipped` bytes. */
  key(index: number, skipped = 0): Uint8Array {
    const { keyStart, valueStart } = this.#at(index);
    return bytesOfText(this.#text, keyStart + skipped, valueStart);
  }

  /** Null if the entry's value is a reference. */
  hasValue(index: number, value: Uint8Array): boolean | null {
    const { valueStart, end, mark } = this.#at(index);
    if ((mark & 1) === 1) return null;
    return end - valueStart === value.length && equalText(this.#text, valueStart, value);
  }

  /** How many entries from these two places on have the same keys, and the same values or references. */
  countSame(index: number, other: Leaf, otherIndex: number, countMax: number): number {
    const most = Math.min(countMax, this.count - index, other.count - otherIndex);
    if (this === other && index === otherIndex) return most;
    const [text, otherText] = [this.#text, other.#text];
    let offset = this.#offsetOf(index);
    const shift = other.#offsetOf(otherIndex) - offset;
    let count = 0;
    for (; count < most; count++) {
      const end = entryEnd(text, offset);
      while (offset < end && text.charCodeAt(offset) === otherText.charCodeAt(offset + shift)) offset++;
      if (offset < end) break;
    }
    return count;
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
    copy.#earlierIndex = this.#earlierIndex;
    copy.#earlierOffset = this.#earlierOffset;
    return copy;
  }

  /** Puts a new entry at `index`, in place of `removed` entries. */
  put(index: number, removed: 0 | 1, key: Uint8Array, value: Uint8Array, form: ValueForm): void {
    const start = this.#offsetOf(index);
    const end = skipEntries(this.#text, start, removed);
    const gap = entryLength(key, value, form);
    const bytes = this.#lendWithGap(start, end, gap);
    writeEntry(bytes, end, key, value, form);
    this.#take(bytes, end - start, gap, 1 - removed);
  }

  /** Removes the entries `[from, to)`. */
  remove(from: number, to: number): void {
    const start = this.#offsetOf(from);
    const end = to === this.count ? this.length : skipEntries(this.#text, start, to - from);
    this.#take(this.#lendWithGap(start, end, 0), end - start, 0, from - to);
  }

  /** Appends the entries of another leaf. */
  join(right: Leaf): void {
    const gap = right.length - HEADER_BYTES;
    const bytes = this.#lendWithGap(this.length, this.length, gap);
    writeText(bytes, this.length, right.#text, HEADER_BYTES);
    this.#take(bytes, 0, gap, right.count);
  }

  /**
   * The record with `gap` bytes in place of `[start, end)`. It begins at `end - start`, so the gap begins at `end`.
   * Both copies then begin at the start of the text, so it needs no slices.
   */
  #lendWithGap(start: number, end: number, gap: number): Uint8Array {
    const text = this.#text;
    const bytes = lendTextBytes(text.length + gap);
    if (end < text.length) writeText(bytes, gap, text);
    writeText(bytes, end - start, text, 0, start);
    return bytes;
  }

  /** Takes the record of `#lendWithGap` as its own. */
  #take(bytes: Uint8Array, first: number, gap: number, addedEntries: number): void {
    if (this.#index < this.#earlierIndex) {
      this.#earlierIndex = 0;
      this.#earlierOffset = HEADER_BYTES;
    }
    this.count += addedEntries;
    bytes[first + 1] = this.count;
    this.#text = byteTextOf(bytes, first, this.length + gap);
  }

  #compareAt(offset: number, key: Uint8Array): number {
    const { keyStart, valueStart } = parseEntry(this.#text, offset);
    return compareText(this.#text, keyStart, valueStart, key);
  }

  #at(index: number): ParsedEntry {
    return parseEntry(this.#text, this.#offsetOf(index));
  }

  #offsetOf(index: number): number {
    if (index === this.count) this.#offset = this.length;
    else if (index < this.#index) this.#offset = this.#earlierOffsetOf(index);
    else this.#offset = skipEntries(this.#text, this.#offset, index - this.#index);
    this.#index = index;
    return this.#offset;
  }

  #earlierOffsetOf(index: number): number {
    if (index < this.#earlierIndex || index > this.#earlierIndex + STEPS_BACK) {
      this.#earlierIndex = Math.max(0, index - STEPS_BACK);
      this.#earlierOffset = skipEntries(this.#text, HEADER_BYTES, this.#earlierIndex);
    }
    return skipEntries(this.#text, this.#earlierOffset, index - this.#earlierIndex);
  }
}
