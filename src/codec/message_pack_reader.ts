/**
 * Decodes MessagePack as the library does, but quickly for what requests and frames hold: arrays, short names, byte strings and
 * numbers. The library decodes everything else, and reports all errors. Every replica decodes every entry, so this is a hot path.
 */

import { Decoder } from '@msgpack/msgpack';
import { interned } from '../base/interned.ts';
import { PackType } from './message_pack_types.ts';

const DEPTH_MAX = 16;
/** The lowest first bytes of UTF-8 characters that have more than one, two and three bytes. */
const LEAD_BYTES = [0xc0, 0xe0, 0xf0];
/** A power of two. */
const NAMES = 1024;
/** The longest short string, with its first byte. */
const NAME_BYTES = 32;
/** Stands for a value that is left to the library. MessagePack has no such value, and V8 tests for it without a call. */
const UNUSUAL = undefined;

const decoder = new Decoder();
const scratch = new DataView(new ArrayBuffer(8));
/** Recent short strings, by their hash. A request repeats its type, its bucket and its options. */
const names = Array<string>(NAMES).fill('');
/** The same strings as they are encoded. Comparing bytes is quicker than comparing characters. */
const encodedNames = new Uint8Array(NAMES * NAME_BYTES);

class Reader {
  readonly bytes: Uint8Array;
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;
  at = 0;

  constructor(bytes: Uint8Array, start: number) {
    this.bytes = bytes;
    this.buffer = bytes.buffer;
    this.byteOffset = bytes.byteOffset;
    this.at = start;
  }

  /** Whether all bytes were read and understood. */
  isDone(last: unknown): boolean {
    return last !== UNUSUAL && this.at === this.bytes.length;
  }

  read(depth: number): unknown {
    const first = this.bytes[this.at++];
    if (first < PackType.FixMap) return first;
    if (first >= PackType.NegativeFixInt) return first - 0x100;
    if (first >= PackType.FixString && first < PackType.Nil) return this.#text(first - PackType.FixString);
    if (first >= PackType.FixArray && first < PackType.FixString)
      return this.#array(first - PackType.FixArray, depth);
    switch (first) {
      case PackType.Nil:
        return null;
      case PackType.False:
        return false;
      case PackType.True:
        return true;
      case PackType.Bytes8:
      case PackType.Bytes16:
      case PackType.Bytes32:
        return this.#view(this.#unsigned(1 << (first - PackType.Bytes8)));
      case PackType.Float64:
        for (let at = 0; at < 8; at++) scratch.setUint8(at, this.bytes[this.at++]);
        return scratch.getFloat64(0);
      case PackType.Uint8:
      case PackType.Uint16:
      case PackType.Uint32:
        return this.#unsigned(1 << (first - PackType.Uint8));
      case PackType.Uint64:
        return this.#unsigned(4) * 2 ** 32 + this.#unsigned(4);
      case PackType.Array16:
        return this.#array(this.#unsigned(2), depth);
      default:
        return this.#other(first);
    }
  }

  /** Has the library decode a negative number or a long string. */
  #other(first: number): unknown {
    const start = this.at - 1;
    let length = Number.NaN;
    if (first >= PackType.Int8 && first <= PackType.Int64) length = 1 << (first - PackType.Int8);
    else if (first >= PackType.String8 && first <= PackType.String32)
      length = this.#unsigned(1 << (first - PackType.String8));
    if (!this.#has(length)) return UNUSUAL;
    this.at += length;
    if (first >= PackType.String8 && this.#endsInsideCharacter(length)) return UNUSUAL;
    return decoder.decode(this.bytes.subarray(start, this.at));
  }

  /** For the string that ends at `at`. The library completes such a character from the bytes that follow. */
  #endsInsideCharacter(length: number): boolean {
    return LEAD_BYTES.some((first, back) => back < length && this.bytes[this.at - 1 - back] >= first);
  }

  /** NaN past the end. */
  #unsigned(width: number): number {
    const { bytes, at } = this;
    this.at = at + width;
    if (this.at > bytes.length) return Number.NaN;
    if (width === 1) return bytes[at];
    const high = (bytes[at] << 8) | bytes[at + 1];
    return width === 2 ? high : ((high << 16) | (bytes[at + 2] << 8) | bytes[at + 3]) >>> 0;
  }

  #has(length: number): boolean {
    return this.at + length <= this.bytes.length;
  }

  #array(length: number, depth: number): unknown {
    if (depth === DEPTH_MAX || !this.#has(length)) return UNUSUAL;
    const items = new Array<unknown>(length);
    for (let at = 0; at < length; at++) {
      // Most items are short byte strings and names. V8 inlines their readers here, but not the recursive `read`.
      const first = this.bytes[this.at];
      let item: unknown;
      if (first === PackType.Bytes8) {
        this.at += 2;
        item = this.#view(this.bytes[this.at - 1]);
      } else if (first >= PackType.FixString && first < PackType.Nil) {
        this.at++;
        item = this.#text(first - PackType.FixString);
      } else item = this.read(depth + 1);
      if (item === UNUSUAL) return UNUSUAL;
      items[at] = item;
    }
    return items;
  }

  #view(length: number): unknown {
    if (!this.#has(length)) return UNUSUAL;
    this.at += length;
    return new Uint8Array(this.buffer, this.byteOffset + this.at - length, length);
  }

  #text(length: number): unknown {
    if (!this.#has(length)) return UNUSUAL;
    const { bytes, at: start } = this;
    this.at += length;
    if (length === 0) return '';
    const slot =
      (length + 31 * bytes[start] + 7 * bytes[start + (length >> 1)] + 131 * bytes[this.at - 1]) &
      (NAMES - 1);
    const known = slot * NAME_BYTES;
    let same = 0;
    while (same <= length && encodedNames[known + same] === bytes[start - 1 + same]) same++;
    if (same > length) return names[slot];
    return this.#endsInsideCharacter(length)
      ? UNUSUAL
      : learnName(slot, bytes.subarray(start - 1, start + length));
  }
}

function learnName(slot: number, encoded: Uint8Array): string {
  names[slot] = interned(decoder.decode(encoded) as string);
  encodedNames.set(encoded, slot * NAME_BYTES);
  return names[slot];
}

/** Byte strings are views of `bytes`. @throws RangeError, DecodeError */
export function unpack(bytes: Uint8Array, start = 0): unknown {
  const reader = new Reader(bytes, start);
  const value = reader.read(0);
  return reader.isDone(value) ? value : decoder.decode(bytes.subarray(start));
}

/** Like `unpack`, for one or more values in a row. */
export function unpackAll(bytes: Uint8Array): unknown[] {
  const reader = new Reader(bytes, 0);
  const values = [reader.read(0)];
  while (reader.at < bytes.length && values[values.length - 1] !== UNUSUAL) values.push(reader.read(0));
  return reader.isDone(values[values.length - 1]) ? values : [...decoder.decodeMulti(bytes)];
}
