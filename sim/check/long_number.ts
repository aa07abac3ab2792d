/** Numbers in a history file that a double may not hold, such as times in nanoseconds and 64-bit ids. */

/** A double keeps any number of up to 15 digits. */
export const DIGITS_SAFE = 15;

/** A decimal number, kept as it was written. */
export class LongNumber {
  readonly text: string;
  readonly nearest: number;

  /** @param text A number in JSON's syntax. */
  constructor(text: string) {
    this.text = text;
    this.nearest = Number(text);
  }

  toJSON(): number {
    return this.nearest;
  }
}

/** @param text A decimal number, perhaps with a plus sign or leading zeros. */
export function numberOf(text: string): number | LongNumber {
  if (text.length <= DIGITS_SAFE) return Number(text);
  const isExact = /^[-+]?\d+$/.test(text) && Number.isSafeInteger(Number(text));
  return isExact ? Number(text) : new LongNumber(text.replace(/^\+?(-?)0*(?=\d)/, '$1'));
}

export function nearestDouble(number: number | LongNumber): number {
  return typeof number === 'number' ? number : number.nearest;
}

export function textOfNumber(number: number | LongNumber): string {
  return typeof number === 'number' ? String(number) : number.text;
}

/** Compares finite numbers without rounding. */
export function compareExactly(a: number | LongNumber, b: number | LongNumber): number {
  const difference = nearestDouble(a) - nearestDouble(b);
  if (difference !== 0 || a === b) return difference;
  const [first, second] = [textOfNumber(a), textOfNumber(b)];
  // The common case, positive integers of the same length, needs no arithmetic.
  if (first.length === second.length && /^\d+$/.test(first + second))
    return first < second ? -1 : Number(first > second);
  const [left, right] = [decimalOf(a), decimalOf(b)];
  const exponent = Math.min(left.exponent, right.exponent);
  const scaled = (one: typeof left): bigint => one.digits * 10n ** BigInt(one.exponent - exponent);
  return Math.sign(Number(scaled(left) - scaled(right)));
}

function decimalOf(number: number | LongNumber): { digits: bigint; exponent: number } {
  const [mantissa, exponent = '0'] = textOfNumber(number).split(/e/i);
  const [whole, fraction = ''] = mantissa.split('.');
  return { digits: BigInt(whole + fraction), exponent: Number(exponent) - fraction.length };
}
