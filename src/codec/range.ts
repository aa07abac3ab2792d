/** Key ranges as callers specify them, and their conversion to byte ranges. */
import { EnvelopeError } from '../base/errors.ts';
import { compareBytes } from './bytes.ts';
import type { Encoding } from './encoding.ts';

/** Bounds on keys. If several are given, a key must satisfy all of them. */
export interface Bounds<K> {
  readonly gt?: K;
  readonly gte?: K;
  readonly lt?: K;
  readonly lte?: K;
  /** Only keys whose bytes start with this prefix. */
  readonly prefix?: K;
}

export interface Range<K> extends Bounds<K> {
  /** The maximum number of keys: a non-negative integer, or Infinity. */
  readonly limit?: number;
  /** Iterate in descending order. */
  readonly reverse?: boolean;
}

/** The encoded keys `[from, to)` of a bucket. A null `to` means no upper bound. */
export interface KeySpan {
  readonly from: Uint8Array;
  readonly to: Uint8Array | null;
}

const NO_BYTES = new Uint8Array(0);

export function spanOf<K>({ gt, gte, lt, lte, prefix }: Bounds<K>, keys: Encoding<K>): KeySpan {
  let from: Uint8Array = NO_BYTES;
  let to: Uint8Array | null = null;
  if (prefix !== undefined) {
    from = keys.encode(prefix);
    to = afterPrefix(from);
  }
  if (gte !== undefined) from = higher(from, keys.encode(gte));
  if (gt !== undefined) from = higher(from, keyAfter(keys.encode(gt)));
  if (lt !== undefined) to = lower(to, keys.encode(lt));
  if (lte !== undefined) to = lower(to, keyAfter(keys.encode(lte)));
  return { from, to };
}

/** Copies the span, for use across event-loop turns. */
export function copySpan({ from, to }: KeySpan): KeySpan {
  return { from: new Uint8Array(from), to: to === null ? null : new Uint8Array(to) };
}

export function isEmpty({ from, to }: KeySpan): boolean {
  return to !== null && compareBytes(from, to) >= 0;
}

export function isWithin({ from, to }: KeySpan, key: Uint8Array): boolean {
  return compareBytes(from, key) <= 0 && (to === null || compareBytes(key, to) < 0);
}

/** @throws EnvelopeError `INVALID` */
export function limitOf({ limit = Number.POSITIVE_INFINITY }: Range<unknown>): number {
  if (limit === Number.POSITIVE_INFINITY || (Number.isSafeInteger(limit) && limit >= 0)) return limit;
  throw new EnvelopeError('INVALID', `limit is ${limit}: it is a whole number from 0 on, or Infinity`);
}

/** The smallest key that is greater than `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** The smallest key that is greater than all keys with the prefix, or null if there is none. */
function afterPrefix(prefix: Uint8Array): Uint8Array | null {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length--;
  if (length === 0) return null;
  const next = new Uint8Array(prefix.subarray(0, length));
  next[length - 1]++;
  return next;
}

function higher(a: Uint8Array, b: Uint8Array): Uint8Array {
  return compareBytes(a, b) >= 0 ? a : b;
}

function lower(a: Uint8Array | null, b: Uint8Array): Uint8Array {
  return a !== null && compareBytes(a, b) <= 0 ? a : b;
}
