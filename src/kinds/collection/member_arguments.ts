/** Arguments that the commands of several kinds share. The error messages are Redis'. */

import { byteTextOf } from '../../codec/byte_text.ts';
import { parseInteger, parseShortInteger } from '../../kv/integer.ts';
import { type Invalid, invalid } from '../../protocol/arguments.ts';

/** The longest field of a hash, and member of a set or sorted set. Tree nodes hold them whole. */
export const MEMBER_BYTES_MAX = 1024 * 1024;
export const SYNTAX_ERROR = invalid('syntax error');

const FLOAT = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const INFINITE = /^([+-]?)inf(inity)?$/i;
const FLOAT_BYTES_MAX = 1024;
/** A longer timeout is none: a timer could not hold it. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** Checks every `step`-th argument from `first` on. */
export function checkMembers(args: readonly Uint8Array[], first = 0, step = 1): Invalid | null {
  for (let at = first; at < args.length; at += step) {
    if (args[at].length > MEMBER_BYTES_MAX)
      return invalid(
        `member is ${args[at].length} bytes, the limit is ${MEMBER_BYTES_MAX} (max member bytes)`,
      );
  }
  return null;
}

/** A 64-bit integer that is used as an index or a count, clamped to the safe integers. Null if it is no such integer. */
export function parseIndex(bytes: Uint8Array): number | null {
  const short = parseShortInteger(bytes);
  if (short !== null) return short;
  const value = parseInteger(bytes);
  if (value === null) return null;
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(value), Number.MAX_SAFE_INTEGER));
}

/** A decimal number or an infinity. Null for anything else, and for a number beyond the range of a double. */
export function parseDouble(bytes: Uint8Array): number | null {
  const short = parseShortInteger(bytes);
  if (short !== null) return short;
  if (bytes.length > FLOAT_BYTES_MAX) return null;
  const text = byteTextOf(bytes);
  if (FLOAT.test(text)) return Number.isFinite(Number(text)) ? Number(text) : null;
  const sign = INFINITE.exec(text)?.[1];
  return sign === undefined ? null : Number(`${sign}Infinity`);
}

/** The `waitMs` of a blocking command whose timeout is in seconds. */
export function parseTimeout(bytes: Uint8Array): number | Invalid {
  const seconds = parseDouble(bytes);
  if (seconds === null) return invalid('timeout is not a float or out of range');
  if (seconds < 0) return invalid('timeout is negative');
  return seconds * 1000 >= 2 ** 63 ? invalid('timeout is out of range') : waitMsOf(Math.ceil(seconds * 1000));
}

/** Redis' timeout 0 means no limit. */
export function waitMsOf(timeoutMs: number): number {
  return timeoutMs === 0 || timeoutMs > TIMEOUT_MS_MAX ? Number.POSITIVE_INFINITY : timeoutMs;
}

/** The ranks `[from, to)` that Redis' inclusive indexes name. Negative ones count from the end. An empty range is `[0, 0)`. */
export function rankRange(start: number, stop: number, size: number): readonly [from: number, to: number] {
  const from = Math.max(0, start < 0 ? size + start : start);
  const to = Math.min(size, (stop < 0 ? size + stop : stop) + 1);
  return from < to ? [from, to] : [0, 0];
}
