import { describe, expect, it } from 'vitest';
import { EFFORT_MAX, lowestEffort } from '../../bench/vectors/contestant.ts';
import { mixture } from '../../bench/vectors/mixture.ts';
import { exactSearch, recallOf } from '../../bench/vectors/truth.ts';

describe('the vector bench', () => {
  const shape = { size: 900, dimensions: 7 };
  const base = [...mixture(shape, 'base')];
  const [query] = mixture(shape, 'queries', 1);

  it('generates the same unit vectors every time, and different ones as queries', () => {
    expect([...mixture(shape, 'base')]).toEqual(base);
    expect(base).not.toContainEqual(query);
    expect(Math.hypot(...query)).toBeCloseTo(1);
  });

  it('uses the ten nearest matching rows as the ground truth', () => {
    const distance = (row: number) => Math.hypot(...base[row].map((value, i) => value - query[i]));
    const sorted = [...base.keys()].sort((a, b) => distance(a) - distance(b));
    const isRare = (row: number) => row % 200 === 0;
    expect(exactSearch(base, [query])).toEqual([sorted.slice(0, 10)]);
    expect(exactSearch(base, [query], isRare)).toEqual([sorted.filter(isRare)]);
  });

  it('gives no recall credit for a duplicate result, or for results when no row matches', () => {
    expect(recallOf([[1, 1]], [[1, 2]])).toBe(0.5);
    expect(recallOf([[1]], [[]])).toBe(0);
    expect(recallOf([[]], [[]])).toBe(1);
  });

  it.each([10, 11, 37, 640, Infinity])(
    'finds the lowest search effort that reaches the target recall, when that effort is %d',
    async (needed) => {
      expect(await lowestEffort(async (effort) => (effort >= needed ? 0.95 : 0.949))).toBe(
        Math.min(needed, EFFORT_MAX),
      );
    },
  );
});
