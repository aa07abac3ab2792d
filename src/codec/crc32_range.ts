/**
 * CRC-32 of a range of an array without creating a view, which costs more than checksumming a short range. Uses "slicing by
 * eight" (Kounavis and Berry, 2005), and native code for long ranges.
 */

import { crc32, NATIVE_FROM_BYTES } from './crc32.ts';
import { CRC32_TABLE } from './crc32_table.ts';

const ROW = 256;

/** As `crc32` of `bytes.subarray(start, end)`. */
export function crc32Range(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start >= NATIVE_FROM_BYTES) return crc32(bytes.subarray(start, end), seed);
  const table = CRC32_TABLE;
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
