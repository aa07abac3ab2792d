/** The ranges that a search reads, where the comparison with Redis does not go: at the poles, and for any size. */
import { expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { coveringRanges, distanceWithin, type Shape } from '../../../src/kinds/geo/area.ts';
import { LATITUDE_MAX, LONGITUDE_MAX, positionOf, scoreOf } from '../../../src/kinds/geo/geohash.ts';

it('each place in an area lies in exactly one of its ranges', () => {
  const random = new SimRandom('areas');
  const fraction = () => random.between(-1e6, 1e6) / 1e6;
  const nearEdges = (max: number) =>
    random.pick([max, -max]) * (1 - Math.abs(fraction()) * random.pick([0, 1e-6, 1e-3, 0.05, 1]));
  const position = () => ({ longitude: nearEdges(LONGITUDE_MAX), latitude: nearEdges(LATITUDE_MAX) });
  const meters = () =>
    random.chance(50)
      ? random.pick([0, 1e308, Number.POSITIVE_INFINITY])
      : 10 ** (7.7 * Math.abs(fraction()));
  const places = Array.from({ length: 300 }, () => scoreOf(position())).map(
    (score) => [score, positionOf(score)] as const,
  );
  const missed: unknown[] = [];
  let inside = 0;
  for (let left = 1000; left > 0; left--) {
    const shape: Shape = random.chance(500)
      ? { type: 'circle', radius: meters() }
      : { type: 'box', width: meters(), height: meters() };
    const middle = position();
    const ranges = coveringRanges(shape, middle);
    for (const [score, place] of places) {
      if (distanceWithin(shape, middle, place) === null) continue;
      inside++;
      if (ranges.filter(([from, to]) => score >= from && score < to).length !== 1)
        missed.push({ shape, middle, place });
    }
  }
  expect(missed.slice(0, 3)).toEqual([]);
  expect(inside).toBeGreaterThan(10_000);
});
