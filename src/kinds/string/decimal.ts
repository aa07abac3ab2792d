/**
 * The arithmetic of INCRBYFLOAT. Redis adds in C's `long double`, which differs between machines, and prints 17 places. Here the
 * sum is exact in decimal and rounded to 17 places, so that every replica stores the same text.
 */
import { fromUtf8 } from '../../codec/bytes.ts';

const PLACES = 17;
const TEXT_BYTES_MAX = 400;
const NUMBER = /^([+-]?)(?=\.?\d)(\d*)\.?(\d*)(?:[eE]([+-]?\d{1,3}))?$/;

/** Returns the number in units of 10^-17; null if the text is no number in the range of a double. */
export function parseDecimal(bytes: Uint8Array): bigint | null {
  const parts = bytes.length > TEXT_BYTES_MAX ? null : NUMBER.exec(fromUtf8(bytes));
  if (parts === null || !Number.isFinite(Number(parts[0]))) return null;
  const [, sign, whole, fraction, exponent = '0'] = parts;
  const shift = PLACES + Number(exponent) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(shift));
  const digits = BigInt(whole + fraction);
  const units = shift >= 0 ? digits * scale : (digits + scale / 2n) / scale;
  return sign === '-' ? -units : units;
}

export function formatDecimal(units: bigint): string {
  const digits = String(units < 0n ? -units : units).padStart(PLACES + 1, '0');
  const fraction = `.${digits.slice(-PLACES)}`.replace(/\.?0*$/, '');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -PLACES)}${fraction}`;
}
