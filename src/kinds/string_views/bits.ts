/** Commands that set, read, count and find the bits of a string. */

import { PeerRevision } from '../../base/peer_revision.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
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
import { ANY, define, fast, valueLength } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import {
  BAD_OFFSET,
  bitAt,
  bytesFor,
  checkLength,
  parseOffset,
  READS,
  refuseLength,
  WRITES,
} from './bit_offsets.ts';
import { EMPTY, inSlices, padded, viewOf } from './in_slices.ts';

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

const peerRevision = PeerRevision.Collections;
const rangeFields = { start: field.number, end: field.numberOrNull, unit: field.oneOf('byte', 'bit') };
const NOT_FOUND = countResult(-1);
/** The number of set bits in each byte. */
const ONES = Uint8Array.from({ length: 256 }, (_zero, byte) => byte.toString(2).replaceAll('0', '').length);

export const BITS = [
  define('bit-set', {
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
    peerRevision,
    wholeValueBytes: (keys, write) => Math.max(bytesFor(write.offset + 1), valueLength(keys, write)),
    run: setBit,
  }),
  define('bit-get', {
    commands: {
      GETBIT: { ...fast(READS), help: ['key offset', 'A bit of a value'], args: [2, 2], parse: parseGet },
    },
    is: 'point-read',
    fields: { ...field.ofKey, offset: field.number },
    peerRevision,
    run: (keys, read) => countResult(bitAt(viewOf(keys, read), read.offset)),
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
    peerRevision,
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
    peerRevision,
    run: findBit,
  }),
];

function parseSet([key, place, word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [offset, bit] = [parseOffset(place), parseInteger(word)];
  if (offset === null) return BAD_OFFSET;
  if (bit !== 0n && bit !== 1n) return invalid('bit is not an integer or out of range');
  return (
    checkKeys([key], context) ??
    checkLength(bytesFor(offset + 1), context) ??
    ask({ type: 'bit-set', bucket: context.bucket, key, offset, bit: Number(bit) })
  );
}

function setBit(keys: LiveKeys, { bucket, key, offset, bit }: RequestOf<'bit-set'>): Result {
  const found = keys.findValue(bucket, key);
  const before = found?.value ?? EMPTY;
  const previous = bitAt(before, offset);
  const length = bytesFor(offset + 1);
  refuseLength(length);
  if (previous !== bit || length > before.length) {
    const value = padded(keys, before, length);
    value[length - 1] ^= (previous ^ bit) << (7 - (offset & 7));
    keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  }
  return countResult(previous);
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
  const value = viewOf(keys, read);
  if (read.start < 0 && read.start > (read.end ?? -1)) return ZERO;
  const { bytes } = cutRange(value, read, 0);
  let count = 0;
  yield* inSlices(bytes.length, (from, to) => {
    let ones = 0;
    for (let at = from; at < to; at++) ones += ONES[bytes[at]];
    count += ones;
  });
  return countResult(count);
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
  const found = keys.findValue(read.bucket, read.key);
  if (found === null) return read.bit === 0 ? ZERO : NOT_FOUND;
  const without = read.bit === 0 ? 0xff : 0;
  const { bytes, firstByte } = cutRange(found.value, read, without);
  if (bytes.length === 0) return NOT_FOUND;
  let at = 0;
  yield* inSlices(bytes.length, (_from, to) => {
    while (at < to && bytes[at] === without) at++;
  });
  if (at < bytes.length) return countResult(8 * (firstByte + at) + Math.clz32(bytes[at] ^ without) - 24);
  // A range without an end includes the zeros after the value.
  return read.bit === 0 && read.end === null ? countResult(8 * found.length) : NOT_FOUND;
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

/** Copies the bytes that the range touches. Their bits outside the range become those of `filler`. */
function cutRange(
  value: Uint8Array,
  { start, end, unit }: BitRange,
  filler: number,
): { bytes: Uint8Array; firstByte: number } {
  const unitBits = unit === 'bit' ? 1 : 8;
  const units = (8 * value.length) / unitBits;
  const resolve = (index: number): number => (index < 0 ? Math.max(0, units + index) : index);
  const from = resolve(start) * unitBits;
  const to = Math.min(units, resolve(end ?? -1) + 1) * unitBits;
  if (from >= to) return { bytes: EMPTY, firstByte: 0 };
  const bytes = new Uint8Array(value.subarray(from >>> 3, bytesFor(to)));
  const keep = (at: number, mask: number): void => {
    bytes[at] = (bytes[at] & mask) | (filler & ~mask);
  };
  keep(0, 0xff >> (from & 7));
  keep(bytes.length - 1, 0xff << (-to & 7));
  return { bytes, firstByte: from >>> 3 };
}
