/**
 * The id of a stream's entry: milliseconds and a sequence number, both unsigned 64-bit integers. It stays in its stored form, 16
 * big-endian bytes, which sort as the ids do. Only text with a number above 2^53 needs a bigint.
 */

import { compareBytes, copyRange, fromUtf8, utf8 } from '../../codec/bytes.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import { type Invalid, invalid, isInvalid } from '../../protocol/arguments.ts';
import { valueResult } from '../collection/answer_list.ts';

/** Never changed once it is made. */
export type Id = Uint8Array;

export const ID_BYTES = 16;
export const HALF_BYTES = 8;
export const ZERO_ID: Id = new Uint8Array(ID_BYTES);
export const MAX_ID: Id = new Uint8Array(ID_BYTES).fill(0xff);
export const INVALID_ID = invalid('Invalid stream ID specified as stream command argument');

const TEXT_BYTES_MAX = 127;
const SAFE_DIGITS = 15;
const WORD = 2 ** 32;
const [DASH, DIGIT_ZERO] = utf8('-0');
const DIGITS_MAX = 20;
const msDigits = new Uint8Array(DIGITS_MAX);
const sequenceDigits = new Uint8Array(DIGITS_MAX);
/** What `msDigits` holds. Ids in a row mostly share their millisecond. */
let lastPrinted: { readonly ms: number | bigint; readonly start: number } = { ms: -1, start: 0 };
/** Redis reads each number with `strtoull`, which allows spaces and a plus sign before it. */
const ID_TEXT = /^[ \t-\r]*\+?(\d+)(?:-[ \t-\r]*\+?(\d+))?$/;

export const idField: field.Codec<Id> = {
  encode: field.bytes.encode,
  decode(raw) {
    const id = field.decodeBytes(raw);
    if (id.length !== ID_BYTES) throw field.malformed('a field is not a stream id');
    return id;
  },
};
export const idOrNullField = field.nullable(idField);

/** The first id of that millisecond. */
export function idAt(ms: number): Id {
  const id = new Uint8Array(ID_BYTES);
  writeHalf(id, 0, ms);
  return id;
}

export function msOf(id: Id): number | bigint {
  return readHalf(id, 0);
}

export function isZero(id: Id): boolean {
  return compareBytes(id, ZERO_ID) === 0;
}

/** The id after or before this one. Null if there is none. */
export function adjacentId(id: Id, step: 1 | -1): Id | null {
  const adjacent = new Uint8Array(id);
  for (let at = ID_BYTES - 1; at >= 0; at--) {
    adjacent[at] += step;
    if (adjacent[at] === id[at] + step) return adjacent;
  }
  return null;
}

export function idResult(id: Id): Result {
  const ms = readHalf(id, 0);
  if (ms !== lastPrinted.ms) lastPrinted = { ms, start: writeDigits(msDigits, ms) };
  const { start } = lastPrinted;
  const sequenceStart = writeDigits(sequenceDigits, readHalf(id, HALF_BYTES));
  const text = new Uint8Array(2 * DIGITS_MAX + 1 - start - sequenceStart);
  const dash = copyRange(text, 0, msDigits, start, DIGITS_MAX);
  text[dash] = DASH;
  copyRange(text, dash + 1, sequenceDigits, sequenceStart, DIGITS_MAX);
  return valueResult(text);
}

export function idText(id: Id): string {
  return `${readHalf(id, 0)}-${readHalf(id, HALF_BYTES)}`;
}

/** Writes the number at the end of `digits`, and returns its start. V8 prints a number above 2^31 far more slowly. */
function writeDigits(digits: Uint8Array, number: number | bigint): number {
  if (typeof number === 'bigint') {
    const text = utf8(`${number}`);
    digits.set(text, DIGITS_MAX - text.length);
    return DIGITS_MAX - text.length;
  }
  let start = DIGITS_MAX;
  let rest = number;
  do {
    const tens = Math.floor(rest / 10);
    digits[--start] = DIGIT_ZERO + (rest - 10 * tens);
    rest = tens;
  } while (rest > 0);
  return start;
}

/** Whether the argument is this one character. */
export function isSign(bytes: Uint8Array, sign: string): boolean {
  return bytes.length === 1 && bytes[0] === sign.charCodeAt(0);
}

/** @param fallback Supplies the sequence number if the text has none. */
export function parseId(bytes: Uint8Array, fallback = ZERO_ID): Id | Invalid {
  const match = bytes.length > TEXT_BYTES_MAX ? null : ID_TEXT.exec(fromUtf8(bytes));
  if (match === null) return INVALID_ID;
  const [, ms, sequence] = match;
  const id = new Uint8Array(fallback);
  const fits = parseHalf(id, 0, ms) && (sequence === undefined || parseHalf(id, HALF_BYTES, sequence));
  return fits ? id : INVALID_ID;
}

export function parseIds(words: readonly Uint8Array[]): Id[] | Invalid {
  const ids: Id[] = [];
  for (const word of words) {
    const id = parseId(word);
    if (isInvalid(id)) return id;
    ids.push(id);
  }
  return ids;
}

/** Like `parseId`, but also takes `-` and `+` for the lowest and the highest id. */
export function parseIdOrEdge(bytes: Uint8Array, fallback = ZERO_ID): Id | Invalid {
  if (isSign(bytes, '-')) return ZERO_ID;
  return isSign(bytes, '+') ? MAX_ID : parseId(bytes, fallback);
}

/** One end of an interval, as the outermost id inside it. A leading `(` excludes the id that follows. */
export function parseBound(bytes: Uint8Array, end: 'start' | 'end'): Id | Invalid {
  const fallback = end === 'start' ? ZERO_ID : MAX_ID;
  if (!isSign(bytes.subarray(0, 1), '(')) return parseIdOrEdge(bytes, fallback);
  const excluded = parseId(bytes.subarray(1), fallback);
  if (isInvalid(excluded)) return excluded;
  return adjacentId(excluded, end === 'start' ? 1 : -1) ?? invalid(`invalid ${end} ID for the interval`);
}

/** Returns whether the number fits into 64 bits. */
function parseHalf(id: Id, start: number, digits: string): boolean {
  if (digits.length <= SAFE_DIGITS) {
    writeHalf(id, start, Number(digits));
    return true;
  }
  const value = BigInt(digits);
  writeWord(id, start, Number(BigInt.asUintN(32, value >> 32n)));
  writeWord(id, start + 4, Number(BigInt.asUintN(32, value)));
  return value >> 64n === 0n;
}

function writeHalf(id: Id, start: number, value: number): void {
  writeWord(id, start, Math.floor(value / WORD));
  writeWord(id, start + 4, value >>> 0);
}

function writeWord(id: Id, start: number, word: number): void {
  for (let at = 0; at < 4; at++) id[start + at] = word >>> (24 - 8 * at);
}

function readHalf(id: Id, start: number): number | bigint {
  const high = readWord(id, start);
  const low = readWord(id, start + 4);
  return high < 2 ** 21 ? high * WORD + low : (BigInt(high) << 32n) | BigInt(low);
}

function readWord(id: Id, at: number): number {
  return ((id[at] << 24) | (id[at + 1] << 16) | (id[at + 2] << 8) | id[at + 3]) >>> 0;
}
