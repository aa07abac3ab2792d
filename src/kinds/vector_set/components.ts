/** Reads the components of a vector from decimal text. */
import { fromUtf8 } from '../../codec/bytes.ts';

const NUMBER_BYTES_MAX = 128;
const DECIMAL = /^[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i;
/** 10^0 to 10^22, the powers of ten that a double represents exactly. */
const POWERS_OF_TEN = Array.from({ length: 23 }, (_none, power) => Number(`1e${power}`));
/** An upper bound on the relative rounding error of parsing up to 23 digits with double arithmetic. */
const ERROR_MAX = 1e-14;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;

/** Returns NaN if the word is not a decimal number. */
export function parseDouble(word: Uint8Array): number {
  const text = word.length <= NUMBER_BYTES_MAX ? fromUtf8(word) : '';
  return DECIMAL.test(text) ? Number(text) : Number.NaN;
}

/** Equals `Math.fround(parseDouble(word))`, but makes no string of a short number without an exponent. */
export function parseComponent(word: Uint8Array): number {
  const { length } = word;
  const start = word[0] === MINUS ? 1 : 0;
  let digits = 0;
  let point = 0;
  let at = start;
  for (; at < length && at <= POWERS_OF_TEN.length; at++) {
    const digit = word[at] - ZERO;
    if (digit >= 0 && digit <= 9) digits = 10 * digits + digit;
    else if (word[at] === POINT && point === 0 && at > start) point = at;
    else break;
  }
  if (at === length && at > start) {
    const estimate = point === 0 ? digits : digits / POWERS_OF_TEN[length - point - 1];
    const rounded = Math.fround(estimate * (1 - ERROR_MAX));
    if (rounded === Math.fround(estimate * (1 + ERROR_MAX))) return start === 0 ? rounded : -rounded;
  }
  return Math.fround(parseDouble(word));
}
