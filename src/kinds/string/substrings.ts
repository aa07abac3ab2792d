/** Commands on a part of a string. */

import { concatBytes } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { CHUNKED_TAG, PLAIN_BITMAP_BYTES_MAX, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { valueWouldBeTooLong } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import { VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { isWork, type ResultOrWork } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, invalid, NOT_AN_INTEGER, valueTooLong } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { commandsOnly, define, fast, oneKey } from '../../protocol/definition.ts';
import { chunkedFormOf } from '../collection/collection_head.ts';
import { READS, WRITES } from './categories.ts';
import { ChunkedString, extendedBytes, writesChunks } from './chunked_string.ts';
import { findString, readRange, rewrittenBytes } from './chunks.ts';
import { MAY_BE_LONG, type MayBeLong } from './long_bitmaps.ts';
import { answerRange } from './long_ranges.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    length: OfKey;
    /** Both ends are inclusive. A negative one counts from the end of the value. */
    'get-range': OfKey & InPieces & { readonly start: number; readonly end: number };
  }
  interface PointWrites {
    append: OfKey & { readonly value: Uint8Array };
    /** Overwrites the bytes from `offset` on. A gap is filled with zeros. */
    'set-range': OfKey & { readonly offset: number; readonly value: Uint8Array };
    /** A `set-range` that ends after `valueBytes`, the limit of the node that parsed it. Without `isLong`, only a bitmap in chunks takes it. */
    'bitmap-set-range': MayBeLong & PointWrites['set-range'] & { readonly valueBytes: number };
  }
}

const EMPTY = new Uint8Array(0);
/** Larger than any value. Offsets are clamped to it. */
const OFFSET_MAX = 2 ** 40;

export const SUBSTRINGS = [
  define('append', {
    tag: 'append-v2',
    commands: {
      APPEND: {
        ...fast(WRITES),
        help: ['key value', 'Appends to a value'],
        args: [2, 2],
        parse: parseAppend,
        text: { valueAfter: 1 },
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, value: field.bytes },
    wholeValueBytes: (keys, write) => rewrittenBytes(keys, write, 0),
    run: append,
  }),
  define('length', {
    commands: {
      STRLEN: {
        ...fast(READS),
        help: ['key', 'The length of a value'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'length', bucket, key })),
      },
    },
    is: 'point-read',
    fields: field.ofKey,
    run(keys, read) {
      const found = findString(keys, read);
      return { type: 'count', count: found === null ? 0 : stringLength(found) };
    },
  }),
  define('get-range', {
    commands: {
      GETRANGE: {
        ...READS,
        help: ['key start end', 'A part of a value'],
        args: [3, 3],
        parse: parseGetRange,
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, start: field.number, end: field.number, ...IN_PIECES },
    answersValues: true,
    run: getRange,
    *list(keys, read) {
      const started = getRange(keys, read);
      return isWork(started) ? yield* started : started;
    },
  }),
  define('set-range', {
    tag: 'set-range-v2',
    commands: {
      SETRANGE: {
        ...WRITES,
        help: ['key offset value', 'Overwrites a part of a value'],
        args: [3, 3],
        parse: parseSetRange,
        text: { valueAfter: 2 },
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, offset: field.number, value: field.bytes },
    wholeValueBytes: (keys, write) => extendedBytes(keys, write, write.offset),
    run: setRange,
  }),
];

export const BITMAP_RANGE = define('bitmap-set-range', {
  is: 'point-write',
  fields: {
    ...field.ofKey,
    offset: field.number,
    value: field.bytes,
    valueBytes: field.number,
    ...MAY_BE_LONG,
  },
  run(keys, write) {
    if (write.isLong === true)
      return writeChunks(keys, write, findString(keys, write), write.offset, 'bitmap');
    const found = keys.find(write.bucket, write.key);
    if (chunkedFormOf(found) === 'bitmap') return writeChunks(keys, write, found, write.offset);
    return errorResult('invalid', valueTooLong(write.offset + write.value.length, write).message);
  },
});

export const SUBSTR = commandsOnly({
  SUBSTR: {
    ...READS,
    help: ['key start end', 'The old name of GETRANGE'],
    args: [3, 3],
    parse: parseGetRange,
  },
});

function parseAppend(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, value] = args;
  const { bucket } = context;
  return (
    checkKeys([key], context) ?? checkValue(value, context) ?? ask({ type: 'append', bucket, key, value })
  );
}

export function append(
  keys: LiveKeys,
  write: RequestOf<'append'>,
  plainBytesMax = PLAIN_BITMAP_BYTES_MAX.value,
): ResultOrWork {
  const found = findString(keys, write);
  const length = found === null ? 0 : stringLength(found);
  if (writesChunks(found, length + write.value.length, plainBytesMax))
    return writeChunks(keys, write, found, length);
  const value = concatBytes([found?.value ?? EMPTY, write.value]);
  if (value.length > VALUE_BYTES_MAX) return valueWouldBeTooLong(value.length);
  keys.put(write.bucket, write.key, value, found?.expiresAtMs ?? NEVER);
  return { type: 'count', count: value.length };
}

function parseGetRange([key, ...ends]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [start, end] = ends.map(offsetOf);
  if (start === null || end === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'get-range', bucket: context.bucket, key, start, end });
}

function getRange(keys: LiveKeys, read: RequestOf<'get-range'>): ResultOrWork {
  const found = findString(keys, read);
  if (found === null || (read.start < 0 && read.start > read.end)) return { type: 'value', value: EMPTY };
  const length = stringLength(found);
  const [first, last] = [read.start, read.end].map((at) => (at < 0 ? Math.max(0, length + at) : at));
  const end = Math.min(length, last + 1);
  if (found.tag === CHUNKED_TAG)
    return keys.listing !== null && end - first > VALUE_BYTES_MAX
      ? answerRange(keys, read, first, end)
      : readChunks(keys, found, first, end);
  return { type: 'value', value: new Uint8Array(found.part(first, end)) };
}

function* readChunks(keys: LiveKeys, found: StoredValue, from: number, to: number): Work<Result> {
  const value = yield* readRange(keys, found, from, to);
  // Count the zeros too, which no chunk holds.
  keys.touchedBytes += value.length;
  return { type: 'value', value };
}

function parseSetRange([key, word, value]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const offset = offsetOf(word);
  if (offset === null) return NOT_AN_INTEGER;
  if (offset < 0) return invalid('offset is out of range');
  const { bucket, valueBytes } = context;
  const end = offset + value.length;
  if (end <= valueBytes)
    return checkKeys([key], context) ?? ask({ type: 'set-range', bucket, key, offset, value });
  if (value.length > valueBytes) return valueTooLong(end, context);
  // This is how a long bitmap is uploaded. An operator's lower limit still holds for other strings.
  const long = valueBytes === VALUE_BYTES_MAX && { isLong: true };
  return (
    checkKeys([key], context) ??
    ask({ type: 'bitmap-set-range', bucket, key, offset, value, valueBytes, ...long })
  );
}

export function setRange(
  keys: LiveKeys,
  write: RequestOf<'set-range'>,
  plainBytesMax = PLAIN_BITMAP_BYTES_MAX.value,
): ResultOrWork {
  const { bucket, key, offset, value: part } = write;
  const found = findString(keys, write);
  if (writesChunks(found, offset + part.length, plainBytesMax))
    return writeChunks(keys, write, found, offset);
  const before = found?.value ?? EMPTY;
  if (part.length === 0) return { type: 'count', count: before.length };
  const count = Math.max(before.length, offset + part.length);
  if (count > VALUE_BYTES_MAX) return valueWouldBeTooLong(count);
  const value = new Uint8Array(count);
  value.set(before);
  value.set(part, offset);
  // Count the added bytes too: a large offset lets a short log entry create a long value.
  keys.touchedBytes += count - before.length;
  keys.put(bucket, key, value, found?.expiresAtMs ?? NEVER);
  return { type: 'count', count };
}

function* writeChunks(
  keys: LiveKeys,
  write: OfKey & { readonly type: string; readonly value: Uint8Array },
  found: StoredValue | null,
  offset: number,
  form = chunkedFormOf(found) ?? 'text',
): Work<Result> {
  const length = found === null ? 0 : stringLength(found);
  // As in Redis, an empty APPEND is a change, and an empty SETRANGE is none.
  if (write.value.length === 0 && write.type !== 'append') return { type: 'count', count: length };
  const count = Math.max(length, offset + write.value.length);
  if (form === 'text' && count > VALUE_BYTES_MAX) return valueWouldBeTooLong(count);
  const string = yield* ChunkedString.from(keys, write, found);
  yield* string.writeInSlices(offset, write.value);
  yield* string.save(form);
  return { type: 'count', count };
}

function offsetOf(word: Uint8Array): number | null {
  const offset = parseInteger(word);
  return offset === null ? null : Math.max(-OFFSET_MAX, Math.min(OFFSET_MAX, Number(offset)));
}
