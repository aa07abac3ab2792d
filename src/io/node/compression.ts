/**
 * The compressions built into Node.
 *
 * Each call creates a zlib stream, which costs more than compressing a small block. So the streams are sized to the block.
 */
import {
  brotliCompressSync,
  brotliDecompressSync,
  constants,
  deflateRawSync,
  inflateRawSync,
  zstdCompressSync,
  zstdDecompressSync,
} from 'node:zlib';
import type { Compression } from '../compression.ts';

type Decompress = (bytes: Uint8Array, options: { chunkSize: number; maxOutputLength: number }) => Uint8Array;

const DEFLATE_LEVEL = 6;
const BROTLI_QUALITY = 4;
/** The smallest chunk size that zlib accepts. */
const CHUNK_BYTES_MIN = 64;
const SMALL_BLOCK_BYTES = 8192;

/** A chunk size that holds the whole output. */
function chunkSizeFor(bytes: number): number {
  return Math.max(CHUNK_BYTES_MIN, bytes + CHUNK_BYTES_MIN);
}

/** Wraps a zlib function so that it produces exactly the expected length, or throws. */
function exactly(decompress: Decompress): Compression['decompress'] {
  return (packed, length) => {
    const bytes = decompress(packed, {
      maxOutputLength: Math.max(1, length),
      chunkSize: chunkSizeFor(length),
    });
    if (bytes.length !== length) throw new RangeError(`${bytes.length} bytes come out of it, not ${length}`);
    return bytes;
  };
}

const deflate: Compression = {
  id: 1,
  name: 'deflate',
  compress: (bytes) =>
    deflateRawSync(bytes, {
      level: DEFLATE_LEVEL,
      windowBits: bytes.length <= SMALL_BLOCK_BYTES ? 13 : 15,
      memLevel: bytes.length <= SMALL_BLOCK_BYTES ? 6 : 8,
      chunkSize: chunkSizeFor(bytes.length),
    }),
  decompress: exactly(inflateRawSync),
};

const brotli: Compression = {
  id: 2,
  name: 'brotli',
  compress: (bytes) =>
    brotliCompressSync(bytes, {
      params: {
        [constants.BROTLI_PARAM_QUALITY]: BROTLI_QUALITY,
        [constants.BROTLI_PARAM_SIZE_HINT]: bytes.length,
      },
      chunkSize: chunkSizeFor(bytes.length),
    }),
  decompress: exactly(brotliDecompressSync),
};

const zstd: Compression = {
  id: 3,
  name: 'zstd',
  compress: (bytes) => zstdCompressSync(bytes, { chunkSize: chunkSizeFor(bytes.length) }),
  decompress: exactly(zstdDecompressSync),
};

export const nodeCompressions: readonly Compression[] = [deflate, brotli, zstd];
