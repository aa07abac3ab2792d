import { expect, it } from 'vitest';
import { scaleOf } from '../../web/value_scale.ts';

it.each([
  [[0, 1500], [0, 1500], '1,500'],
  [[-1.5e308, 1.5e308], [-1.5, 1.5], '1.5e308'],
  [[0, 5e-324], [0, 5], '5e-324'],
  [[1e15, 1e15 + 3], [0, 3], '+3'],
  [[-1e15 - 3, -1e15], [0, 3], '+3'],
  [[2e20, 2e20], [2, 2], '2e20'],
])('draws %j at %j, and labels the last %s', (values, places, label) => {
  const scale = scaleOf(values);
  expect([values.map(scale.place), scale.label(places[1])]).toEqual([places, label]);
});
