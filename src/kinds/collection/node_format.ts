/**
 * How a node of a member tree (`tree.ts`) is stored:
 *
 *     node:  height (0 for a leaf), number of entries, entries
 *     entry: varint key length, varint 2 * value length + (1 if the value only refers to a record), key, value
 *
 * A reference is a record's number and its size, six bytes each. The size counts the members below a child, or the bytes of
 * a long value.
 */
import { CorruptionError } from '../../base/errors.ts';
import type { ByteText } from '../../codec/byte_text.ts';
import { copyRange } from '../../codec/bytes.ts';
import { varintSize, writeVarint } from '../../codec/varint.ts';

export const HEADER_BYTES = 2;
export const NUMBER_BYTES = 6;
export const REFERENCE_BYTES = 2 * NUMBER_BYTES;
export const REFERENCE_MARK = 2 * REFERENCE_BYTES + 1;

/** The `isReference` of an entry, as it is stored. */
export type ValueForm = 0 | 1;

/** The parts of the entry that was parsed last. One object serves all nodes, so parsing allocates nothing. */
const entry = { keyStart: 0, valueStart: 0, end: 0, mark: 0 };

export type ParsedEntry = Readonly<typeof entry>;

export function entryLength(key: Uint8Array, value: Uint8Array, form: ValueForm): number {
  return varintSize(key.length) + varintSize(2 * value.length + form) + key.length + value.length;
}

/** Returns the end offset. */
export function writeEntry(
  bytes: Uint8Array,
  at: number,
  key: Uint8Array,
  value: Uint8Array,
  form: ValueForm,
): number {
  const keyStart = writeVarint(bytes, writeVarint(bytes, at, key.length), 2 * value.length + form);
  return copyRange(bytes, copyRange(bytes, keyStart, key, 0, key.length), value, 0, value.length);
}

/** @throws CorruptionError */
export function parseEntry(text: ByteText, start: number): ParsedEntry {
  const keyLength = text.charCodeAt(start);
  let mark = text.charCodeAt(start + 1);
  let keyStart = start + 2;
  if (mark >= 0x80) mark += (text.charCodeAt(keyStart++) << 7) - 0x80;
  if (!(keyLength < 0x80 && mark < 0x4000)) return parseLongEntry(text, start);
  entry.mark = mark;
  entry.keyStart = keyStart;
  entry.valueStart = keyStart + keyLength;
  entry.end = keyStart + keyLength + (mark >> 1);
  return entry;
}

function parseLongEntry(text: ByteText, start: number): ParsedEntry {
  entry.keyStart = start;
  const keyLength = readLength(text);
  entry.mark = readLength(text);
  entry.valueStart = entry.keyStart + keyLength;
  entry.end = entry.valueStart + (entry.mark >>> 1);
  return entry;
}

/** The offset after so many entries. NaN past the end of the text. @throws CorruptionError */
export function skipEntries(text: ByteText, start: number, count: number): number {
  let at = start;
  for (let left = count; left > 0; left--) at = entryEnd(text, at);
  return at;
}

export function entryEnd(text: ByteText, start: number): number {
  const keyLength = text.charCodeAt(start);
  const mark = text.charCodeAt(start + 1);
  return (keyLength | mark) < 0x80 ? start + 2 + keyLength + (mark >>> 1) : parseEntry(text, start).end;
}

/** Reads the varint at `entry.keyStart`, and moves that past it. */
function readLength(text: ByteText): number {
  let length = 0;
  for (let shift = 0; shift < 28; shift += 7) {
    const byte = text.charCodeAt(entry.keyStart++);
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) return length;
  }
  throw damagedNode();
}

export function readNumber(text: ByteText, at: number): number {
  const low = text.charCodeAt(at) | (text.charCodeAt(at + 1) << 8) | (text.charCodeAt(at + 2) << 16);
  const high = text.charCodeAt(at + 3) | (text.charCodeAt(at + 4) << 8) | (text.charCodeAt(at + 5) << 16);
  return high * 2 ** 24 + low;
}

/** Returns the end offset. */
export function writeReference(bytes: Uint8Array, at: number, target: number, size: number): number {
  return writeNumber(bytes, writeNumber(bytes, at, target), size);
}

function writeNumber(bytes: Uint8Array, at: number, number: number): number {
  const high = (number / 2 ** 24) | 0;
  bytes[at] = number;
  bytes[at + 1] = number >>> 8;
  bytes[at + 2] = number >>> 16;
  bytes[at + 3] = high;
  bytes[at + 4] = high >>> 8;
  bytes[at + 5] = high >>> 16;
  return at + NUMBER_BYTES;
}

export function damagedNode(): CorruptionError {
  return new CorruptionError('a node of a collection', 0, 'an entry passes its end');
}
