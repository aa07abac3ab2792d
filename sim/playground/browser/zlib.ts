/** Stands in for `node:zlib` in the page. */
import { crc32ByTable } from '../../../src/codec/crc32_table.ts';

export function crc32(bytes: Uint8Array, seed = 0): number {
  return crc32ByTable(bytes, 0, bytes.length, seed);
}
