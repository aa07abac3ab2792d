/** The logarithm from the operations that IEEE 754 defines exactly. That of `Math` may differ between versions of Node. */

import { exponentOf, powerOfTwo } from '../../json/floats.ts';

const SERIES_TERMS = 20;
const TINY = powerOfTwo(-1000);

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
