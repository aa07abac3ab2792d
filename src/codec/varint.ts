/** Unsigned LEB128: seven bits per byte, lowest first, with a continuation bit. Up to 2^53 - 1, in 8 bytes. */
import { assert } from '../base/assert.ts';

export const VARINT_BYTES_MAX = 8;

/** Encoded size of `value`, for 0 <= value <= 2^53 - 1. */
export function varintSize(value: number): number {
  if (value < 0x4000) return value < 0x80 ? 1 : 2;
  let size = 3;
  for (let above = 2 ** 21; value >= above; above *= 128) size++;
  return size;
}

/** Writes `value` at `offset` and returns the end offset. */
export function writeVarint(target: Uint8Array, offset: number, value: number): number {
  let at = offset;
  if (value >= 0 && value < 0x80 && Number.isInteger(value)) {
    target[at] = value;
    return at + 1;
  }
  if (!(Number.isSafeInteger(value) && value >= 0))
    assert(false, 'a varint is a safe unsigned integer', { value });
  let rest = value;
  while (rest > 0x7fffffff) {
    // `&` yields the low bits of any safe integer, and is faster than `%` above 32 bits.
    target[at++] = (rest & 0x7f) | 0x80;
    rest = Math.floor(rest / 128);
  }
  while (rest >= 0x80) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}

/**
 * Reads varints one after another from untrusted bytes without allocating: `read` returns the value, or -1 when
 * the bytes end early, the varint is longer than eight bytes or its value is above 2^53 - 1.
 */
export class VarintReader {
  offset: number;
  readonly #bytes: Uint8Array;
  readonly #end: number;

  constructor(bytes: Uint8Array, offset = 0, end = bytes.length) {
    this.#bytes = bytes;
    this.offset = offset;
    this.#end = end;
  }

  read(): number {
    const bytes = this.#bytes;
    const end = this.#end;
    let at = this.offset;
    let low = 0;
    // The first 28 bits need no floating point.
    for (let shift = 0; shift < 28 && at < end; shift += 7) {
      const byte = bytes[at++];
      low |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.offset = at;
      return low;
    }
    let high = 0;
    for (let shift = 0; shift < 28 && at < end; shift += 7) {
      const byte = bytes[at++];
      high |= (byte & 0x7f) << shift;
      if (byte >= 0x80) continue;
      this.offset = at;
      return high < 2 ** 25 ? high * 2 ** 28 + low : -1;
    }
    this.offset = at;
    return -1;
  }
}
