// The core's only import of a Node module. It is safe because the checksum is a pure function.
import * as zlib from 'node:zlib';
import CRC32 from 'crc-32';

/** Node 21, 22.0 and 22.1 lack it, so a named import would be a SyntaxError there. */
const zlibCrc32: typeof zlib.crc32 | undefined = zlib.crc32;
/** Below this many bytes the call into native code costs more than the table-driven loop in JavaScript. */
const NATIVE_FROM_BYTES = 256;

/** CRC-32 (IEEE 802.3, reflected 0xedb88320) of `bytes`, continued from `seed`; an unsigned 32-bit integer. */
export function crc32(bytes: Uint8Array, seed = 0): number {
  if (bytes.length < NATIVE_FROM_BYTES || zlibCrc32 === undefined) return CRC32.buf(bytes, seed) >>> 0;
  return zlibCrc32(bytes, seed);
}
