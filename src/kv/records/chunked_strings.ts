/**
 * A long string that is changed in place is stored in chunks (`kinds/string/chunks.ts`), so that a change rewrites one chunk. This is
 * what generic code knows of that form. The record of its key ends with the string's length: 4 bytes, big-endian.
 */

import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { VALUE_BYTES_MAX } from '../requests/request.ts';
import type { LiveKeys } from './live_keys.ts';
import type { StoredValue } from './stored_value.ts';

export const CHUNKED_TAG = 8;
/** A change in place cuts a longer string into chunks. It decides what a log entry writes, so its normal value must never change. */
export const PLAIN_BITMAP_BYTES_MAX = size('plain-bitmap-bytes', 16 * 1024, 48);
/** Redis' longest string, which has 2^32 bits. */
export const BITMAP_BYTES_MAX = 2 ** 29;
/** The stored bytes of a bitmap that COPY or BITOP builds. No other command builds more. */
export const BUILT_BITMAP_BYTES_MAX = 128 * 1024 * 1024;

/** A write with `inPieces` yields only the length of a longer old value. Sessions store that, so its normal value must never change. */
const WHOLE_OLD_BYTES_MAX = size('whole-old-bitmap-bytes', VALUE_BYTES_MAX, 8);

export const UINT32_BYTES = 4;

/** The length of a string in either form. @throws CorruptionError */
export function stringLength(found: StoredValue): number {
  if (found.tag !== CHUNKED_TAG) return found.length;
  const bytes = found.decoded?.tail ?? found.value;
  if (bytes.length < UINT32_BYTES) throw new CorruptionError('a bitmap', 0, 'its length is cut short');
  return lastUint32(bytes);
}

/** Whether a write with `inPieces` answers this old value in pieces. */
export function isLongString(found: StoredValue | null): boolean {
  return found?.tag === CHUNKED_TAG && stringLength(found) > WHOLE_OLD_BYTES_MAX.value;
}

/** Like `LiveKeys.asString`, for reads that must get past any key: it is also null for a string that is too long to read whole. */
export function readableString(keys: LiveKeys, found: StoredValue): StoredValue | null {
  return found.tag === CHUNKED_TAG && stringLength(found) > VALUE_BYTES_MAX ? null : keys.asString(found);
}

export function encodeUint32(number: number): Uint8Array {
  return Uint8Array.of(number >>> 24, number >>> 16, number >>> 8, number);
}

export function lastUint32(bytes: Uint8Array): number {
  let number = 0;
  for (let at = bytes.length - UINT32_BYTES; at < bytes.length; at++) number = 256 * number + bytes[at];
  return number;
}
