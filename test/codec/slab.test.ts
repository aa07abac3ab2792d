import { expect, it } from 'vitest';
import { slabBytes } from '../../src/codec/slab.ts';

it('allocates zeroed, non-overlapping arrays of any length', () => {
  const pieces = Array.from({ length: 250 }, (_none, n) => {
    const piece = slabBytes(n * n);
    expect([piece.length, piece.some((byte) => byte !== 0)]).toEqual([n * n, false]);
    return piece.fill(n);
  });
  expect(pieces.every((piece, n) => piece.every((byte) => byte === n))).toBe(true);
});

it('allocates short arrays from a few shared buffers', () => {
  expect(new Set(Array.from({ length: 300 }, () => slabBytes(100).buffer)).size).toBeLessThanOrEqual(2);
});
