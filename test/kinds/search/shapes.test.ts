/** GEOSHAPE fields. */
import { expect, it } from 'vitest';
import { Plane, type Shape } from '../../../src/kinds/search/define/plane.ts';
import { finish } from '../../../src/kv/work.ts';
import { searcher } from './searcher.ts';

const { client, info } = searcher();
const box = (left: number, bottom: number, right: number, top: number) =>
  `(${left} ${bottom}, ${right} ${bottom}, ${right} ${top}, ${left} ${top}, ${left} ${bottom})`;
const fill = (system: string, shapes: Record<string, string>) =>
  client.pipeline(
    'FLUSHALL',
    `FT.CREATE i SCHEMA s GEOSHAPE ${system}`,
    ...Object.entries(shapes).map(([key, text]) => ['HSET', key, 's', text]),
  );
const related = (shape: string) =>
  ['WITHIN', 'CONTAINS', 'INTERSECTS', 'DISJOINT'].map((relation) =>
    client
      .ask(['FT.SEARCH', 'i', `@s:[${relation} $s]`, 'NOCONTENT', 'DIALECT', '2', 'PARAMS', '2', 's', shape])
      .slice(1)
      .join(' '),
  );

it('polygons of grid cells relate as their sets of cells do', () => {
  // Each is a row of three columns with a bottom and a top, so many have edges and corners in common.
  const spans = [
    [0, 2],
    [0, 3],
    [1, 2],
    [1, 3],
  ];
  const all = spans.flatMap((a) => spans.flatMap((b) => [[a, b], ...spans.map((c) => [a, b, c])]));
  const shapeOf = (columns: number[][], shift: number): Shape => {
    const side = (end: number) =>
      columns.flatMap((span, x) => [
        [x, span[end]],
        [x + 1, span[end]],
      ]);
    const points = [...side(0), ...side(1).reverse()].map(
      ([x, y]) => [(x + shift) / 10 + y / 7, y / 3] as const,
    );
    return [points.filter((point, at) => `${point}` !== `${points[at + 1]}`)];
  };
  const plane = new Plane([[[1, 1]]]);
  for (const [at, one] of all.entries())
    for (const other of all) {
      const shift = at % 5;
      const isWithin = one.every(
        ([bottom, top], x) => other[x + shift]?.[0] <= bottom && other[x + shift][1] >= top,
      );
      const [inner, outer] = [shapeOf(one, shift), shapeOf(other, 0)];
      const found = [finish(plane.isWithin(inner, outer)), finish(plane.intersects(inner, outer))];
      if (`${found}` !== `${[isWithin, shift <= other.length]}`)
        expect.fail(JSON.stringify({ one, other, shift }));
    }
});

it('a hole is outside its polygon, and a boundary is neither', () => {
  fill('FLAT', {
    ring: `POLYGON(${box(0, 0, 9, 9)}, ${box(3, 3, 6, 6)})`,
    middle: 'POINT(4 4)',
    edge: 'POINT(3 4)',
  });
  expect(related(`POLYGON(${box(3, 3, 6, 6)})`)).toEqual(['middle', '', 'ring middle edge', '']);
  expect(related('POINT(4 4)')).toEqual(['middle', 'middle', 'middle', 'ring edge']);
  client.pipeline('DEL middle', ['HSET', 'edge', 's', 'POINT(1 1)']);
  expect(related(`POLYGON(${box(1, 1, 5, 2)})`)).toEqual(['', 'ring', 'ring edge', '']);
});

it('edges on the sphere are arcs, also across the 180th meridian', () => {
  // Half way between its ends, an arc from 60° north to 60° north has reached 61.5°.
  fill('SPHERICAL', { above: 'POINT(180 61)', below: 'POINT(-179 51)', far: 'POINT(0 55)' });
  expect(related(`POLYGON(${box(160, 50, -160, 60)})`)).toEqual(['above', '', 'above', 'below far']);
});

it.each([
  ['LINESTRING(0 0, 1 1)', /Should start with/],
  ['POLYGON((0 0, 1, 1 1))', /Expected a number/],
  ['POLYGON((0 0, 1 1, 0 0))', /too few points/],
  ['POLYGON((0 0, 2 0, 1 0, 1 1))', /spikes/],
  ['POLYGON((0 0, 1 1, 1 0, 0 1))', /self-intersections/],
  [`POLYGON(${box(0, 0, 1, 1)}, ${box(2, 2, 3, 3)})`, /outside the outer/],
  [`POLYGON(${box(0, 0, 9, 9)}, ${box(1, 1, 8, 8)}, ${box(2, 2, 3, 3)})`, /nested/],
  [`POLYGON(${box(0, 0, 70, 1)})`, /at most 60 degrees/],
  [`POLYGON((${'1 1,'.repeat(5000)}2 2))`, /at most 4096 points/],
])('the invalid shape %# skips its document', (text, message) => {
  fill('SPHERICAL', { k: text });
  expect(info().skipped_keys).toEqual([['k', expect.stringMatching(message)]]);
});
