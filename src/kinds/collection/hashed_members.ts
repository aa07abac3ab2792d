/**
 * Trees of members that have no order of their own: the fields of a hash, the members of a set or sorted set. A tree key is four bytes
 * of the member's hash and then the member. A scan's cursor is thus a hash: it is short, needs no state, and stays valid on every
 * node, whatever is added or removed.
 */

import { copyRange, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { GLOB_REST_BYTES_MAX, Glob, splitGlob } from '../../kv/reads/glob.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, isWord, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { AnswerList, listResult, valueResult } from './answer_list.ts';
import { readWord, WORD_BYTES, writeWord } from './key_words.ts';
import { parseIndex, SYNTAX_ERROR } from './member_arguments.ts';
import type { Cursor, Tree } from './tree.ts';

const HASH_BYTES = WORD_BYTES;
const HASH_END = 2 ** 32;
const SCAN_COUNT = 10;
const SCAN_COUNT_MAX = 100_000;
/** Redis answers a scan of so few members in one page, and programs have come to rely on it. */
export const SMALL_MEMBERS_MAX = 128;
/** A page ends once it has passed this many bytes. */
const PAGE_BYTES = 1024 * 1024;
/** Matching one member cannot pause, and takes time in proportion to both lengths. */
const MATCHED_PRODUCT_MAX = 2 ** 27;
const PATTERN_TOO_LONG = `the lengths of the pattern and of a member have a product above ${MATCHED_PRODUCT_MAX}: use a shorter pattern`;
const FNV_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;
const SHORT_BYTES_MAX = 4096;

export function hashedKey(member: Uint8Array): Uint8Array {
  const key = slabBytes(HASH_BYTES + member.length);
  writeWord(key, 0, hashOf(member));
  copyRange(key, HASH_BYTES, member, 0, member.length);
  return key;
}

export function memberOf(hashed: Uint8Array): Uint8Array {
  return hashed.subarray(HASH_BYTES);
}

/** Like `memberOf(at.key())`, with one array less. */
export function memberAt(at: Cursor): Uint8Array {
  return at.key(HASH_BYTES);
}

/** FNV-1a, then MurmurHash3's final mix. It is part of the stored format. Collisions only lengthen a scan's page. */
function hashOf(bytes: Uint8Array): number {
  const { length } = bytes;
  if (length > SHORT_BYTES_MAX) return hashOfLong(bytes);
  let hash = FNV_BASIS;
  for (let at = 0; at < length; at++) hash = Math.imul(hash ^ bytes[at], FNV_PRIME);
  return mix(hash);
}

/** The same hash. V8 inlines `hashOf` and then cannot optimise its running loop, which takes a second for 16 MiB. */
function hashOfLong(bytes: Uint8Array): number {
  const { length } = bytes;
  let hash = FNV_BASIS;
  for (let at = 0; at < length; at++) hash = Math.imul(hash ^ bytes[at], FNV_PRIME);
  return mix(hash);
}

function mix(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function readHash(key: Uint8Array): number {
  return readWord(key, 0) >>> 0;
}

/** The fields of HSCAN, SSCAN and ZSCAN. */
export interface MemberScan extends OfKey {
  readonly cursor: number;
  readonly count: number;
  readonly match: Uint8Array | null;
}

export const memberScanFields = {
  ...field.ofKey,
  cursor: field.number,
  count: field.number,
  match: field.bytesOrNull,
};

/** Parses `key cursor [MATCH pattern] [COUNT n]`. @param onNoValues Only HSCAN has it, and takes the option NOVALUES. */
export function parseMemberScan(
  args: readonly Uint8Array[],
  bucket: string,
  onNoValues?: () => void,
): MemberScan | Invalid {
  const [key, word] = args;
  if (word.length > 20 || !/^\d+$/.test(fromUtf8(word))) return invalid('invalid cursor');
  let count = SCAN_COUNT;
  let match: Uint8Array | null = null;
  for (let at = 2; at < args.length; at++) {
    const option = args[at];
    if (isWord(option, 'NOVALUES')) {
      if (onNoValues === undefined) return invalid('NOVALUES option can only be used in HSCAN');
      onNoValues();
      continue;
    }
    const argument = args[++at];
    if (argument === undefined) return SYNTAX_ERROR;
    if (isWord(option, 'MATCH')) match = argument;
    else if (isWord(option, 'COUNT')) {
      const parsed = parseIndex(argument);
      if (parsed === null) return NOT_AN_INTEGER;
      if (parsed < 1) return SYNTAX_ERROR;
      count = Math.min(parsed, SCAN_COUNT_MAX);
    } else return SYNTAX_ERROR;
  }
  if (match !== null && splitGlob(match).rest.length > GLOB_REST_BYTES_MAX)
    return invalid(
      `the pattern has over ${GLOB_REST_BYTES_MAX} bytes from its first wildcard on (max pattern bytes)`,
    );
  return { bucket, key, cursor: Math.min(Number(fromUtf8(word)), HASH_END), count, match };
}

/**
 * @param addValue Adds what follows a member in the page, if anything.
 * @param live The members that count, if some may have expired.
 */
export function* scanMembers(
  tree: Tree,
  { cursor, count, match }: MemberScan,
  addValue: (page: AnswerList, at: Cursor) => void = () => {},
  live?: { readonly size: number; isExpired(key: Uint8Array): boolean },
): Work<Result> {
  const start = new Uint8Array(HASH_BYTES);
  writeWord(start, 0, cursor);
  const at = tree.cursor(cursor === HASH_END ? tree.size : tree.rankOf(start));
  const glob = match && new Glob(match);
  const wildBytes = match === null ? 0 : splitGlob(match).rest.length;
  const page = new AnswerList();
  let left = (live ?? tree).size <= SMALL_MEMBERS_MAX ? tree.size : count;
  let next = 0;
  for (let bytes = 0, previous = -1; at.next(); left--) {
    const key = at.key();
    // Members with the same hash must share a page.
    if ((left <= 0 || bytes > PAGE_BYTES) && readHash(key) !== previous) {
      next = readHash(key);
      break;
    }
    previous = readHash(key);
    if (key.length * wildBytes > MATCHED_PRODUCT_MAX) throw new Refused(PATTERN_TOO_LONG);
    const isExpired = live?.isExpired(key) === true;
    if (isExpired) left++;
    else bytes += key.length + at.valueLength;
    if (!isExpired && (glob === null || glob.matches(memberOf(key)))) {
      page.add(memberOf(key));
      addValue(page, at);
    }
    yield tree.takeCost() + (key.length * (match?.length ?? 0)) / 4096;
  }
  return listResult([valueResult(utf8(String(next))), page.result()]);
}

/**
 * Draws ranks below `size` from a request's seed, so that every replica draws the same. As in SRANDMEMBER, a positive count gives
 * distinct ranks, at most `size`, and a negative one may repeat them.
 */
export function* drawRanks(seed: number, size: number, count: number): Generator<number, void, void> {
  let state = seed;
  const next = (): number => {
    state = (state + 0x9e3779b9) >>> 0;
    return mix(state);
  };
  const below = (bound: number): number => ((next() >>> 11) * HASH_END + next()) % bound;
  for (let left = size === 0 ? 0 : -count; left > 0; left--) yield below(size);
  // Fisher and Yates' shuffle, which stores only the places that it has changed.
  const moved = new Map<number, number>();
  for (let at = 0; at < Math.min(count, size); at++) {
    const place = at + below(size - at);
    yield moved.get(place) ?? place;
    moved.set(place, moved.get(at) ?? at);
  }
}
