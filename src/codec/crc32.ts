// The core's only import of a Node module. It is safe because the checksum is a pure function.
import * as zlib from 'node:zlib';
import CRC32 from 'crc-32';
import { CRC32_TABLE } from './crc32_table.ts';

/** Node 21, 22.0 and 22.1 lack it, so a named import would be a SyntaxError there. */
const zlibCrc32: typeof zlib.crc32 | undefined = zlib.crc32;
/** Below this many bytes the call into native code costs more than the table-driven loop in JavaScript. */
export const NATIVE_FROM_BYTES = 192;
const ROW = 256;
const TABLE = CRC32_TABLE;

/** CRC-32 (IEEE 802.3, reflected 0xedb88320) of `bytes`, continued from `seed`; an unsigned 32-bit integer. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  if (bytes.length < NATIVE_FROM_BYTES || zlibCrc32 === undefined) return CRC32.buf(bytes, seed) >>> 0;
  return zlibCrc32(bytes, seed);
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
