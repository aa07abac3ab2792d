/**
 * Frames between nodes: `u32 length | u32 crc32 of the body | body`, little-endian. The body is MessagePack.
 *
 * Frames have their own checksum because TCP's is weak. After a mismatch the stream cannot be trusted.
 */

import { EnvelopeError } from '../base/errors.ts';
import { size } from '../base/sizes.ts';
import { concatBytes } from './bytes.ts';
import { crc32, crc32Combine } from './crc32.ts';
import { slabBytes } from './slab.ts';

export const FRAME_HEADER_BYTES = 8;
/** Once this much of a frame has arrived, memory for all of it is allocated. A header alone reserves nothing. */
const LONG_FRAME_BYTES = size('long-frame-bytes', 128 * 1024, 32);
const REMEMBERED_BYTES_MIN = size('frame-part-crc-bytes', 64 * 1024, 48);

export class FrameError extends EnvelopeError {
  constructor(message: string) {
    super('FRAME', message);
  }
}

export function writeFrame(body: Uint8Array): Uint8Array {
  const frame = slabBytes(FRAME_HEADER_BYTES + body.length);
  writeUint32(frame, 0, body.length);
  writeUint32(frame, 4, crc32(body));
  frame.set(body, FRAME_HEADER_BYTES);
  return frame;
}

/** Makes a frame of a body that has room for the header before it. */
export function writeFrameInPlace(frame: Uint8Array): Uint8Array {
  writeUint32(frame, 0, frame.length - FRAME_HEADER_BYTES);
  writeUint32(frame, 4, crc32(frame.subarray(FRAME_HEADER_BYTES)));
  return frame;
}

/** Frames a body that is given in parts, without copying them. They must never change. */
export function writeFrameInParts(parts: readonly Uint8Array[]): Uint8Array[] {
  const header = slabBytes(FRAME_HEADER_BYTES);
  writeUint32(
    header,
    0,
    parts.reduce((length, part) => length + part.length, 0),
  );
  writeUint32(header, 4, parts.reduce(extendCrc, 0));
  return [header, ...parts];
}

/** A leader frames the same entries for each follower, so the checksums of long parts are remembered. */
const partCrcs = new WeakMap<Uint8Array, number>();

function extendCrc(seed: number, part: Uint8Array): number {
  if (part.length < REMEMBERED_BYTES_MIN.value) return crc32(part, seed);
  const crc = partCrcs.get(part) ?? crc32(part);
  partCrcs.set(part, crc);
  return crc32Combine(seed, crc, part.length);
}

/** A long frame. It is copied and checksummed as it arrives, to keep each event-loop turn short. */
interface LongFrame {
  readonly body: Uint8Array;
  readonly expected: number;
  filled: number;
  /** The checksum of the bytes received so far. */
  crc: number;
}

/** Cuts a byte stream back into frame bodies. Holds at most one unfinished frame of `bodyBytesMax`. */
export class FrameReader {
  readonly #bodyBytesMax: number;
  /** Unconsumed chunks. The first `#offset` bytes of the first chunk are already consumed. */
  #chunks: Uint8Array[] = [];
  #offset = 0;
  #bytes = 0;
  #long: LongFrame | null = null;

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax;
  }

  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#chunks.push(bytes);
    this.#bytes += bytes.length;
  }

  /**
   * The next body, or null if more bytes are needed. The caller may keep it. It is a view of a pushed chunk, or a copy if
   * the frame spanned several.
   * @throws FrameError when the stream is corrupt; the reader must not be used further.
   */
  next(): Uint8Array | null {
    if (this.#long !== null) return this.#fill(this.#long);
    if (this.#bytes < FRAME_HEADER_BYTES) return null;
    this.#gather(FRAME_HEADER_BYTES);
    const length = readUint32(this.#chunks[0], this.#offset);
    if (length > this.#bodyBytesMax) {
      throw new FrameError(`a frame of ${length} bytes was announced, the limit is ${this.#bodyBytesMax}`);
    }
    const total = FRAME_HEADER_BYTES + length;
    if (this.#bytes < total) {
      if (this.#bytes < LONG_FRAME_BYTES.value) return null;
      const expected = readUint32(this.#chunks[0], this.#offset + 4);
      this.#consume(FRAME_HEADER_BYTES);
      this.#long = { body: new Uint8Array(length), expected, filled: 0, crc: 0 };
      return this.#fill(this.#long);
    }
    this.#gather(total);
    const chunk = this.#chunks[0];
    const start = this.#offset;
    const expected = readUint32(chunk, start + 4);
    const body = chunk.subarray(start + FRAME_HEADER_BYTES, start + total);
    this.#consume(total);
    checkCrc(crc32(body), expected);
    return body;
  }

  /** Moves the received bytes into the frame. Returns its body once that is complete. */
  #fill(frame: LongFrame): Uint8Array | null {
    const { body } = frame;
    while (frame.filled < body.length) {
      if (this.#bytes === 0) return null;
      const piece = this.#chunks[0].subarray(this.#offset, this.#offset + body.length - frame.filled);
      body.set(piece, frame.filled);
      frame.filled += piece.length;
      frame.crc = crc32(piece, frame.crc);
      this.#consume(piece.length);
    }
    this.#long = null;
    checkCrc(frame.crc, frame.expected);
    return body;
  }

  /** Makes the first chunk hold `length` unconsumed bytes. Only called when that many have arrived. */
  #gather(length: number): void {
    if (this.#chunks[0].length - this.#offset >= length) return;
    // Join all chunks at once, so that a fragmented frame is copied only once.
    const first = this.#chunks[0].subarray(this.#offset);
    this.#chunks = [concatBytes([first, ...this.#chunks.slice(1)])];
    this.#offset = 0;
  }

  #consume(length: number): void {
    this.#offset += length;
    this.#bytes -= length;
    if (this.#offset === this.#chunks[0].length) {
      this.#chunks.shift();
      this.#offset = 0;
    }
  }
}

function checkCrc(found: number, expected: number): void {
  if (found !== expected) throw new FrameError(`a frame's checksum is ${found}, expected ${expected}`);
}

function writeUint32(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value;
  target[offset + 1] = value >>> 8;
  target[offset + 2] = value >>> 16;
  target[offset + 3] = value >>> 24;
}

function readUint32(source: Uint8Array, offset: number): number {
  return (
    (source[offset] | (source[offset + 1] << 8) | (source[offset + 2] << 16) | (source[offset + 3] << 24)) >>>
    0
  );
}
