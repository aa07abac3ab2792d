/**
 * Data blocks of compressed tables. Each block has its own flag, because a block that barely shrinks is stored uncompressed.
 *
 * Compressed: varint length of the contents | compressed contents | 1 | CRC
 * Uncompressed: contents | 0 | CRC
 *
 * The contents are an ordinary block (`block_writer.ts`) without its CRC. The CRC here covers all preceding bytes, so damage
 * is detected before decompression.
 */
import { CorruptionError, EnvelopeError } from '../base/errors.ts';
import { crc32 } from '../codec/crc32.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../codec/varint.ts';
import type { Compression } from '../io/compression.ts';
import { type BlockPlace, verifyBlock } from './block_reader.ts';
import { writeUint32 } from './bytes.ts';
import { CRC_BYTES } from './table_format.ts';

const Form = { Plain: 0, Packed: 1 } as const;
/** Larger blocks are not compressed, so a larger stored length is invalid even if the checksum matches. */
export const CONTENTS_BYTES_MAX: number = 64 * 1024 * 1024;
/** A block must shrink to 7/8 of its size to be worth decompressing on each read. */
const WORTH = 7 / 8;

/** Encodes `contents` as a block. `seed` is the block's `placeSeed`. */
export function packBlock(contents: Uint8Array, compression: Compression, seed: number): Uint8Array {
  const packed = contents.length <= CONTENTS_BYTES_MAX ? compression.compress(contents) : contents;
  const isPacked = packed.length <= contents.length * WORTH;
  const body = isPacked ? packed : contents;
  const block = new Uint8Array(VARINT_BYTES_MAX + body.length + 1 + CRC_BYTES);
  let at = isPacked ? writeVarint(block, 0, contents.length) : 0;
  block.set(body, at);
  at += body.length;
  block[at++] = isPacked ? Form.Packed : Form.Plain;
  writeUint32(block, at, crc32(block.subarray(0, at), seed));
  return block.subarray(0, at + CRC_BYTES);
}

/**
 * Verifies and decompresses a block into new memory. Four bytes of padding stand in for the CRC, so that the same readers
 * handle compressed and uncompressed tables.
 * @param compression The table's compression, or null if it is not available here.
 * @throws CorruptionError, or EnvelopeError `UNSUPPORTED` if the compression is not available.
 */
export function unpackBlock(
  block: Uint8Array,
  compression: Compression | null,
  place: BlockPlace,
): Uint8Array {
  verifyBlock(block, place);
  const formAt = block.length - CRC_BYTES - 1;
  const form = block[formAt];
  if (form === Form.Plain) return withRoom(block.subarray(0, formAt));
  if (form !== Form.Packed) corrupt(place, `unknown form of block ${form}`);
  const reader = new VarintReader(block, 0, formAt);
  const length = reader.read();
  if (length < 0 || length > CONTENTS_BYTES_MAX) corrupt(place, 'a block tells no length that can be');
  if (compression === null) throw unknownCompression(place.path);
  try {
    const contents = compression.decompress(block.subarray(reader.offset, formAt), length);
    if (contents.length !== length) throw new RangeError(`${contents.length} bytes, not ${length}`);
    return withRoom(contents);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return corrupt(place, `a block cannot be decompressed: ${why}`);
  }
}

export function unknownCompression(path: string): EnvelopeError {
  return new EnvelopeError(
    'UNSUPPORTED',
    `${path} is compressed in a way that is not known here: open it as it was written, or with the same version of Node`,
  );
}

function withRoom(contents: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(contents.length + CRC_BYTES);
  bytes.set(contents);
  return bytes;
}

function corrupt(place: BlockPlace, what: string): never {
  throw new CorruptionError(place.path, place.offset, what);
}
