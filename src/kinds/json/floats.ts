/** The floats in which RedisJSON keeps arrays of numbers, and how it prints them. Log entries depend on every digit. */

export const FLOAT_TYPES = ['BF16', 'FP16', 'FP32', 'FP64'] as const;
export type FloatType = (typeof FLOAT_TYPES)[number];

/** The bits of its fraction, and its highest exponent. */
const BF16 = { bits: 7, highest: 127 };
const DOUBLE_BIAS = 1023;
const DOUBLE_FRACTION_BITS = 52;
const scratch = new DataView(new ArrayBuffer(8));

/** Rounds to the nearest value of the type, ties to even. Infinite if it is too large. */
export function roundTo(type: FloatType, value: number): number {
  if (type === 'FP64') return value;
  if (type === 'FP32') return Math.fround(value);
  if (type === 'FP16') return Math.f16round(value);
  const { bits, highest } = BF16;
  const exponent = Math.min(Math.max(exponentOf(value), 1 - highest), highest);
  // The sum has no room for the bits that the type lacks.
  const large = powerOfTwo(exponent - bits + DOUBLE_FRACTION_BITS);
  const rounded = Math.abs(value) + large - large;
  return Math.sign(value) * (exponentOf(rounded) > highest ? Number.POSITIVE_INFINITY : rounded);
}

/** NaN for the infinities too. */
export function decodeHalf(type: 'BF16' | 'FP16', word: number): number {
  scratch.setUint32(0, word << 16);
  const value = type === 'FP16' ? scratch.getFloat16(0) : scratch.getFloat32(0);
  return Number.isFinite(value) ? value : Number.NaN;
}

/** A short text that gives this finite value of the type again. It never looks like an integer. */
export function printFloat(value: number, type: FloatType = 'FP64'): string {
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const short =
    type === 'FP64' || (type !== 'FP32' && Number.isInteger(value)) ? value : shortest(value, type);
  const [low, high] = type === 'FP32' ? [1e-6, 1e13] : [1e-5, 1e16];
  if (Math.abs(short) < low || Math.abs(short) >= high) return short.toExponential().replace('+', '');
  return Number.isInteger(short) ? `${short}.0` : `${short}`;
}

function shortest(value: number, type: FloatType): number {
  // Any 6 digits survive in 32 bits, so trying fewer would give the same number.
  for (let digits = type === 'FP32' ? 6 : 1; ; digits++) {
    const short = Number(value.toPrecision(digits));
    if (roundTo(type, short) === value) return short;
  }
}

/** The binary exponent. It is -1023 for zero and subnormal numbers. */
export function exponentOf(value: number): number {
  scratch.setFloat64(0, value);
  return ((scratch.getUint16(0) & 0x7fff) >> 4) - DOUBLE_BIAS;
}

/** From -1022 to 1023. The language does not promise that `**` is exact. */
export function powerOfTwo(exponent: number): number {
  scratch.setFloat64(0, 0);
  scratch.setUint16(0, (exponent + DOUBLE_BIAS) << 4);
  return scratch.getFloat64(0);
}

/** By squaring, since the last bit of `Math.pow` may differ between machines. @param exponent A whole number from 0. */
export function wholePower(base: number, exponent: number): number {
  let result = 1;
  for (let left = exponent, square = base; left > 0; left = Math.floor(left / 2), square *= square)
    if (left & 1) result *= square;
  return result;
}
