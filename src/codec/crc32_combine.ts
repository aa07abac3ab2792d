/**
 * Extends a CRC-32 over bytes whose own CRC is known, without reading them. A CRC is a remainder of polynomials, so appending
 * n bytes multiplies the first part by x^(8n).
 */

/** Polynomials are reflected: the highest bit is x^0. */
const POLYNOMIAL = 0xedb88320;
const X_TO_THE_8 = 0x0080_0000;

/** Element k is x^(8 * 2^k). */
const POWERS = new Int32Array(32);
for (let k = 0, power = X_TO_THE_8; k < POWERS.length; k++, power = multiply(power, power)) POWERS[k] = power;

/** Equals `crc32(bytes, seed)`, given `crc32(bytes)` and the length, which is below 2^32. */
export function crc32Combine(seed: number, crc: number, length: number): number {
  let shifted = seed;
  for (let k = 0, rest = length; rest !== 0; k++, rest >>>= 1) {
    if ((rest & 1) !== 0) shifted = multiply(shifted, POWERS[k]);
  }
  return (shifted ^ crc) >>> 0;
}

function multiply(a: number, b: number): number {
  let product = 0;
  for (let bits = a | 0, term = b | 0; bits !== 0; bits <<= 1) {
    if (bits < 0) product ^= term;
    term = (term & 1) === 0 ? term >>> 1 : (term >>> 1) ^ POLYNOMIAL;
  }
  return product;
}
