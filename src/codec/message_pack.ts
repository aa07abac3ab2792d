/**
 * Encodes MessagePack. The bytes equal the library's, which encodes whatever is not an array, a short name, a byte string or an
 * unsigned integer. Only a long text that begins with a byte order mark differs: see `losesFirstMark`.
 *
 * A value can also be encoded in parts, so that a long byte string is sent without a copy. Copying 16 MiB blocks the event loop
 * for 12 ms.
 */

import { Encoder } from '@msgpack/msgpack';
import { size } from '../base/sizes.ts';
import { copyRange, utf8 } from './bytes.ts';
import { PackType } from './message_pack_types.ts';

/** A byte string of at least this length becomes a separate part. */
const UNCOPIED_BYTES = size('uncopied-message-bytes', 64 * 1024, 48);
const FIRST_BYTES = 2048;
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
const BYTE_ORDER_MARK = '\ufeff';
const MARK_KEEPING_BYTES_MAX = 200;
const FIX_STRING_BYTES_MAX = 31;
/** Room for any value that is not a byte string or left to the library, and for a byte string's header. */
const SHORT_BYTES_MAX = 1 + FIX_STRING_BYTES_MAX;

class Writer {
  bytes = new Uint8Array(FIRST_BYTES);
  at = 0;
  #encoder = new Encoder();

  write(value: unknown): void {
    this.#reserve(SHORT_BYTES_MAX);
    if (typeof value === 'string') this.#text(value);
    else if (typeof value === 'number') this.#number(value);
    else if (Array.isArray(value)) {
      if (value.length < 16) this.bytes[this.at++] = PackType.FixArray + value.length;
      else if (value.length < 0x10000) this.#header(PackType.Array16, 2, value.length);
      else this.#header(PackType.Array32, 4, value.length);
      for (let at = 0; at < value.length; at++) this.write(value[at]);
    } else if (value instanceof Uint8Array) {
      this.#sized(PackType.Bytes8, value.length);
      this.#append(value);
    } else if (typeof value === 'boolean') this.bytes[this.at++] = value ? PackType.True : PackType.False;
    else if (value === null || value === undefined) this.bytes[this.at++] = PackType.Nil;
    else this.#other(value);
  }

  #text(text: string): void {
    const { bytes, at: start } = this;
    let units = text.length > FIX_STRING_BYTES_MAX ? 0x80 : 0;
    for (let at = 0; units < 0x80 && at < text.length; at++) {
      const unit = text.charCodeAt(at);
      units |= unit;
      bytes[start + 1 + at] = unit;
    }
    if (units >= 0x80) this.#other(losesFirstMark(text) ? BYTE_ORDER_MARK + text : text);
    else {
      bytes[start] = PackType.FixString + text.length;
      this.at += 1 + text.length;
    }
  }

  #number(value: number): void {
    if (value >>> 0 !== value) this.#other(value);
    else if (value < PackType.FixMap) this.bytes[this.at++] = value;
    else this.#sized(PackType.Uint8, value);
  }

  /** @param type8 The first of three types, for numbers of one, two and four bytes. */
  #sized(type8: number, number: number): void {
    const step = number < 0x100 ? 0 : number < 0x10000 ? 1 : 2;
    this.#header(type8 + step, 1 << step, number);
  }

  #header(type: number, width: number, number: number): void {
    this.bytes[this.at++] = type;
    for (let shift = 8 * (width - 1); shift >= 0; shift -= 8) this.bytes[this.at++] = number >>> shift;
  }

  #other(value: unknown): void {
    const bytes = this.#encoder.encodeSharedRef(value);
    // An encoder never shrinks its buffer.
    if (bytes.length >= KEPT_BYTES_MAX) this.#encoder = new Encoder();
    this.#append(bytes);
  }

  #append(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.at = copyRange(this.bytes, this.at, bytes, 0, bytes.length);
  }

  #reserve(length: number): void {
    if (this.at + length <= this.bytes.length) return;
    const larger = new Uint8Array(Math.max(2 * this.bytes.length, this.at + length + FIRST_BYTES));
    larger.set(this.bytes.subarray(0, this.at));
    this.bytes = larger;
  }
}

/** The library's decoder drops the byte order mark that begins a long string. So it gets one more, and every version reads the text. */
function losesFirstMark(text: string): boolean {
  return text.startsWith(BYTE_ORDER_MARK) && utf8(text).length > MARK_KEEPING_BYTES_MAX;
}

const writer = new Writer();

/**
 * The returned bytes are valid until the next call into this file.
 * @param headBytes So many bytes before the value are left for the caller to fill.
 */
export function packIntoSharedBuffer(value: unknown, headBytes = 0): Uint8Array {
  writer.at = headBytes;
  writer.write(value);
  const bytes = writer.bytes.subarray(0, writer.at);
  if (bytes.length >= KEPT_BYTES_MAX) writer.bytes = new Uint8Array(FIRST_BYTES);
  return bytes;
}

/** Whether the value is a long byte string, or an array that contains one at any depth. */
export function holdsLongBytes(value: unknown): boolean {
  if (typeof value !== 'object') return false;
  if (Array.isArray(value)) return value.some(holdsLongBytes);
  return value instanceof Uint8Array && value.length >= UNCOPIED_BYTES.value;
}

/** Long byte strings are not copied, and must not change while the parts are in use. */
export function packInParts(value: unknown, parts: Uint8Array[] = []): Uint8Array[] {
  if (!holdsLongBytes(value)) parts.push(packIntoSharedBuffer(value).slice());
  else if (value instanceof Uint8Array) parts.push(header32(PackType.Bytes32, value.length), value);
  else if (Array.isArray(value)) {
    parts.push(arrayHeader(value.length));
    for (const item of value) packInParts(item, parts);
  }
  return parts;
}

function arrayHeader(length: number): Uint8Array {
  if (length < 16) return Uint8Array.of(PackType.FixArray + length);
  return length < 0x10000
    ? Uint8Array.of(PackType.Array16, length >>> 8, length)
    : header32(PackType.Array32, length);
}

function header32(type: number, length: number): Uint8Array {
  return Uint8Array.of(type, length >>> 24, length >>> 16, length >>> 8, length);
}
