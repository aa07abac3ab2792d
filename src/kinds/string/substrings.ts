/** Commands on a part of a string. */

import { concatBytes } from '../../codec/bytes.ts';
import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { valueWouldBeTooLong } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { checkKeys, checkValue, invalid, NOT_AN_INTEGER, valueTooLong } from '../../protocol/arguments.ts';
import type { ClientCommand, CommandContext } from '../../protocol/command.ts';
import { ask } from '../../protocol/command.ts';
import { commandsOnly, define, fast, oneKey, valueLength } from '../../protocol/definition.ts';
import { READS, WRITES } from './categories.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    length: OfKey;
    /** Both ends are inclusive. A negative one counts from the end of the value. */
    'get-range': OfKey & { readonly start: number; readonly end: number };
  }
  interface PointWrites {
    append: OfKey & { readonly value: Uint8Array };
    /** Overwrites the bytes from `offset` on. A gap is filled with zeros. */
    'set-range': OfKey & { readonly offset: number; readonly value: Uint8Array };
  }
}

const EMPTY = new Uint8Array(0);
/** Larger than any value. Offsets are clamped to it. */
const OFFSET_MAX = 2 ** 40;

export const SUBSTRINGS = [
  define('append', {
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
    wholeValueBytes: valueLength,
    run(keys, write) {
      const found = keys.findValue(write.bucket, write.key);
      const value = concatBytes([found?.value ?? EMPTY, write.value]);
      if (value.length > VALUE_BYTES_MAX) return valueWouldBeTooLong(value.length);
      keys.put(write.bucket, write.key, value, found?.expiresAtMs ?? NEVER);
      return { type: 'count', count: value.length };
    },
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
    run: (keys, { bucket, key }) => ({ type: 'count', count: keys.findValue(bucket, key)?.length ?? 0 }),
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
    fields: { ...field.ofKey, start: field.number, end: field.number },
    peerRevision: 4,
    answersValues: true,
    run: (keys, { bucket, key, start, end }) => ({
      type: 'value',
      value: substringOf(keys.findValue(bucket, key)?.value ?? EMPTY, start, end),
    }),
  }),
  define('set-range', {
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
    peerRevision: 4,
    wholeValueBytes: (keys, write) => Math.max(write.offset, valueLength(keys, write)),
    run: setRange,
  }),
];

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

function parseGetRange([key, ...ends]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [start, end] = ends.map(offsetOf);
  if (start === null || end === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'get-range', bucket: context.bucket, key, start, end });
}

function substringOf(value: Uint8Array, start: number, end: number): Uint8Array {
  if (start < 0 && start > end) return EMPTY;
  const [first, last] = [start, end].map((at) => (at < 0 ? Math.max(0, value.length + at) : at));
  return new Uint8Array(value.subarray(first, last + 1));
}

function parseSetRange([key, word, value]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const offset = offsetOf(word);
  if (offset === null) return NOT_AN_INTEGER;
  if (offset < 0) return invalid('offset is out of range');
  if (offset + value.length > context.valueBytes) return valueTooLong(offset + value.length, context);
  return checkKeys([key], context) ?? ask({ type: 'set-range', bucket: context.bucket, key, offset, value });
}

function setRange(keys: LiveKeys, { bucket, key, offset, value: part }: RequestOf<'set-range'>): Result {
  const found = keys.findValue(bucket, key);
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

function offsetOf(word: Uint8Array): number | null {
  const offset = parseInteger(word);
  return offset === null ? null : Math.max(-OFFSET_MAX, Math.min(OFFSET_MAX, Number(offset)));
}
