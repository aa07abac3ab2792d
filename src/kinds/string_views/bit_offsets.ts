/** What the bit commands share. Bit 0 is the highest bit of a string's first byte, and bits after its end are 0. */

import { parseInteger } from '../../kv/integer.ts';
import { BITMAP_BYTES_MAX } from '../../kv/records/chunked_strings.ts';
import { type Invalid, invalid } from '../../protocol/arguments.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { BITMAP_TOO_LONG } from '../string/chunked_string.ts';

export const READS = readsKey('bits', 'bitmap');
export const WRITES = writesKey('bits', 'bitmap');
export const BAD_OFFSET = invalid('bit offset is not an integer or out of range');

/** Redis' strings have at most this many bits. */
const OFFSET_END = 2 ** 32;

/** Parses an offset that counts units of `unitBits`, and returns it in bits. Null if it is invalid. */
export function parseOffset(word: Uint8Array, unitBits = 1): number | null {
  const offset = Number(parseInteger(word) ?? -1) * unitBits;
  return offset >= 0 && offset < OFFSET_END ? offset : null;
}

/** The length of the shortest string that has this many bits. */
export function bytesFor(bits: number): number {
  return Math.ceil(bits / 8);
}

export function checkLength(length: number): Invalid | null {
  return length > BITMAP_BYTES_MAX ? invalid(BITMAP_TOO_LONG) : null;
}

export function bitAt(value: Uint8Array, offset: number): number {
  const at = offset >>> 3;
  return at < value.length ? (value[at] >> (7 - (offset & 7))) & 1 : 0;
}
