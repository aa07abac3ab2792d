/**
 * Encodes MessagePack in parts, so that a long byte string is sent without a copy. Copying 16 MiB blocks the event loop
 * for 12 ms. The concatenated parts equal the library's own output.
 */

import { Encoder } from '@msgpack/msgpack';
import { size } from '../base/sizes.ts';

/** A byte string of at least this length becomes a separate part. */
const UNCOPIED_BYTES = size('uncopied-message-bytes', 64 * 1024, 48);
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
const [FIXARRAY, ARRAY_16, ARRAY_32, BIN_32] = [0x90, 0xdc, 0xdd, 0xc6];

let encoder = new Encoder();

/** The returned bytes are valid until the next call into this file. */
export function packIntoSharedBuffer(value: unknown): Uint8Array {
  const bytes = encoder.encodeSharedRef(value);
  // An encoder never shrinks its buffer, so replace it.
  if (bytes.length >= KEPT_BYTES_MAX) encoder = new Encoder();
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
  else if (value instanceof Uint8Array) parts.push(header32(BIN_32, value.length), value);
  else if (Array.isArray(value)) {
    parts.push(arrayHeader(value.length));
    for (const item of value) packInParts(item, parts);
  }
  return parts;
}

function arrayHeader(length: number): Uint8Array {
  if (length < 16) return Uint8Array.of(FIXARRAY + length);
  return length < 0x10000 ? Uint8Array.of(ARRAY_16, length >>> 8, length) : header32(ARRAY_32, length);
}

function header32(type: number, length: number): Uint8Array {
  return Uint8Array.of(type, length >>> 24, length >>> 16, length >>> 8, length);
}
