import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { runs } from '../long.ts';

describe('simulated randomness', () => {
  it('draws the same from the same seed on every platform', () => {
    const random = new SimRandom('envelope');
    // Fixed values: a change of the generator would make every recorded seed mean another run.
    expect(Array.from({ length: 8 }, () => random.below(1000))).toEqual(KNOWN_DRAWS);
  });

  it('gives a fork its own stream, whatever has been drawn before', () => {
    const fresh = new SimRandom('seed').fork('disk');
    const used = new SimRandom('seed');
    for (let i = 0; i < 100; i++) used.below(7);
    const late = used.fork('disk');
    const other = new SimRandom('seed').fork('network');
    const draws = [fresh, late, other].map((random) =>
      Array.from({ length: 20 }, () => random.below(1_000_000)),
    );
    expect(draws[1]).toEqual(draws[0]);
    expect(draws[2]).not.toEqual(draws[0]);
  });

  it('stays within its bounds, both ends of a range included', async () => {
    await fc.assert(
      fc.property(
        fc.string(),
        fc.integer({ min: 1, max: 0x1_0000_0000 }),
        fc.nat(50),
        (seed, bound, span) => {
          const random = new SimRandom(seed);
          for (let i = 0; i < 20; i++) {
            const draw = random.below(bound);
            expect(Number.isInteger(draw) && draw >= 0 && draw < bound).toBe(true);
            const within = random.between(-5, -5 + span);
            expect(within >= -5 && within <= -5 + span).toBe(true);
          }
        },
      ),
      { numRuns: runs(100) },
    );
    const random = new SimRandom('ends');
    const seen = new Set(Array.from({ length: 200 }, () => random.between(3, 6)));
    expect([...seen].sort()).toEqual([3, 4, 5, 6]);
  });

  it('is uniform', () => {
    const random = new SimRandom('even');
    const counts = new Array<number>(10).fill(0);
    for (let i = 0; i < 100_000; i++) counts[random.below(10)]++;
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(500);
    let hits = 0;
    for (let i = 0; i < 100_000; i++) if (random.chance(250)) hits++;
    expect(Math.abs(hits - 25_000)).toBeLessThan(700);
  });

  it('refuses an empty range', () => {
    const random = new SimRandom('empty');
    expect(() => random.below(0)).toThrow(/bound/);
    expect(() => random.between(5, 4)).toThrow(/bound/);
    expect(() => random.pick([])).toThrow(/bound/);
  });
});

const KNOWN_DRAWS = [667, 779, 243, 191, 146, 421, 663, 792];
