/** Integers of 64 bits, signed, as decimal text. */
import { fromUtf8 } from '../codec/bytes.ts';

export const INTEGER_MAX = 2n ** 63n - 1n;
export const INTEGER_MIN = -(2n ** 63n);
const DIGITS_MAX = 20;
/** A double holds every integer of so many digits. */
const SHORT_DIGITS_MAX = 15;
const MINUS = 0x2d;
const ZERO = 0x30;

/** Like `parseInteger` for up to 15 digits, as nearly all numbers have. It needs no string and no bigint. Null for anything else. */
export function parseShortInteger(bytes: Uint8Array): number | null {
  const { length } = bytes;
  const first = length > 0 && bytes[0] === MINUS ? 1 : 0;
  if (length === first || length - first > SHORT_DIGITS_MAX) return null;
  if (bytes[first] === ZERO && length > 1) return null;
  let value = 0;
  for (let at = first; at < length; at++) {
    const digit = bytes[at] - ZERO;
    if (digit < 0 || digit > 9) return null;
    value = 10 * value + digit;
  }
  return first === 0 ? value : -value;
}

/** Parses a 64-bit integer as Redis does: no spaces, plus sign or leading zeros. Returns null for anything else. */
export function parseInteger(bytes: Uint8Array): bigint | null {
  const short = parseShortInteger(bytes);
  if (short !== null) return BigInt(short);
  if (bytes.length <= SHORT_DIGITS_MAX || bytes.length > DIGITS_MAX) return null;
  const text = fromUtf8(bytes);
  if (!/^(0|-?[1-9]\d*)$/.test(text)) return null;
  const value = BigInt(text);
  return value > INTEGER_MAX || value < INTEGER_MIN ? null : value;
}

/** V8 prints a number several times faster than a bigint. */
export function integerText(value: bigint): string {
  const number = Number(value);
  return Number.isSafeInteger(number) ? `${number}` : value.toString();
}
