/** Commands that move keys, or work on a part of a value: RENAME, COPY, GETRANGE, SETRANGE, INCRBYFLOAT, MEMORY USAGE. */
import { equalBytes } from '../codec/bytes.ts';
import { parseDecimal } from '../kv/decimal.ts';
import { parseInteger } from '../kv/integer.ts';
import { DEFAULT_BUCKET } from '../kv/request.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isWord,
  NOT_AN_INTEGER,
  printable,
  syntaxError,
  valueTooLong,
} from './arguments.ts';
import { ask, type ClientCommand, type CommandContext } from './command.ts';

export const DATABASES = 16;
/** Beyond the end of every value. */
const OFFSET_MAX = 2 ** 40;

export function bucketOfDatabase(number: number): string {
  return number === 0 ? DEFAULT_BUCKET : `db${number}`;
}

/** Null: SELECT cannot choose this bucket. */
export function databaseOfBucket(bucket: string): number | null {
  for (let number = 0; number < DATABASES; number++) if (bucketOfDatabase(number) === bucket) return number;
  return null;
}

/** The bucket that a number of SELECT stands for. */
export function parseDatabase(index: Uint8Array): string | Invalid {
  const text = printable(index);
  if (!/^\d{1,6}$/.test(text)) return invalid('invalid DB index');
  return Number(text) < DATABASES ? bucketOfDatabase(Number(text)) : invalid('DB index is out of range');
}

/** RENAME and RENAMENX. */
export function rename(
  [key, to]: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const target = verb === 'RENAME' ? 'any' : 'absent';
  return checkKeys([key, to], context) ?? ask({ type: 'rename', bucket: context.bucket, key, to, target });
}

/** `COPY key to [DB n] [REPLACE]` */
export function copy([key, to, ...options]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const { bucket } = context;
  let toBucket = bucket;
  let target: 'any' | 'absent' = 'absent';
  for (let at = 0; at < options.length; at++) {
    if (isWord(options[at], 'REPLACE')) target = 'any';
    else if (isWord(options[at], 'DB') && at + 1 < options.length) {
      const named = parseDatabase(options[++at]);
      if (typeof named !== 'string') return named;
      toBucket = named;
    } else return syntaxError('COPY', options[at]);
  }
  if (toBucket === bucket && equalBytes(key, to))
    return invalid('source and destination objects are the same');
  return checkKeys([key, to], context) ?? ask({ type: 'copy', bucket, key, toBucket, to, target });
}

export function getRange([key, ...ends]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [start, end] = ends.map(offsetOf);
  if (start === null || end === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'get-range', bucket: context.bucket, key, start, end });
}

export function setRange([key, word, value]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const offset = offsetOf(word);
  if (offset === null) return NOT_AN_INTEGER;
  if (offset < 0) return invalid('offset is out of range');
  if (offset + value.length > context.valueBytes) return valueTooLong(offset + value.length, context);
  return checkKeys([key], context) ?? ask({ type: 'set-range', bucket: context.bucket, key, offset, value });
}

export function addDecimal([key, by]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (parseDecimal(by) === null) return invalid('value is not a valid float');
  return checkKeys([key], context) ?? ask({ type: 'add-decimal', bucket: context.bucket, key, by });
}

/** `MEMORY USAGE key [SAMPLES n]`; strings have nothing to sample. */
export function usage([key, option, count]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (option !== undefined && (!isWord(option, 'SAMPLES') || count === undefined))
    return syntaxError('MEMORY USAGE', option);
  if (count !== undefined && parseInteger(count) === null) return NOT_AN_INTEGER;
  return checkKeys([key], context) ?? ask({ type: 'describe', bucket: context.bucket, key, aspect: 'bytes' });
}

function offsetOf(word: Uint8Array): number | null {
  const offset = parseInteger(word);
  return offset === null ? null : Math.max(-OFFSET_MAX, Math.min(OFFSET_MAX, Number(offset)));
}
