/**
 * Finds the documents whose shapes have a relation to a query's. It reads all shapes of the field, and decides most by their boxes.
 *
 * On the sphere, edges are arcs of great circles. The gnomonic projection makes those straight, so two shapes that may touch are
 * projected around a point between them, and compared in that plane.
 */

import type { Steps } from '../../../kv/records/reading.ts';
import type { Work } from '../../../kv/work.ts';
import { arcSine, cosine, sine } from '../../geo/trigonometry.ts';
import { Plane, type Point, type Shape } from '../define/plane.ts';
import type { Field } from '../define/schema.ts';
import { type Box, boxOf, decodeBox, decodeShape, parseShape } from '../define/shape.ts';
import type { Clause, Relation } from '../parse/query.ts';
import { idText, lastIdIn, Part } from '../records.ts';
import { billShown } from './hidden.ts';
import type { IndexView } from './index_view.ts';

type Vector = readonly [number, number, number];

/** A part of the sphere's surface. Its radius is an angle. */
interface Cap {
  readonly middle: Vector;
  readonly radius: number;
}

const RADIANS = Math.PI / 180;
/** Far above any error of rounding. */
const MARGIN = 1e-9;
/** In nanoseconds. */
const BOX_WORK = { FLAT: 200, SPHERICAL: 1500 };
const POINT_WORK = 300;
const PAIR_WORK = 100;

/** @param visit Gets the ids in ascending order. @throws Refused */
export function* eachRelated(
  view: IndexView,
  { text: fieldText, coordinates = 'SPHERICAL' }: Field,
  { relation, text }: Extract<Clause, { is: 'shape' }>,
  visit: (id: number) => void,
): Steps<void> {
  const { reading, records } = view;
  const asked = yield* reading.run(parseShape(text, coordinates));
  const box = boxOf(asked);
  const cap = capOf(box);
  const askedPoints = asked.flat().length;
  const { lt, gte: first } = records.range(Part.Shape + fieldText);
  for (let gte: Uint8Array | null = first; gte !== null;) {
    const near: [id: number, own: Box, shape: Shape][] = [];
    yield* view.each({ gte, lt }, (at) => {
      const [id, own] = [lastIdIn(at.key()), decodeBox(at.value())];
      if (!view.shows(id)) return 'more';
      reading.spend(BOX_WORK[coordinates]);
      billShown(view, BOX_WORK[coordinates]);
      if (coordinates === 'FLAT' ? overlap(box, own) : touch(cap, capOf(own)))
        near.push([id, own, decodeShape(at.value())]);
      else if (relation === 'DISJOINT') visit(id);
      return near.length === 0 ? 'more' : 'end';
    });
    gte = null;
    for (const [id, own, shape] of near) {
      const points = shape.flat().length;
      billShown(view, PAIR_WORK * askedPoints * points);
      if (reading.spend(POINT_WORK * (askedPoints + points))) yield;
      const pair = coordinates === 'FLAT' ? [shape, asked] : [shape, asked].map(projection(cap, capOf(own)));
      const plane = new Plane(pair.flat(), coordinates === 'FLAT' ? 0 : 1);
      if (yield* reading.run(holds(plane, pair[0], relation, pair[1]))) visit(id);
      gte = records.key(Part.Shape + fieldText + idText(id + 1));
    }
  }
}

function* holds(plane: Plane, shape: Shape, relation: Relation, asked: Shape): Work<boolean> {
  if (relation === 'WITHIN') return yield* plane.isWithin(shape, asked);
  if (relation === 'CONTAINS') return yield* plane.isWithin(asked, shape);
  return (yield* plane.intersects(shape, asked)) === (relation === 'INTERSECTS');
}

function overlap(one: Box, other: Box): boolean {
  return one[0] <= other[2] && other[0] <= one[2] && one[1] <= other[3] && other[1] <= one[3];
}

function touch(one: Cap, other: Cap): boolean {
  return angleBetween(one.middle, other.middle) <= one.radius + other.radius + MARGIN;
}

/** It holds the box's corners, and so all arcs between points of the box. */
function capOf([left, bottom, right, top]: Box): Cap {
  const middle = vectorOf([(left + right) / 2, (bottom + top) / 2]);
  return { middle, radius: Math.max(...[bottom, top].map((y) => angleBetween(middle, vectorOf([left, y])))) };
}

function projection(one: Cap, other: Cap): (shape: Shape) => Shape {
  const middle = unit(sum(one.middle, other.middle, 1));
  const east = unit(cross(Math.abs(middle[2]) < 0.5 ? [0, 0, 1] : [1, 0, 0], middle));
  const north = cross(middle, east);
  const project = (vector: Vector): Point => [
    dot(vector, east) / dot(vector, middle),
    dot(vector, north) / dot(vector, middle),
  ];
  return (shape) => shape.map((ring) => ring.map((point) => project(vectorOf(point))));
}

function vectorOf([longitude, latitude]: Point): Vector {
  const width = cosine(latitude * RADIANS);
  return [width * cosine(longitude * RADIANS), width * sine(longitude * RADIANS), sine(latitude * RADIANS)];
}

function dot(one: Vector, other: Vector): number {
  return one[0] * other[0] + one[1] * other[1] + one[2] * other[2];
}

function cross([a, b, c]: Vector, [x, y, z]: Vector): Vector {
  return [b * z - c * y, c * x - a * z, a * y - b * x];
}

function sum(one: Vector, other: Vector, factor: number): Vector {
  return [one[0] + factor * other[0], one[1] + factor * other[1], one[2] + factor * other[2]];
}

function unit(vector: Vector): Vector {
  return sum([0, 0, 0], vector, 1 / Math.sqrt(dot(vector, vector)));
}

function angleBetween(one: Vector, other: Vector): number {
  const chord = sum(one, other, -1);
  return 2 * arcSine(Math.min(1, Math.sqrt(dot(chord, chord)) / 2));
}
