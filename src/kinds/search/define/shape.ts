/**
 * The value of a GEOSHAPE field: a point or a polygon, written as well-known text, such as `POLYGON((0 0, 0 1, 1 1, 0 0))`. These rules
 * decide which documents an index has, so they use exact operations only, and must never change.
 *
 *     stored: the box's four sides | for each ring, the number of its points and their coordinates     (all doubles, little-endian)
 */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Work } from '../../../kv/work.ts';
import { parseNumber } from '../values.ts';
import { refuse } from '../words.ts';
import type { CoordinateSystem } from './definition.ts';
import { Plane, type Point, type Ring, type Shape } from './plane.ts';

export type Box = readonly [left: number, bottom: number, right: number, top: number];

/** The check of a polygon compares each edge with all others. */
const POINTS_MAX = 4096;
const RINGS_MAX = 128;
/** Of all shapes of a document together. */
export const SHAPE_BYTES_MAX = 64 * POINTS_MAX;
const COORDINATE_MAX = 1e100;
/** In degrees. So any two shapes that touch lie in one hemisphere. */
const SPAN_MAX = 60;

/** A ring need not repeat its first point. @throws Refused */
export function* parseShape(text: ByteText, system: CoordinateSystem): Work<Shape> {
  const rings = ringsIn(text);
  const shape = system === 'FLAT' ? rings : onSphere(rings);
  const problem = /^\s*point/i.test(text) ? null : yield* new Plane(shape).problemOf(shape);
  return problem === null ? shape : refuse(`invalid geometry: ${problem}`);
}

function ringsIn(text: ByteText): Ring[] {
  if (text.length > SHAPE_BYTES_MAX) refuse(`a shape has at most ${SHAPE_BYTES_MAX} bytes`);
  const tokens = text.match(/[(),]|[^\t-\r (),]+/g) ?? [];
  let [at, count] = [1, 0];
  const take = (sign: string): boolean => tokens[at] === sign && ++at > 0;
  const expected = (what: string): never =>
    refuse(`Expected ${what} at '${tokens.at(at)?.slice(0, 64) ?? ''}'`);
  const expect = (sign: string): boolean => take(sign) || expected(`'${sign}'`);
  const coordinate = (): number => {
    const value = parseNumber(tokens.at(at) ?? '');
    if (!(Math.abs(value) <= COORDINATE_MAX)) expected('a number');
    at++;
    return value;
  };
  const point = (): Point => {
    if (++count > POINTS_MAX) refuse(`a shape has at most ${POINTS_MAX} points`);
    return [coordinate(), coordinate()];
  };
  const ring = (): Ring => {
    expect('(');
    const points = [point()];
    while (take(',')) points.push(point());
    expect(')');
    return points.filter((one, index) => !isSame(one, points[(index + 1) % points.length]));
  };
  if (!/^(point|polygon)$/i.test(tokens.at(0) ?? '')) refuse("Should start with 'POLYGON' or 'POINT'");
  const isPoint = tokens[0]?.toLowerCase() === 'point';
  expect('(');
  const rings = [isPoint ? [point()] : ring()];
  while (!isPoint && (take(',') || tokens[at] === '(')) rings.push(ring());
  expect(')');
  if (rings.length > RINGS_MAX) refuse(`a polygon has at most ${RINGS_MAX} rings`);
  return at < tokens.length ? expected('the end') : rings;
}

function isSame(one: Point, other: Point): boolean {
  return one[0] === other[0] && one[1] === other[1];
}

/** Longitudes run on across the 180th meridian. */
function onSphere(shape: Shape): Shape {
  const [first] = shape[0].at(0) ?? [0];
  const moved = shape.map((ring) =>
    ring.map(([longitude, latitude]): Point => {
      if (Math.abs(longitude) > 360 || Math.abs(latitude) > 90)
        refuse(`invalid geometry: ${longitude} ${latitude} is no longitude and latitude`);
      return [longitude - 360 * Math.round((longitude - first) / 360), latitude];
    }),
  );
  const [left, bottom, right, top] = boxOf(moved);
  if (Math.max(right - left, top - bottom) > SPAN_MAX)
    refuse(`a SPHERICAL shape spans at most ${SPAN_MAX} degrees of longitude and of latitude`);
  return moved;
}

export function boxOf(shape: Shape): Box {
  const [xs, ys] = [0, 1].map((axis) => shape.flat().map((point) => point[axis]));
  return [Math.min(...xs), Math.min(...ys), Math.max(...xs), Math.max(...ys)];
}

export function encodeShape(shape: Shape): ByteText {
  const numbers = [...boxOf(shape), ...shape.flatMap((ring) => [ring.length, ...ring.flat()])];
  const view = new DataView(new ArrayBuffer(8 * numbers.length));
  for (const [at, number] of numbers.entries()) view.setFloat64(8 * at, number, true);
  return byteTextOf(new Uint8Array(view.buffer));
}

export function decodeBox(bytes: Uint8Array): Box {
  const next = numbersIn(bytes, 0);
  return [next(), next(), next(), next()];
}

export function decodeShape(bytes: Uint8Array): Shape {
  const next = numbersIn(bytes, 4);
  const rings: Ring[] = [];
  for (let left = bytes.length / 8 - 4; left > 0; left -= 1 + 2 * rings[rings.length - 1].length)
    rings.push(Array.from({ length: next() }, () => [next(), next()]));
  return rings;
}

function numbersIn(bytes: Uint8Array, first: number): () => number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = first;
  return () => view.getFloat64(8 * at++, true);
}
