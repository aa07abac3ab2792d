/**
 * Commands that go over many keys: SCAN, KEYS, RANGE.
 *
 * SCAN's cursor is the key to go on at, as a decimal number, because clients of Redis take a cursor for a number: the
 * key's bytes behind a byte 01, read as one big number. So a scan holds nothing on the server and goes on at any node,
 * also after a restart. Clients of Redis also take it for granted that the number fits a double. To those, in RESP, a node
 * gives a number under which it remembers the key, where the key is too long.
 */

import { equalBytes } from '../codec/bytes.ts';
import { GLOB_REST_BYTES_MAX, matchesAnything, splitGlob } from '../kv/glob.ts';
import {
  checkKeys,
  type Invalid,
  integerIn,
  invalid,
  isInvalid,
  isWord,
  printable,
  syntaxError,
} from './arguments.ts';
import { ask, type ClientCommand, type CommandContext } from './command.ts';

const KINDS = ['string', 'vectorset'] as const;
const SCAN_COUNT = 10;
const RANGE_LIMIT = 100;
const PAGE_KEYS_MAX = 10_000;
const CURSOR_MARK = '01';
/** Keys up to this length make cursors below 2^53. */
export const RESP_KEY_BYTES = 6;
/** Keys up to this length make cursors of at most 14 digits, which is as many as Lua prints. */
export const SCRIPT_KEY_BYTES = 5;
/** Numbers from here on, to twice as much, stand for keys that a node remembers: no key makes such a cursor. */
export const REMEMBERED_CURSORS = 2n ** 52n;
/** The same for scripts; they have 14 digits. */
export const SCRIPT_CURSORS = 2n ** 45n;
/** The same at nodes of earlier versions. */
const EARLIER_CURSORS = 2n ** 62n;
/** Decimal digits that a byte takes, rounded up. */
const DIGITS_PER_BYTE = 2.5;
const EMPTY: Uint8Array = new Uint8Array(0);
const FIRST = new Uint8Array([0x2d]);
const LAST = new Uint8Array([0x2b]);

/** `SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]` */
export function scan(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const cursor = parseCursor(args[0], context);
  if (cursor === null) return invalid(`invalid cursor '${printable(args[0])}'`);
  let pattern: Pattern = { prefix: EMPTY };
  let to: Uint8Array | null = null;
  let kind: (typeof KINDS)[number] | undefined;
  let limit = SCAN_COUNT;
  for (let at = 1; at < args.length; at += 2) {
    const argument = args[at + 1];
    if (argument === undefined) return syntaxError('SCAN', undefined);
    if (isWord(args[at], 'MATCH')) {
      const parsed = parsePattern(argument, context);
      if (isInvalid(parsed)) return parsed;
      pattern = parsed;
    } else if (isWord(args[at], 'TYPE')) {
      kind = KINDS.find((known) => isWord(argument, known.toUpperCase()));
      // No key has another type.
      to = kind === undefined ? EMPTY : null;
    } else if (isWord(args[at], 'COUNT')) {
      const count = integerIn(argument, 1, Number.MAX_SAFE_INTEGER);
      if (count === null) return invalid(`COUNT '${printable(argument)}' is not a whole number from 1 on`);
      limit = Math.min(count, PAGE_KEYS_MAX);
    } else return syntaxError('SCAN', args[at]);
  }
  const { bucket } = context;
  const isRemembered = typeof cursor === 'bigint';
  const from = isRemembered ? EMPTY : cursor;
  const request = {
    type: 'range',
    bucket,
    from,
    to,
    ...pattern,
    ...(kind && { kind }),
    limit,
    answer: 'keys',
    order: 'ascending',
  } as const;
  return isRemembered ? { verb: 'scan-on', cursor, request } : ask(request, 'page');
}

/** `KEYS pattern` */
export function keys([word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const pattern = parsePattern(word, context);
  return isInvalid(pattern) ? pattern : ask({ type: 'keys', bucket: context.bucket, ...pattern });
}

/**
 * `RANGE from to [LIMIT n] [REVERSE]`: `from` is included, `to` is not; `-` and `+` are the ends. REVERSE changes the
 * order, not the bounds.
 */
export function range(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [first, last] = args;
  const bad = checkKeys([first, last], context);
  if (bad !== null) return bad;
  let limit: number | null = null;
  let order: 'ascending' | 'descending' = 'ascending';
  for (let at = 2; at < args.length; at++) {
    if (isWord(args[at], 'REVERSE') && order === 'ascending') order = 'descending';
    else if (isWord(args[at], 'LIMIT') && limit === null) {
      const parsed = parseLimit(args[++at]);
      if (typeof parsed !== 'number') return parsed;
      limit = parsed;
    } else return syntaxError('RANGE', args[at]);
  }
  const from = equalBytes(first, FIRST) ? EMPTY : first;
  const to = equalBytes(last, LAST) ? null : last;
  return ask({
    type: 'range',
    bucket: context.bucket,
    from,
    to,
    prefix: EMPTY,
    limit: limit ?? RANGE_LIMIT,
    answer: 'entries',
    order,
  });
}

function parseLimit(argument: Uint8Array | undefined): number | Invalid {
  if (argument === undefined) return syntaxError('RANGE', undefined);
  const number = integerIn(argument, 1, Number.MAX_SAFE_INTEGER);
  if (number === null) return invalid(`LIMIT '${printable(argument)}' is not a whole number from 1 on`);
  if (number > PAGE_KEYS_MAX) {
    return invalid(`LIMIT is ${number}, the limit is ${PAGE_KEYS_MAX} (max range entries)`);
  }
  return number;
}

/** The prefix bounds the keys that are looked at; `match` is left out where the prefix says all. */
interface Pattern {
  readonly prefix: Uint8Array;
  readonly match?: Uint8Array;
}

function parsePattern(match: Uint8Array, context: CommandContext): Pattern | Invalid {
  const { prefix, rest } = splitGlob(match);
  if (rest.length > GLOB_REST_BYTES_MAX) {
    return invalid(
      `the pattern has ${rest.length} bytes from its first wildcard on, the limit is ${GLOB_REST_BYTES_MAX} (max pattern bytes)`,
    );
  }
  return checkKeys([prefix], context) ?? (matchesAnything(rest) ? { prefix } : { prefix, match });
}

export function unknownCursor(cursor: bigint): string {
  return `cursor ${cursor} is not known here: begin the scan again`;
}

/**
 * `0` stands for the beginning and the end.
 * @param remember Gives a number to a key of more than `keyBytesMax`; null: any length will do.
 */
export function formatCursor(
  next: Uint8Array | null,
  remember: ((key: Uint8Array) => bigint) | null,
  keyBytesMax = RESP_KEY_BYTES,
): string {
  if (next === null) return '0';
  if (remember !== null && next.length > keyBytesMax) return remember(next).toString();
  let hex = CURSOR_MARK;
  for (const byte of next) hex += byte.toString(16).padStart(2, '0');
  return BigInt(`0x${hex}`).toString();
}

/** The key, or the number under which a node remembers it. */
function parseCursor(text: Uint8Array, context: CommandContext): Uint8Array | bigint | null {
  const digitsMax = (context.keyBytes + 1) * DIGITS_PER_BYTE;
  if (text.length === 0 || text.length > digitsMax) return null;
  let digits = '';
  for (const byte of text) {
    if (byte < 0x30 || byte > 0x39) return null;
    digits += String.fromCharCode(byte);
  }
  if (digits === '0') return EMPTY;
  const number = BigInt(digits);
  if ([REMEMBERED_CURSORS, SCRIPT_CURSORS, EARLIER_CURSORS].some((first) => number / first === 1n))
    return number;
  const hex = number.toString(16);
  if (hex.length % 2 === 0 || hex[0] !== '1') return null;
  return Uint8Array.from({ length: (hex.length - 1) / 2 }, (_none, at) =>
    Number.parseInt(hex.slice(1 + 2 * at, 3 + 2 * at), 16),
  );
}
