import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { concatBytes } from '../../src/codec/bytes.ts';
import {
  FRAME_HEADER_BYTES,
  FrameError,
  FrameReader,
  writeFrame,
  writeFrameInParts,
} from '../../src/codec/frame.ts';

const LIMIT = 1000;

function readAll(chunks: readonly Uint8Array[]): Uint8Array[] {
  const reader = new FrameReader(LIMIT);
  const bodies: Uint8Array[] = [];
  for (const chunk of chunks) {
    reader.push(chunk);
    for (let body = reader.next(); body !== null; body = reader.next()) bodies.push(body.slice());
  }
  return bodies;
}

function cut(bytes: Uint8Array, sizes: readonly number[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let at = 0;
  for (let i = 0; at < bytes.length; i++) {
    const size = sizes.length === 0 ? bytes.length : (sizes[i % sizes.length] ?? 1);
    chunks.push(bytes.subarray(at, at + size));
    at += size;
  }
  return chunks;
}

describe('frames', () => {
  it('round-trip however the stream is split', async () => {
    const bodies = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 8 });
    const sizes = fc.array(fc.integer({ min: 1, max: 400 }), { maxLength: 8 });
    await fc.assert(
      fc.property(bodies, sizes, (written, cuts) => {
        const stream = concatBytes(written.map((body) => writeFrame(body)));
        expect(readAll(cut(stream, cuts))).toEqual(written.map((body) => new Uint8Array(body)));
      }),
    );
  });

  it('are refused when any bit of them is flipped', () => {
    const frame = writeFrame(new Uint8Array([1, 2, 3, 4, 5]));
    for (let bit = 0; bit < frame.length * 8; bit++) {
      const bad = frame.slice();
      const at = bit >> 3;
      bad[at] = (bad[at] ?? 0) ^ (1 << (bit & 7));
      const reader = new FrameReader(LIMIT);
      reader.push(bad);
      let body: Uint8Array | null = null;
      let refused = false;
      try {
        body = reader.next();
      } catch (error) {
        refused = error instanceof FrameError;
      }
      // A larger length makes the reader wait for more bytes, so it returns nothing.
      expect(body).toBeNull();
      expect(refused || at < 4).toBe(true);
    }
  });

  it('are rejected by their length field before anything is buffered', () => {
    const reader = new FrameReader(LIMIT);
    reader.push(writeFrame(new Uint8Array(LIMIT + 1)).subarray(0, FRAME_HEADER_BYTES));
    expect(() => reader.next()).toThrow(FrameError);
  });
});

describe('a long frame', () => {
  const body = Uint8Array.from({ length: 300_000 }, (_none, at) => at % 251);
  const frame = concatBytes(writeFrameInParts([body.subarray(0, 5), body.subarray(5)]));

  function readInPieces(stream: Uint8Array, pieceBytes: number): Buffer[] {
    const reader = new FrameReader(body.length);
    const bodies: Buffer[] = [];
    for (let at = 0; at < stream.length; at += pieceBytes) {
      reader.push(stream.subarray(at, at + pieceBytes));
      for (let next = reader.next(); next !== null; next = reader.next()) bodies.push(Buffer.from(next));
    }
    return bodies;
  }

  it.each([101, 65_536, 200_000, frame.length, frame.length + 3])(
    'is read from pieces of %i bytes',
    (bytes) => {
      const bodies = readInPieces(concatBytes([frame, writeFrame(Uint8Array.of(1)), frame]), bytes);
      expect(bodies.map((found) => found.equals(body) || [...found])).toEqual([true, [1], true]);
    },
  );

  it.each([10, frame.length - 1])('is refused when byte %i is damaged', (at) => {
    expect(() => readInPieces(frame.with(at, frame[at] ^ 1), 65_536)).toThrow('checksum');
  });
});
