/**
 * CRC-32 (IEEE 802.3). Whole arrays go to `node:zlib`, or to the library `crc-32` if they are short.
 *
 * The rest is our own, because it lies on the path of each write and each lookup. Both libraries need a view for a range,
 * so that 24 bytes take them 60 ns instead of 24, and neither can combine two checksums.
 */

// The core's only import of a Node module. It is safe because the checksum is a pure function.
import { crc32 as zlibCrc32 } from 'node:zlib';
import CRC32 from 'crc-32';

/** Below this many bytes the call into native code costs more than the table-driven loop in JavaScript. */
export const NATIVE_FROM_BYTES = 192;
/** Polynomials are reflected: the highest bit is x^0. */
const POLYNOMIAL = 0xedb88320;
const X_TO_THE_8 = 0x0080_0000;
const ROW = 256;

/** For "slicing by eight" (Kounavis and Berry, 2005): row r holds the CRC of each byte value followed by r zero bytes. */
const TABLE = ((): Int32Array => {
  const table = new Int32Array(8 * ROW);
  for (let byte = 0; byte < ROW; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    table[byte] = crc;
  }
  for (let at = ROW; at < 8 * ROW; at++) {
    const before = table[at - ROW];
    table[at] = (before >>> 8) ^ table[before & 0xff];
  }
  return table;
})();

/** CRC-32 of `bytes`, continued from `seed`; an unsigned 32-bit integer. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  if (bytes.length < NATIVE_FROM_BYTES) return CRC32.buf(bytes, seed) >>> 0;
  return zlibCrc32(bytes, seed);
}

/** As `crc32` of `bytes.subarray(start, end)`. */
export function crc32Range(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start >= NATIVE_FROM_BYTES) return crc32(bytes.subarray(start, end), seed);
  const table = TABLE;
  let crc = ~seed;
  let at = start;
  for (const last = end - 8; at <= last; at += 8) {
    crc =
      table[7 * ROW + (bytes[at] ^ (crc & 0xff))] ^
      table[6 * ROW + (bytes[at + 1] ^ ((crc >>> 8) & 0xff))] ^
      table[5 * ROW + (bytes[at + 2] ^ ((crc >>> 16) & 0xff))] ^
      table[4 * ROW + (bytes[at + 3] ^ (crc >>> 24))] ^
      table[3 * ROW + bytes[at + 4]] ^
      table[2 * ROW + bytes[at + 5]] ^
      table[ROW + bytes[at + 6]] ^
      table[bytes[at + 7]];
  }
  if (at + 4 <= end) {
    crc =
      table[3 * ROW + (bytes[at] ^ (crc & 0xff))] ^
      table[2 * ROW + (bytes[at + 1] ^ ((crc >>> 8) & 0xff))] ^
      table[ROW + (bytes[at + 2] ^ ((crc >>> 16) & 0xff))] ^
      table[bytes[at + 3] ^ (crc >>> 24)];
    at += 4;
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]) & 0xff];
  return ~crc >>> 0;
}

/** As `crc32` of a short range of the view. Seed and result are signed, since V8 would allocate half of all unsigned ones. */
export function crc32OfWords(view: DataView, start: number, end: number, seed: number): number {
  let crc = ~seed;
  let at = start;
  for (const last = end - 8; at <= last; at += 8) {
    const low = view.getInt32(at, true) ^ crc;
    const high = view.getInt32(at + 4, true);
    crc =
      TABLE[3 * ROW + (high & 0xff)] ^
      TABLE[2 * ROW + ((high >>> 8) & 0xff)] ^
      TABLE[ROW + ((high >>> 16) & 0xff)] ^
      TABLE[high >>> 24] ^
      TABLE[7 * ROW + (low & 0xff)] ^
      TABLE[6 * ROW + ((low >>> 8) & 0xff)] ^
      TABLE[5 * ROW + ((low >>> 16) & 0xff)] ^
      TABLE[4 * ROW + (low >>> 24)];
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ TABLE[(crc ^ view.getUint8(at)) & 0xff];
  return ~crc;
}

/** Element k is x^(8 * 2^k). */
const POWERS = new Int32Array(32);
for (let k = 0, power = X_TO_THE_8; k < POWERS.length; k++, power = multiply(power, power)) POWERS[k] = power;

/**
 * Equals `crc32(bytes, seed)`, given `crc32(bytes)` and the length, which is below 2^32. A CRC is a remainder of polynomials, so
 * appending n bytes multiplies the first part by x^(8n).
 */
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
