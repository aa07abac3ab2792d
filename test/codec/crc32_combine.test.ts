import fc from 'fast-check';
import { expect, it } from 'vitest';
import { crc32 } from '../../src/codec/crc32.ts';
import { crc32Combine } from '../../src/codec/crc32_combine.ts';

it('continues a checksum over bytes from their own checksum and length', () => {
  const lengths = fc.oneof(fc.nat(300), fc.nat(3_000_000));
  fc.assert(
    fc.property(fc.nat(0xffff_ffff), lengths, fc.nat(255), (seed, length, byte) => {
      const bytes = new Uint8Array(length).fill(byte);
      expect(crc32Combine(seed, crc32(bytes), length)).toBe(crc32(bytes, seed));
    }),
    { seed: 33, numRuns: 100 },
  );
});
