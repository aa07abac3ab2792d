/**
 * Powers for JSON.NUMPOWBY. The last digit of `Math.pow` depends on the version of Node, so replicas could store different numbers.
 * This computes exp(y ln x) in integers with 160 bits after the point.
 */

import { exponentOf, powerOfTwo } from './floats.ts';

const POINT = 160;
const ONE = 1n << BigInt(POINT);
const LN_2 = logarithm(2n * ONE);
/** No double but 1 has a power beyond this that is finite and not zero. */
const EXPONENT_MAX = 1e20;
const DOUBLINGS_MAX = 1100;

/** Not finite if no double is near the result. */
export function power(base: number, exponent: number): number {
  if (!Number.isFinite(base) || !Number.isFinite(exponent)) return Number.NaN;
  if (exponent === 0) return 1;
  if (base === 0) return exponent > 0 ? 0 : Number.NaN;
  if (base < 0)
    return Number.isInteger(exponent) ? power(-base, exponent) * (exponent % 2 === 0 ? 1 : -1) : Number.NaN;
  const shift = base < 1 ? exponentOf(scaled(base, 64)) - 64 : exponentOf(base);
  const ln = BigInt(shift) * LN_2 + logarithm(toFixed(scaled(base, -shift)));
  const product = (ln * toFixed(clamped(exponent, EXPONENT_MAX))) / ONE;
  const fraction = Number(exponential(product % LN_2)) / Number(ONE);
  return scaled(fraction, clamped(Number(product / LN_2), DOUBLINGS_MAX));
}

/** Null if the result is no integer, or far beyond a double. */
export function integerPower(base: bigint, exponent: bigint): bigint | null {
  if (exponent < 0n) return null;
  if (base * base <= 1n) return exponent === 0n ? 1n : base ** (2n - (exponent % 2n));
  return BigInt(base.toString(2).length) * exponent > 3 * DOUBLINGS_MAX ? null : base ** exponent;
}

/** For 1 to 2, by the series of the inverse hyperbolic tangent. */
function logarithm(value: bigint): bigint {
  const ratio = ((value - ONE) * ONE) / (value + ONE);
  const square = (ratio * ratio) / ONE;
  let sum = 0n;
  for (let term = ratio, odd = 1n; term !== 0n; term = (term * square) / ONE, odd += 2n) sum += term / odd;
  return 2n * sum;
}

/** For -1 to 1. */
function exponential(value: bigint): bigint {
  let sum = 0n;
  for (let term = ONE, count = 1n; term !== 0n; term = (term * value) / (ONE * count++)) sum += term;
  return sum;
}

function toFixed(value: number): bigint {
  return BigInt(Math.trunc(scaled(value, POINT)));
}

/** In two steps, since the factor itself may not fit a double. */
function scaled(value: number, doublings: number): number {
  return value * powerOfTwo(doublings >> 1) * powerOfTwo(doublings - (doublings >> 1));
}

function clamped(value: number, bound: number): number {
  return Math.max(-bound, Math.min(value, bound));
}
