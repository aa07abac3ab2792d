import { expect, it } from 'vitest';
import { slabBytes } from '../../src/codec/slab.ts';

it('hands out zeros of any length, and no byte twice', () => {
  const pieces = Array.from({ length: 250 }, (_none, n) => {
    const piece = slabBytes(n * n);
    expect([piece.length, piece.some((byte) => byte !== 0)]).toEqual([n * n, false]);
    return piece.fill(n);
  });
  expect(pieces.every((piece, n) => piece.every((byte) => byte === n))).toBe(true);
});

it('lets short pieces share their memory', () => {
  expect(new Set(Array.from({ length: 300 }, () => slabBytes(100).buffer)).size).toBeLessThanOrEqual(2);
});
