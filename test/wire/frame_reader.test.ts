import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { concatBytes } from '../../src/codec/bytes.ts';
import { FrameReader, PREAMBLE } from '../../src/wire/frame_reader.ts';
import { runs } from '../long.ts';

const BYTES_MAX = 300;
const SETTINGS = { seed: 35, numRuns: runs(150) };
const messages = fc.array(fc.uint8Array({ maxLength: BYTES_MAX, size: 'max' }), { maxLength: 6 });
const chunkLengths = fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1 });

function streamOf(all: readonly Uint8Array[]): Uint8Array {
  return concatBytes([
    PREAMBLE,
    ...all.flatMap((one) => [Uint8Array.of(0, 0, one.length >> 8, one.length), one]),
  ]);
}

/** What the reader returns for the stream in chunks of these lengths, up to its first problem. */
function read(stream: Uint8Array, lengths: readonly number[]): (Uint8Array | string)[] {
  const reader = new FrameReader();
  const found: (Uint8Array | string)[] = [];
  for (let [at, turn] = [0, 0]; at < stream.length; at += lengths[turn++ % lengths.length]) {
    reader.push(stream.subarray(at, at + lengths[turn % lengths.length]));
    for (let next = reader.next(BYTES_MAX); next !== null; next = reader.next(BYTES_MAX)) {
      found.push(next);
      if (typeof next === 'string') return found;
    }
  }
  return found;
}

it('returns the same frames for any split of the bytes', async () => {
  await fc.assert(
    fc.property(messages, chunkLengths, (all, lengths) => {
      expect(read(streamOf(all), lengths)).toEqual(all);
      expect(read(streamOf(all), [1])).toEqual(all);
    }),
    SETTINGS,
  );
});

it('returns exactly the whole frames of a truncated stream', async () => {
  await fc.assert(
    fc.property(messages, chunkLengths, fc.nat(), (all, lengths, cut) => {
      const end = cut % streamOf(all).length;
      const whole = all.filter((_one, at) => streamOf(all.slice(0, at + 1)).length <= end);
      expect(read(streamOf(all).subarray(0, end), lengths)).toEqual(whole);
    }),
    SETTINGS,
  );
});

it('reports a long frame from its length alone, and a wrong preamble from its first wrong byte', () => {
  const one = Uint8Array.of(1);
  expect(read(concatBytes([streamOf([one]), Uint8Array.of(0x80, 0, 0, 0)]), [3])).toEqual([one, 'too-long']);
  expect(read(Uint8Array.of(0x2d), [1])).toEqual(['bad-preamble']);
});
