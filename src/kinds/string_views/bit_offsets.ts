/** What the bit commands share. Bit 0 is the highest bit of a string's first byte, and bits after its end are 0. */

import { parseInteger } from '../../kv/integer.ts';
import { BITMAP_BYTES_MAX, CHUNKED_TAG } from '../../kv/records/chunked_strings.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import { valueWouldBeTooLong } from '../../kv/requests/answers.ts';
import { type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { type Invalid, invalid, valueTooLong } from '../../protocol/arguments.ts';
import type { ProtocolLimits } from '../../protocol/command.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { BITMAP_TOO_LONG, cutsIntoChunks, knowsChunks } from '../string/chunked_string.ts';
import { rewrittenBytes } from '../string/chunks.ts';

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

export function checkLength(length: number, limits: ProtocolLimits): Invalid | null {
  if (knowsChunks(limits)) return length > BITMAP_BYTES_MAX ? invalid(BITMAP_TOO_LONG) : null;
  return length > limits.valueBytes ? valueTooLong(length, limits) : null;
}

type BitWrite = OfKey & { readonly type: string };

/** Whether a write that needs `length` bytes leaves the string in chunks. */
export function writesChunks(write: BitWrite, found: StoredValue | null, length: number): boolean {
  return found?.tag === CHUNKED_TAG || cutsIntoChunks(write, Math.max(length, found?.length ?? 0));
}

/** The `wholeValueBytes` of a write that needs `length` bytes. */
export function wholeBitmapBytes(keys: LiveKeys, write: BitWrite, length: number): number {
  return rewrittenBytes(keys, write, writesChunks(write, null, length) ? 0 : length);
}

/** A node's own limit may be above the one that all replicas share. @throws Refused */
export function refuseLength(length: number): void {
  if (length > VALUE_BYTES_MAX) throw new Refused(valueWouldBeTooLong(length));
}

export function bitAt(value: Uint8Array, offset: number): number {
  const at = offset >>> 3;
  return at < value.length ? (value[at] >> (7 - (offset & 7))) & 1 : 0;
}
