/** A circle or a box around a position, and the ranges of scores that cover it. */

import {
  BITS,
  cellOf,
  distanceOf,
  EARTH_RADIUS_METERS,
  interleave,
  LATITUDE_MAX,
  LONGITUDE_MAX,
  type Position,
  RADIANS,
} from './geohash.ts';
import { arcSine, cosine, sine } from './trigonometry.ts';

/** In meters. */
export type Shape =
  | { readonly type: 'circle'; readonly radius: number }
  | { readonly type: 'box'; readonly width: number; readonly height: number };

/** Half the equator. */
const MAP_METERS = 20037726.37;
/** Covers the rounding of the bounds. */
const SLACK_DEGREES = 1e-9;
/** Columns and rows from the middle cell. Redis visits them in this order, which unsorted answers show. */
const NEIGHBOURS = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

/** The distance from the middle, or null if the position lies outside. */
export function distanceWithin(shape: Shape, middle: Position, position: Position): number | null {
  if (shape.type === 'box') {
    const corner = { longitude: middle.longitude, latitude: position.latitude };
    if (distanceOf(middle, corner) > shape.height / 2 || distanceOf(position, corner) > shape.width / 2)
      return null;
  }
  const distance = distanceOf(middle, position);
  return shape.type === 'circle' && distance > shape.radius ? null : distance;
}

/** Up to nine ranges `[from, to)`, which do not overlap. */
export function coveringRanges(
  shape: Shape,
  { longitude, latitude }: Position,
): (readonly [number, number])[] {
  const [across, along] =
    shape.type === 'box' ? [shape.width / 2, shape.height / 2] : [shape.radius, shape.radius];
  const latitudes = along / EARTH_RADIUS_METERS / RADIANS + SLACK_DEGREES;
  const narrowest = cosine(Math.min(LATITUDE_MAX, Math.abs(latitude) + latitudes) * RADIANS);
  const chord = sine(Math.min(across / EARTH_RADIUS_METERS, Math.PI) / 2) / narrowest;
  const longitudes = (2 * arcSine(Math.min(1, chord))) / RADIANS + SLACK_DEGREES;
  for (
    let bits = bitsFor(shape.type === 'box' ? Math.sqrt(across * across + along * along) : along, latitude);
    ;
    bits--
  ) {
    const columns = cellsAround(longitude, longitudes, LONGITUDE_MAX, bits);
    const rows = cellsAround(latitude, latitudes, LATITUDE_MAX, bits);
    if (bits > 1 && Math.max(columns.before, columns.after, rows.before, rows.after) > 1) continue;
    const [count, scores] = [1 << bits, (1 << (BITS - bits)) * (1 << (BITS - bits))];
    const cells = NEIGHBOURS.filter(
      ([x, y]) => -x <= columns.before && x <= columns.after && -y <= rows.before && y <= rows.after,
    ).map(([x, y]) => interleave((columns.own + x) & (count - 1), (rows.own + y) & (count - 1)));
    return [...new Set(cells)].map((cell) => [cell * scores, (cell + 1) * scores]);
  }
}

/** A first guess at the cells that are about as large as the area. They get narrower towards the poles. */
function bitsFor(radius: number, latitude: number): number {
  let bits = -1 - Number(Math.abs(latitude) > 66) - Number(Math.abs(latitude) > 80);
  for (let meters = radius; meters < MAP_METERS && bits < BITS; meters *= 2) bits++;
  return Math.max(1, bits);
}

/** The coordinate's cell, and how many on each side of it the reach touches. */
function cellsAround(
  coordinate: number,
  reach: number,
  max: number,
  bits: number,
): Record<'own' | 'before' | 'after', number> {
  const own = cellOf(coordinate, max, bits);
  const cellAt = (degrees: number): number => Math.floor(((degrees + max) / (2 * max)) * (1 << bits));
  return { own, before: own - cellAt(coordinate - reach), after: cellAt(coordinate + reach) - own };
}
