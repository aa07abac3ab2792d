/** The logarithm from the operations that IEEE 754 defines exactly. That of `Math` may differ between versions of Node. */

import { exponentOf, powerOfTwo } from './floats.ts';

const SERIES_TERMS = 20;
const TINY = powerOfTwo(-1000);
/** Their sum is the logarithm of 2. The first has 32 bits, so its product with an exponent is exact. */
const [LN2_HIGH, LN2_LOW] = [0.6931471803691238, 1.9082149292705877e-10];
const SPLITTER = powerOfTwo(27) + 1;

export function logarithm(value: number): number {
  if (!(value > 0)) return value === 0 ? Number.NEGATIVE_INFINITY : Number.NaN;
  if (value === Number.POSITIVE_INFINITY) return value;
  if (value < TINY) return logarithm(value / TINY) - 1000 * Math.LN2;
  let exponent = exponentOf(value);
  let mantissa = value / powerOfTwo(exponent);
  if (mantissa > Math.SQRT2) [mantissa, exponent] = [mantissa / 2, exponent + 1];
  // The series of the inverse hyperbolic tangent.
  const ratio = (mantissa - 1) / (mantissa + 1);
  let sum = 0;
  for (let odd = 2 * SERIES_TERMS + 1; odd >= 1; odd -= 2) sum = sum * ratio * ratio + 1 / odd;
  return exponent * Math.LN2 + 2 * ratio * sum;
}

/**
 * Nearly always the nearest double, which C's `log` gives too, so scores and sketches have Redis' last digit. The filters of
 * indexes depend on the results of `logarithm`, which therefore stays as it is.
 * @param value Finite, and at least 2^-1022.
 */
export function nearestLogarithm(value: number): number {
  let exponent = exponentOf(value);
  let mantissa = value / powerOfTwo(exponent);
  if (mantissa > Math.SQRT2) [mantissa, exponent] = [mantissa / 2, exponent + 1];
  const [above, below] = [mantissa - 1, mantissa + 1];
  const ratio = above / below;
  // What the rounding of `below` and of the division has dropped.
  const lost =
    (above - ratio * below - errorOfProduct(ratio, below) - ratio * (mantissa - (below - 1))) / below;
  const square = ratio * ratio;
  let rest = 0;
  for (let odd = 2 * SERIES_TERMS + 1; odd >= 3; odd -= 2) rest = (rest + 1 / odd) * square;
  const whole = exponent * LN2_HIGH;
  const head = whole + 2 * ratio;
  return head + (whole - head + 2 * ratio + (2 * (ratio * rest + lost / (1 - square)) + exponent * LN2_LOW));
}

/** The exact product less the rounded one, by Dekker's method. */
function errorOfProduct(one: number, other: number): number {
  const [high, otherHigh] = [upperHalfOf(one), upperHalfOf(other)];
  const [low, otherLow] = [one - high, other - otherHigh];
  return high * otherHigh - one * other + high * otherLow + low * otherHigh + low * otherLow;
}

function upperHalfOf(value: number): number {
  const scaled = SPLITTER * value;
  return scaled - (scaled - value);
}
