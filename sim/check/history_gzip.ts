/** Unpacks a history file if its first bytes say that it is gzip. */
import { gunzipSync, type Zlib } from 'node:zlib';
import { EnvelopeError, toError } from '../../src/base/errors.ts';

/** About two million operations. Reading them takes up to ten times the text's size in memory. */
const UNPACKED_MIB_MAX = 256;

const GZIP_START = [0x1f, 0x8b];
const OTHER_STARTS: Readonly<Record<string, readonly number[]>> = {
  zip: [0x50, 0x4b, 0x03, 0x04],
  zstd: [0x28, 0xb5, 0x2f, 0xfd],
  xz: [0xfd, 0x37, 0x7a, 0x58],
  bzip2: [0x42, 0x5a, 0x68],
};

/** Returns other bytes as they are. @throws EnvelopeError `ENCODING` */
export function unpacked(bytes: Uint8Array, mibMax = UNPACKED_MIB_MAX): Uint8Array {
  const startsWith = (start: readonly number[]): boolean => start.every((byte, at) => bytes[at] === byte);
  for (const [name, start] of Object.entries(OTHER_STARTS)) {
    if (startsWith(start))
      throw new EnvelopeError('ENCODING', `is packed with ${name}: unpack it, or use gzip`);
  }
  if (!startsWith(GZIP_START)) return bytes;
  const { buffer, engine } = gunzip(bytes, mibMax);
  // zlib ignores whatever follows the last member, but it could hold operations. Zeros are padding.
  if (bytes.subarray(engine.bytesWritten).some((byte) => byte !== 0)) {
    throw new EnvelopeError(
      'ENCODING',
      `has other data after its gzip data, from byte ${engine.bytesWritten} on`,
    );
  }
  return buffer;
}

function gunzip(bytes: Uint8Array, mibMax: number): { buffer: Uint8Array; engine: Zlib } {
  try {
    // Node's types do not know that `info` changes the result.
    const result: unknown = gunzipSync(bytes, { info: true, maxOutputLength: mibMax * 2 ** 20 });
    return result as { buffer: Uint8Array; engine: Zlib };
  } catch (thrown) {
    const error: NodeJS.ErrnoException = toError(thrown);
    if (error.code === 'ERR_BUFFER_TOO_LARGE') {
      throw new EnvelopeError('ENCODING', `unpacks to more than the limit of ${mibMax} MiB: split it by key`);
    }
    const problem =
      error.code === 'Z_BUF_ERROR' ? 'is cut off: copy or pack it again' : `is damaged: ${error.message}`;
    throw new EnvelopeError('ENCODING', `is gzip, but ${problem}`);
  }
}
