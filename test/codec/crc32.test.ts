import { crc32 as zlibCrc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { crc32, crc32Combine, crc32Range } from '../../src/codec/crc32.ts';
import { runs } from '../long.ts';

describe('crc32Range', () => {
  it('matches zlib for any range and seed', async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 700, size: 'max' }),
        fc.nat(),
        fc.nat(),
        fc.nat(0xffffffff),
        (bytes, a, b, seed) => {
          const start = a % (bytes.length + 1);
          const end = start + (b % (bytes.length - start + 1));
          // zlib's result for empty input depends on its version.
          const expected = start === end ? seed : zlibCrc32(bytes.subarray(start, end), seed);
          expect(crc32Range(bytes, start, end, seed)).toBe(expected);
        },
      ),
      { numRuns: runs(500) },
    );
  });
});

it('continues a checksum over bytes from their own checksum and length', async () => {
  const lengths = fc.oneof(fc.nat(300), fc.nat(3_000_000));
  await fc.assert(
    fc.property(fc.nat(0xffff_ffff), lengths, fc.nat(255), (seed, length, byte) => {
      const bytes = new Uint8Array(length).fill(byte);
      expect(crc32Combine(seed, crc32(bytes), length)).toBe(crc32(bytes, seed));
    }),
    { seed: 33, numRuns: 100 },
  );
});
