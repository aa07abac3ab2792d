/** Stands in for `node:zlib` in the page. */
import CRC32 from 'crc-32';

export function crc32(bytes: Uint8Array, seed = 0): number {
  return CRC32.buf(bytes, seed) >>> 0;
}
