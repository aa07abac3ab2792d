/**
 * A value whose members have expiries of their own ends with two times. So generic code hides its key and plans its sweep without
 * knowing its kind.
 */

import { CorruptionError } from '../../base/errors.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { NEVER, type StoredValue } from './stored_value.ts';

/** The tag of such values. Only hashes have them. */
export const TIMED_TAG = 7;
/** Big-endian, so that times sort as bytes. */
export const TIME_BYTES = 6;

/** The latest deadline that a client may give a member, in the year 10209. With today's time added it still fits those bytes. */
export const MEMBER_DEADLINE_MS_MAX = 2.6e14;

export interface MemberTimes {
  /** When the first member expires. The expiry index has an entry for this time. */
  readonly dueAtMs: number;
  /** When the last member expires, and the key with it. `NEVER` if some member has no expiry. */
  readonly endsAtMs: number;
}

const NO_TIMES: MemberTimes = { dueAtMs: Number.POSITIVE_INFINITY, endsAtMs: NEVER };

export function encodeMemberTimes({ dueAtMs, endsAtMs }: MemberTimes): Uint8Array {
  return concatBytes([encodeTime(dueAtMs), encodeTime(endsAtMs)]);
}

/** @param bytes A value, or its end. @throws CorruptionError */
export function memberTimesIn(bytes: Uint8Array): MemberTimes {
  const at = bytes.length - 2 * TIME_BYTES;
  if (at < 0) throw new CorruptionError('a stored value', 0, 'the times of its members are cut short');
  return { dueAtMs: decodeTime(bytes, at), endsAtMs: decodeTime(bytes, at + TIME_BYTES) };
}

/** @param found It has the `TIMED_TAG`. */
export function memberTimesOf(found: StoredValue): MemberTimes {
  const bytes = found.decoded?.tail ?? found.value;
  // A drop leaves an empty value, until the sweep has freed the members.
  return bytes.length === 0 ? NO_TIMES : memberTimesIn(bytes);
}

export function hasEnded({ endsAtMs }: MemberTimes, nowMs: number): boolean {
  return endsAtMs !== NEVER && endsAtMs <= nowMs;
}

export function encodeTime(ms: number): Uint8Array {
  const bytes = new Uint8Array(TIME_BYTES);
  for (
    let at = TIME_BYTES - 1, rest = Math.min(ms, 256 ** TIME_BYTES - 1);
    at >= 0;
    at--, rest = Math.floor(rest / 256)
  )
    bytes[at] = rest % 256;
  return bytes;
}

export function decodeTime(bytes: Uint8Array, start = 0): number {
  let ms = 0;
  for (let at = start; at < start + TIME_BYTES; at++) ms = ms * 256 + bytes[at];
  return ms;
}
