/**
 * The layout of store keys. A user key is `0x01`, the bucket's name in UTF-8, `0x00`, and the key. Names contain no NUL, so
 * each bucket is one range.
 *
 * The state machine's own keys begin with `0x00` and a letter. Their numbers are eight bytes, big-endian, so that they sort in
 * order:
 *
 * - `00 'a' session number`: the answer to a numbered write of a session;
 * - `00 'c'`: the membership configuration, once it has changed;
 * - `00 'd' bucket`: a dropped bucket that is still being swept;
 * - `00 'e'`: the group has retired, see `retirement_record.ts`;
 * - `00 'f'`: some deadlines are points in time, see `fixed_deadlines.ts`;
 * - `00 'i'`, `00 'j'`, `00 'o'`, `00 'r'`: a shard's records, see `records/shard_state.ts`;
 * - `00 'l' session lane`: the number and the answer of a lane's last write, see `lanes.ts`;
 * - `00 'm'`: the index of labels, see `kinds/time_series/labels`;
 * - `00 'n'`: values here name other keys, so writes may reach keys that they do not name. See `kinds/time_series/series`;
 * - `00 's' session`: a session;
 * - `00 't'`: the time of the state machine;
 * - `00 'u'`, `00 'v'`, `00 'w'`: collections, see `collections.ts`;
 * - `00 'x' time key`: the store key `key` expires at that time;
 * - `00 'z'`: what was deleted while an undo runs, see `deletion_notes.ts`.
 */

import { size } from '../../base/sizes.ts';
import { copyRange, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import type { KeyRange } from './key_value_store.ts';

const USER_SPACE = 0x01;
const SEPARATOR = 0x00;

/** A cache of the encoded prefixes of recently used buckets. */
const prefixes = new Map<string, Uint8Array>();
const PREFIXES_MAX = size('cached-bucket-prefixes', 256, 2);
let lastBucket: string | null = null;
let lastPrefix: Uint8Array = new Uint8Array(0);

export function storeKey(bucket: string, key: Uint8Array): Uint8Array {
  const prefix = bucketPrefix(bucket);
  const whole = new Uint8Array(prefix.length + key.length);
  whole.set(prefix, 0);
  whole.set(key, prefix.length);
  return whole;
}

interface LentKey {
  readonly key: Uint8Array;
  /** The bucket prefix already in `key`, which need not be copied again. */
  prefix: Uint8Array | null;
}

/** One reusable buffer for each common key length. */
const lent: readonly LentKey[] = Array.from({ length: 128 }, (_none, length) => ({
  key: new Uint8Array(length),
  prefix: null,
}));

/** As `storeKey` of `bytes[start, end)`, in memory that the next call may write over. */
export function lentStoreKey(bucket: string, bytes: Uint8Array, start: number, end: number): Uint8Array {
  const prefix = bucketPrefix(bucket);
  const length = prefix.length + end - start;
  const slot: LentKey = length < lent.length ? lent[length] : { key: slabBytes(length), prefix: null };
  if (slot.prefix !== prefix) {
    slot.key.set(prefix);
    slot.prefix = prefix;
  }
  copyRange(slot.key, prefix.length, bytes, start, end);
  return slot.key;
}

/** All keys of a bucket. */
export function bucketRange(bucket: string): Required<KeyRange> {
  const gte = bucketPrefix(bucket);
  return { gte, lt: bucketEndKey(gte) };
}

/** The keys of a bucket that begin with `prefix`. */
export function prefixRange(bucket: string, prefix: Uint8Array): Required<KeyRange> {
  const gte = storeKey(bucket, prefix);
  const lt = gte.slice(0, gte.findLastIndex((byte) => byte !== 0xff) + 1);
  lt[lt.length - 1]++;
  return { gte, lt };
}

export const userRange: Required<KeyRange> = {
  gte: new Uint8Array([USER_SPACE]),
  lt: new Uint8Array([USER_SPACE + 1]),
};

export function isUserKey(key: Uint8Array): boolean {
  return key[0] === USER_SPACE;
}

/** @param prefix The `bucketPrefix`. */
export function isInBucket(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at++) if (key[at] !== prefix[at]) return false;
  return true;
}

/** The bucket and the key that a store key of the user space stands for. */
export function userKeyOf(name: Uint8Array): { readonly bucket: string; readonly key: Uint8Array } {
  const separator = name.indexOf(SEPARATOR, 1);
  const end = separator < 0 ? name.length : separator;
  return { bucket: fromUtf8(name.subarray(1, end)), key: name.subarray(end + 1) };
}

/** Like `userKeyOf(name).key`, without decoding the bucket. */
export function keyInStoreKey(name: Uint8Array): Uint8Array {
  return name.subarray(name.indexOf(SEPARATOR, 1) + 1);
}

/** The bucket of a store key, and the first possible key after that bucket. */
export function bucketOf(key: Uint8Array): { bucket: string; end: Uint8Array } {
  const separator = key.indexOf(SEPARATOR, 1);
  const prefix = key.slice(0, separator + 1);
  return { bucket: fromUtf8(prefix.subarray(1, separator)), end: bucketEndKey(prefix) };
}

export function bucketPrefix(bucket: string): Uint8Array {
  if (bucket === lastBucket) return lastPrefix;
  let prefix = prefixes.get(bucket);
  if (prefix === undefined) {
    const name = utf8(bucket);
    prefix = new Uint8Array(name.length + 2);
    prefix[0] = USER_SPACE;
    prefix.set(name, 1);
    prefix[name.length + 1] = SEPARATOR;
    if (prefixes.size >= PREFIXES_MAX.value) prefixes.clear();
    prefixes.set(bucket, prefix);
  }
  lastBucket = bucket;
  lastPrefix = prefix;
  return prefix;
}

/** The exclusive end of a bucket's range: its prefix with the separator raised by one. */
function bucketEndKey(prefix: Uint8Array): Uint8Array {
  const end = prefix.slice();
  end[end.length - 1] = SEPARATOR + 1;
  return end;
}

const SYSTEM_SPACE = 0x00;
export const Owner = {
  Answer: 0x61,
  Configuration: 0x63,
  Drop: 0x64,
  Retirement: 0x65,
  Fixed: 0x66,
  Intent: 0x69,
  IntentWrites: 0x6a,
  Lane: 0x6c,
  Labels: 0x6d,
  Reach: 0x6e,
  Decision: 0x6f,
  Shard: 0x72,
  Session: 0x73,
  Time: 0x74,
  Collection: 0x75,
  Members: 0x76,
  Catalogue: 0x77,
  Expiry: 0x78,
  Deletions: 0x7a,
} as const;
const NUMBER_BYTES = 8;
const TWO_TO_32 = 2 ** 32;

export const timeKey: Uint8Array = new Uint8Array([SYSTEM_SPACE, Owner.Time]);
export const fixedKey: Uint8Array = new Uint8Array([SYSTEM_SPACE, Owner.Fixed]);
export const reachKey: Uint8Array = new Uint8Array([SYSTEM_SPACE, Owner.Reach]);
export const configurationKey: Uint8Array = new Uint8Array([SYSTEM_SPACE, Owner.Configuration]);
export const expiryRange: Required<KeyRange> = rangeOf(Owner.Expiry);
export const sessionRange: Required<KeyRange> = rangeOf(Owner.Session);
export const dropRange: Required<KeyRange> = rangeOf(Owner.Drop);

export function expiryKey(expiresAtMs: number, key: Uint8Array): Uint8Array {
  const whole = systemKey(Owner.Expiry, NUMBER_BYTES + key.length);
  writeNumber(whole, 2, expiresAtMs);
  whole.set(key, 2 + NUMBER_BYTES);
  return whole;
}

export function isExpiryKey(key: Uint8Array): boolean {
  return key[0] === SYSTEM_SPACE && key[1] === Owner.Expiry;
}

/** The parts of an `expiryKey`; the key is a view. */
export function parseExpiryKey(bytes: Uint8Array): { expiresAtMs: number; key: Uint8Array } {
  return { expiresAtMs: timeOfExpiryKey(bytes), key: bytes.subarray(2 + NUMBER_BYTES) };
}

export function timeOfExpiryKey(bytes: Uint8Array): number {
  return readNumber(bytes, 2);
}

export function dropKey(bucket: string): Uint8Array {
  const name = utf8(bucket);
  const whole = systemKey(Owner.Drop, name.length);
  whole.set(name, 2);
  return whole;
}

export function bucketOfDropKey(bytes: Uint8Array): string {
  return fromUtf8(bytes.subarray(2));
}

export function sessionKey(session: number): Uint8Array {
  const whole = systemKey(Owner.Session, NUMBER_BYTES);
  writeNumber(whole, 2, session);
  return whole;
}

/** Null when it is not the key of a session. */
export function sessionOfKey(bytes: Uint8Array): number | null {
  return bytes[0] === SYSTEM_SPACE && bytes[1] === Owner.Session ? readNumber(bytes, 2) : null;
}

export function answerKey(session: number, number: number): Uint8Array {
  const whole = systemKey(Owner.Answer, 2 * NUMBER_BYTES);
  writeNumber(whole, 2, session);
  writeNumber(whole, 2 + NUMBER_BYTES, number);
  return whole;
}

export function laneKey(session: number, lane: number): Uint8Array {
  const whole = systemKey(Owner.Lane, 2 * NUMBER_BYTES);
  writeNumber(whole, 2, session);
  writeNumber(whole, 2 + NUMBER_BYTES, lane);
  return whole;
}

export function systemKey(owner: number, bytes: number): Uint8Array {
  const whole = new Uint8Array(2 + bytes);
  whole[0] = SYSTEM_SPACE;
  whole[1] = owner;
  return whole;
}

export function rangeOf(owner: number): Required<KeyRange> {
  return { gte: systemKey(owner, 0), lt: systemKey(owner + 1, 0) };
}

function writeNumber(target: Uint8Array, offset: number, value: number): void {
  let high = Math.floor(value / TWO_TO_32);
  let low = value >>> 0;
  for (let at = 3; at >= 0; at--) {
    target[offset + at] = high & 0xff;
    target[offset + 4 + at] = low & 0xff;
    high >>>= 8;
    low >>>= 8;
  }
}

function readNumber(bytes: Uint8Array, offset: number): number {
  let value = 0;
  for (let at = 0; at < NUMBER_BYTES; at++) value = value * 256 + bytes[offset + at];
  return value;
}
