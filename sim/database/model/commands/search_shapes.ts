/**
 * Points and polygons, as sets of sample points. Corners lie on a small grid, and edges run along its lines or diagonals. So the
 * points of a grid four times as fine meet every face, edge and corner that two shapes make together.
 */
import type { SimRandom } from '../../../env/random.ts';
import { UNDECIDED } from './search_values.ts';

type Point = readonly number[];
/** For each sample point. */
export type Shape = readonly ('outside' | 'boundary' | 'inside')[];

const SIDE = 5;
const SAMPLES: readonly Point[] = Array.from({ length: (4 * SIDE + 1) ** 2 }, (_none, at) => [
  (at % (4 * SIDE + 1)) / 4,
  Math.floor(at / (4 * SIDE + 1)) / 4,
]);
/** Edges that cross, a hole outside its polygon, no area, and no shape at all. */
export const MALFORMED = [
  'POLYGON((0 0, 2 2, 2 0, 0 2, 0 0))',
  'POLYGON((0 0, 1 0, 1 1, 0 0), (3 3, 4 3, 4 4, 3 3))',
  'POLYGON((0 0, 2 0, 1 0, 0 0))',
  'POINT(1)',
];
const shapes = new Map<string, Shape>();

export function drawShape(random: SimRandom): string {
  const [x, y] = [random.below(SIDE - 1), random.below(SIDE - 1)];
  const size = random.between(1, SIDE - Math.max(x, y));
  const [right, top] = [x + size, y + size];
  const square = (by: number) => [
    [x + by, y + by],
    [right - by, y + by],
    [right - by, top - by],
    [x + by, top - by],
  ];
  const rings = random.pick([
    [],
    [square(0)],
    [square(0).toSpliced(random.below(4), 1)],
    size < 2 ? [] : [square(0).toSpliced(2, 1, [right, y + 1], [x + 1, y + 1], [x + 1, top])],
    size < 3 ? [square(0).reverse()] : [square(0), square(1)],
  ]);
  const textOf = (ring: Point[]): string =>
    `(${[...ring, ring[0]].map((point) => point.join(' ')).join(', ')})`;
  return rings.length === 0 ? `POINT(${right} ${y})` : `POLYGON(${rings.map(textOf).join(', ')})`;
}

/** Null if it is malformed. */
export function shapeOf(text: string): Shape | null {
  if (MALFORMED.includes(text) || !/^(POINT|POLYGON)\(.*\)$/.test(text)) return null;
  return shapes.getOrInsertComputed(text, () => {
    const rings = [...text.matchAll(/\(([^()]+)\)/g)].map(([, ring]) =>
      ring.split(', ').map((point) => point.split(' ').map(Number)),
    );
    return SAMPLES.map((sample) => placeOf(sample, rings));
  });
}

function placeOf([x, y]: Point, rings: readonly (readonly Point[])[]): Shape[number] {
  if (rings[0].length === 1) return rings[0][0][0] === x && rings[0][0][1] === y ? 'inside' : 'outside';
  let isInside = false;
  for (const ring of rings)
    for (let at = 1; at < ring.length; at++) {
      const [[x1, y1], [x2, y2]] = [ring[at - 1], ring[at]];
      const side = (x2 - x1) * (y - y1) - (y2 - y1) * (x - x1);
      if (side === 0 && (x - x1) * (x - x2) <= 0 && (y - y1) * (y - y2) <= 0) return 'boundary';
      if (y1 > y !== y2 > y && side > 0 === y2 > y1) isInside = !isInside;
    }
  return isInside ? 'inside' : 'outside';
}

/** As in OGC's Simple Features. On the sphere edges bend a little, so shapes that just touch are undecided. */
export function areRelated(own: Shape, relation: string, asked: Shape, system: 'flat' | 'sphere'): boolean {
  if (relation === 'CONTAINS') return areRelated(asked, 'WITHIN', own, system);
  if (relation === 'DISJOINT') return !areRelated(own, 'INTERSECTS', asked, system);
  const met = asked.filter((_place, at) => own[at] !== 'outside');
  const overlap = own.some((place, at) => place === 'inside' && asked[at] === 'inside');
  const isDecided = relation === 'WITHIN' ? met.includes('outside') : overlap;
  const touches =
    met.includes('boundary') || own.some((place, at) => place === 'boundary' && asked[at] === 'inside');
  if (system === 'sphere' && !isDecided && touches) throw UNDECIDED;
  return relation === 'WITHIN'
    ? overlap && !met.includes('outside')
    : met.some((place) => place !== 'outside');
}
