/** Commands that set, read, count and find the bits of a string. */

import { parseInteger } from '../../kv/integer.ts';
import { CHUNKED_TAG, PLAIN_BITMAP_BYTES_MAX, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { valueWouldBeTooLong, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type RequestOf, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { type ResultOrWork, UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ChunkedString, extendedBytes, writesChunks } from '../string/chunked_string.ts';
import {
  CHUNK_BYTES,
  ChunkReader,
  decodeChunk,
  findString,
  type Piece,
  piecesOf,
  SPARSE_ITEM_BYTES,
} from '../string/chunks.ts';
import { BAD_OFFSET, bitAt, bytesFor, checkLength, parseOffset, READS, WRITES } from './bit_offsets.ts';
import { BYTES_PER_COST, EMPTY, inSlices, padded } from './in_slices.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'bit-get': OfKey & { readonly offset: number };
    'bit-count': OfKey & BitRange;
    'bit-find': OfKey & BitRange & { readonly bit: number };
  }
  interface PointWrites {
    /** Answers the previous bit. */
    'bit-set': OfKey & { readonly offset: number; readonly bit: number };
  }
}

/** Both ends are inclusive. A negative one counts from the end of the value. */
interface BitRange {
  readonly start: number;
  readonly end: number | null;
  readonly unit: 'byte' | 'bit';
}

/** The bits `[from, to)`. */
interface Span {
  readonly from: number;
  readonly to: number;
}

const rangeFields = { start: field.number, end: field.numberOrNull, unit: field.oneOf('byte', 'bit') };
const NOT_FOUND = countResult(-1);
/** The number of set bits in each byte. */
const ONES = Uint8Array.from({ length: 256 }, (_zero, byte) => byte.toString(2).replaceAll('0', '').length);

export const BITS = [
  define('bit-set', {
    tag: 'bit-set-v2',
    commands: {
      SETBIT: {
        ...WRITES,
        help: ['key offset 0|1', 'Sets a bit, and answers the previous one'],
        args: [3, 3],
        parse: parseSet,
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, offset: field.number, bit: field.number },
    wholeValueBytes: (keys, write) => extendedBytes(keys, write, bytesFor(write.offset + 1)),
    run: setBit,
  }),
  define('bit-get', {
    commands: {
      GETBIT: { ...fast(READS), help: ['key offset', 'A bit of a value'], args: [2, 2], parse: parseGet },
    },
    is: 'point-read',
    fields: { ...field.ofKey, offset: field.number },
    run: (keys, read) => countResult(storedBit(keys, read, findString(keys, read))),
  }),
  define('bit-count', {
    commands: {
      BITCOUNT: {
        ...READS,
        help: ['key [start end [BYTE|BIT]]', 'Counts the bits that are 1'],
        args: [1, ANY],
        parse: parseCount,
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, ...rangeFields },
    run: countBits,
  }),
  define('bit-find', {
    commands: {
      BITPOS: {
        ...READS,
        help: ['key 0|1 [start [end [BYTE|BIT]]]', 'The offset of the first such bit'],
        args: [2, ANY],
        parse: parseFind,
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, ...rangeFields, bit: field.number },
    run: findBit,
  }),
];

function parseSet([key, place, word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [offset, bit] = [parseOffset(place), parseInteger(word)];
  if (offset === null) return BAD_OFFSET;
  if (bit !== 0n && bit !== 1n) return invalid('bit is not an integer or out of range');
  return (
    checkKeys([key], context) ??
    checkLength(bytesFor(offset + 1)) ??
    ask({ type: 'bit-set', bucket: context.bucket, key, offset, bit: Number(bit) })
  );
}

export function setBit(
  keys: LiveKeys,
  write: RequestOf<'bit-set'>,
  plainBytesMax = PLAIN_BITMAP_BYTES_MAX.value,
): ResultOrWork {
  const { bucket, key, offset, bit } = write;
  const found = findString(keys, write);
  const length = bytesFor(offset + 1);
  if (writesChunks(found, length, plainBytesMax)) return setBitInChunk(keys, write, found);
  const before = found?.value ?? EMPTY;
  const previous = bitAt(before, offset);
  if (length > VALUE_BYTES_MAX) return valueWouldBeTooLong(length);
  if (previous !== bit || length > before.length) {
    const value = padded(keys, before, length);
    value[length - 1] ^= (previous ^ bit) << (7 - (offset & 7));
    keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  }
  return countResult(previous);
}

function* setBitInChunk(
  keys: LiveKeys,
  write: RequestOf<'bit-set'>,
  found: StoredValue | null,
): Work<Result> {
  const { offset, bit } = write;
  const isInside = found !== null && offset < 8 * stringLength(found);
  // Do not cut a plain string only to find that nothing changes.
  if (isInside && found.tag !== CHUNKED_TAG && bitAt(found.value, offset) === bit) return countResult(bit);
  const string = yield* ChunkedString.from(keys, write, found);
  const byte = string.read(offset >>> 3, 1);
  const previous = bitAt(byte, offset & 7);
  if (previous !== bit || !isInside) {
    byte[0] ^= (previous ^ bit) << (7 - (offset & 7));
    string.write(offset >>> 3, byte);
    yield* string.save();
  }
  yield string.takeCost();
  return countResult(previous);
}

function storedBit(keys: LiveKeys, read: RequestOf<'bit-get'>, found: StoredValue | null): number {
  const at = read.offset >>> 3;
  const byte =
    found?.tag === CHUNKED_TAG ? new ChunkedString(keys, read, found).read(at, 1) : found?.part(at, at + 1);
  return bitAt(byte ?? EMPTY, read.offset & 7);
}

function parseGet([key, place]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const offset = parseOffset(place);
  if (offset === null) return BAD_OFFSET;
  return checkKeys([key], context) ?? ask({ type: 'bit-get', bucket: context.bucket, key, offset });
}

function parseCount([key, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const range = words.length === 1 ? SYNTAX_ERROR : parseRange(words);
  if (isInvalid(range)) return range;
  return checkKeys([key], context) ?? ask({ type: 'bit-count', bucket: context.bucket, key, ...range });
}

function* countBits(keys: LiveKeys, read: RequestOf<'bit-count'>): Work<Result> {
  const found = findString(keys, read);
  if (found === null || (read.start < 0 && read.start > (read.end ?? -1))) return ZERO;
  const span = spanOf(read, stringLength(found));
  if (found.tag === CHUNKED_TAG && span.from < span.to)
    return countResult(yield* countInChunks(keys, found, span));
  let count = 0;
  for (const { bytes, cost } of cutPieces(keys, found, span, 0)) {
    yield* inSlices(bytes.length, (from, to) => {
      count += countOnes(bytes, from, to);
    });
    yield cost;
  }
  return countResult(count);
}

/** A sparse chunk inside the span needs no decoding. */
function* countInChunks(keys: LiveKeys, found: StoredValue, { from, to }: Span): Work<number> {
  const chunkBits = 8 * CHUNK_BYTES.value;
  const reader = new ChunkReader(keys, found, Math.floor(from / chunkBits));
  let [count, cost] = [0, 0];
  for (; reader.number * chunkBits < to; reader.advance()) {
    const start = reader.number * chunkBits;
    const stored = reader.readStored();
    if (start < from || start + chunkBits > to)
      count += onesBetween(decodeChunk(stored), Math.max(0, from - start), Math.min(chunkBits, to - start));
    else if (stored.length === CHUNK_BYTES.value) count += countOnes(stored, 0, stored.length);
    else
      for (let at = SPARSE_ITEM_BYTES - 1; at < stored.length; at += SPARSE_ITEM_BYTES)
        count += ONES[stored[at]];
    cost += 1 + stored.length / BYTES_PER_COST + reader.takeCost();
    if (cost <= UNREPORTED_COST.value) continue;
    yield cost;
    cost = 0;
  }
  yield cost;
  return count;
}

/** In the bits `[from, to)`, which are not none. */
function onesBetween(bytes: Uint8Array, from: number, to: number): number {
  const [first, last] = [from >>> 3, bytesFor(to) - 1];
  const outside = ONES[bytes[first] >> (8 - (from & 7))] + ONES[bytes[last] & ((1 << (-to & 7)) - 1)];
  return countOnes(bytes, first, last + 1) - outside;
}

/** Counts four bytes at a time: Hacker's Delight, section 5-1. */
function countOnes(bytes: Uint8Array, from: number, to: number): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  let ones = 0;
  let at = from;
  for (; at + 4 <= to; at += 4) {
    const word = view.getInt32(at, true);
    const pairs = (word - ((word >>> 1) & 0x55555555)) | 0;
    const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
    ones += Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
  }
  for (; at < to; at++) ones += ONES[bytes[at]];
  return ones;
}

function parseFind([key, word, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const bit = parseIndex(word);
  if (bit === null) return NOT_AN_INTEGER;
  if (bit !== 0 && bit !== 1) return invalid('The bit argument must be 1 or 0.');
  const range = parseRange(words);
  if (isInvalid(range)) return range;
  return checkKeys([key], context) ?? ask({ type: 'bit-find', bucket: context.bucket, key, ...range, bit });
}

function* findBit(keys: LiveKeys, read: RequestOf<'bit-find'>): Work<Result> {
  const found = findString(keys, read);
  if (found === null) return read.bit === 0 ? ZERO : NOT_FOUND;
  const span = spanOf(read, stringLength(found));
  if (span.from >= span.to) return NOT_FOUND;
  const without = read.bit === 0 ? 0xff : 0;
  /** The first bit that no piece has covered so far. */
  let uncovered = span.from;
  for (const { offset, bytes, cost } of cutPieces(keys, found, span, without)) {
    if (read.bit === 0 && uncovered < 8 * offset) break;
    let at = 0;
    yield* inSlices(bytes.length, (_from, to) => {
      while (at < to && bytes[at] === without) at++;
    });
    if (at < bytes.length) return countResult(8 * (offset + at) + Math.clz32(bytes[at] ^ without) - 24);
    uncovered = 8 * (offset + at);
    yield cost;
  }
  // A range without an end includes the zeros after the value.
  return read.bit === 0 && (uncovered < span.to || read.end === null) ? countResult(uncovered) : NOT_FOUND;
}

/** Parses `[start [end [BYTE|BIT]]]`. */
function parseRange([first, last, word, excess]: readonly Uint8Array[]): BitRange | Invalid {
  if (excess !== undefined) return SYNTAX_ERROR;
  const start = first === undefined ? 0 : parseIndex(first);
  const end = last === undefined ? null : parseIndex(last);
  if (start === null || (end === null && last !== undefined)) return NOT_AN_INTEGER;
  if (word === undefined || isWord(word, 'BYTE')) return { start, end, unit: 'byte' };
  return isWord(word, 'BIT') ? { start, end, unit: 'bit' } : SYNTAX_ERROR;
}

function spanOf({ start, end, unit }: BitRange, length: number): Span {
  const unitBits = unit === 'bit' ? 1 : 8;
  const units = (8 * length) / unitBits;
  const resolve = (index: number): number => (index < 0 ? Math.max(0, units + index) : index);
  return { from: resolve(start) * unitBits, to: Math.min(units, resolve(end ?? -1) + 1) * unitBits };
}

/** The pieces that the span touches. Their bits outside the span become those of `filler`. */
function* cutPieces(
  keys: LiveKeys,
  found: StoredValue,
  { from, to }: Span,
  filler: number,
): Generator<Piece> {
  if (from >= to) return;
  const [first, end] = [from >>> 3, bytesFor(to)];
  for (const piece of piecesOf(keys, found, first, end)) {
    const { offset, bytes } = piece;
    const keep = (at: number, mask: number): void => {
      bytes[at] = (bytes[at] & mask) | (filler & ~mask);
    };
    if (offset === first) keep(0, 0xff >> (from & 7));
    if (offset + bytes.length === end) keep(bytes.length - 1, 0xff << (-to & 7));
    yield piece;
  }
}
