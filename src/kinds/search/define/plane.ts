/**
 * Points and polygons in a plane, with the relations of OGC's Simple Features. Geometry libraries cannot pause, and these loops do
 * after each edge.
 *
 * All rests on one step: an edge is cut wherever another boundary meets it. Each **piece** then lies wholly inside the other shape,
 * outside it, or on its boundary, and its middle tells which.
 */

import type { Work } from '../../../kv/work.ts';

export type Point = readonly [x: number, y: number];
/** Its last point is joined to its first. */
export type Ring = readonly Point[];
/** The outer ring and the holes. A point is one ring of one point. */
export type Shape = readonly Ring[];
type Place = 'inside' | 'boundary' | 'outside';

/** A point counts as on a line within this share of the largest coordinate, since a piece's middle is rounded. */
const TOLERANCE = 2 ** -44;
/** So many edges are looked at for one unit of work. */
const EDGES_PER_COST = 16;

export class Plane {
  readonly #tolerance: number;

  /** @param shape The coordinates to expect. @param scaleMin That of coordinates which were computed from larger ones. */
  constructor(shape: Shape, scaleMin = 0) {
    const scale = shape.flat().reduce((most, [x, y]) => Math.max(most, Math.abs(x), Math.abs(y)), scaleMin);
    this.#tolerance = TOLERANCE * scale;
  }

  *intersects(one: Shape, other: Shape): Work<boolean> {
    if (this.#placeOf(other[0][0], one) !== 'outside' || this.#placeOf(one[0][0], other) !== 'outside')
      return true;
    for (const [from, to] of edgesOf(one)) {
      if (this.#cutsOf(from, to, other).length > 0) return true;
      yield costOf(other);
    }
    return false;
  }

  /** A point on a polygon's boundary is not within it. */
  *isWithin(inner: Shape, outer: Shape): Work<boolean> {
    if (isPoint(outer)) return isPoint(inner) && this.#placeOf(inner[0][0], outer) !== 'outside';
    if (isPoint(inner)) return this.#placeOf(inner[0][0], outer) === 'inside';
    return (
      this.#placeOf(pointInside(inner), outer) === 'inside' &&
      !(yield* this.#hasPiece(inner, 'outside', outer)) &&
      !(yield* this.#hasPiece(outer, 'inside', inner))
    );
  }

  /** Null for a valid polygon. */
  *problemOf(shape: Shape): Work<string | null> {
    if (shape.some(({ length }) => length < 3)) return 'Geometry has too few points';
    for (const ring of shape) {
      for (const [at, [from, to]] of edgesOf([ring]).entries()) {
        const next = ring[(at + 2) % ring.length];
        if (this.#isOn(next, from, to) || this.#isOn(from, to, next)) return 'Geometry has spikes';
        // The neighbours meet an edge at its ends.
        for (let other = at + 2; other < ring.length - Number(at === 0); other++)
          if (this.#meets(from, to, ring[other], ring[(other + 1) % ring.length]))
            return 'Geometry has invalid self-intersections';
        yield costOf([ring]);
      }
    }
    const [outer, ...holes] = shape.map((ring) => [ring]);
    for (const hole of holes) {
      if (!(yield* this.isWithin(hole, outer)))
        return 'Geometry has interior rings defined outside the outer boundary';
      for (const other of holes)
        if (
          other !== hole &&
          ((yield* this.#hasPiece(hole, 'inside', other)) ||
            this.#placeOf(pointInside(hole), other) === 'inside')
        )
          return 'Geometry has nested interior rings';
    }
    return null;
  }

  /** Whether a piece of one shape's boundary has that place in the other. */
  *#hasPiece(shape: Shape, place: Place, other: Shape): Work<boolean> {
    for (const [from, to] of edgesOf(shape)) {
      const cuts = [...new Set([0, 1, ...this.#cutsOf(from, to, other)])].sort((a, b) => a - b);
      for (let at = 1; at < cuts.length; at++) {
        const share = (cuts[at - 1] + cuts[at]) / 2;
        const middle: Point = [from[0] + share * (to[0] - from[0]), from[1] + share * (to[1] - from[1])];
        if (this.#placeOf(middle, other) === place) return true;
        yield 2 * costOf(other);
      }
    }
    return false;
  }

  /** Where a shape's boundary meets an edge, from 0 at its start to 1 at its end. */
  #cutsOf(from: Point, to: Point, shape: Shape): number[] {
    const cuts: number[] = [];
    const axis = Number(Math.abs(to[1] - from[1]) > Math.abs(to[0] - from[0]));
    for (const ring of shape) {
      for (let at = 0, last = ring[ring.length - 1]; at < ring.length; last = ring[at++]) {
        const point = ring[at];
        if (!this.#meets(from, to, last, point)) continue;
        const [before, after] = [turnOf(last, point, from), turnOf(last, point, to)];
        const share = this.#isOn(point, from, to)
          ? (point[axis] - from[axis]) / (to[axis] - from[axis])
          : before / (before - after);
        cuts.push(Math.max(0, Math.min(1, share || 0)));
      }
    }
    return cuts;
  }

  #meets(from: Point, to: Point, start: Point, end: Point): boolean {
    if (this.#areApart(from, to, start, end)) return false;
    if (this.#isOn(start, from, to) || this.#isOn(end, from, to)) return true;
    if (this.#isOn(from, start, end) || this.#isOn(to, start, end)) return true;
    return (
      turnOf(from, to, start) > 0 !== turnOf(from, to, end) > 0 &&
      turnOf(start, end, from) > 0 !== turnOf(start, end, to) > 0
    );
  }

  /** Counts the edges that a ray to the right crosses. */
  #placeOf(point: Point, shape: Shape): Place {
    let isInside = false;
    for (const ring of shape) {
      for (let at = 0, from = ring[ring.length - 1]; at < ring.length; from = ring[at++]) {
        const to = ring[at];
        if (this.#isOn(point, from, to)) return 'boundary';
        if (from[1] > point[1] !== to[1] > point[1] && turnOf(from, to, point) > 0 === to[1] > from[1])
          isInside = !isInside;
      }
    }
    return isInside ? 'inside' : 'outside';
  }

  #isOn(point: Point, from: Point, to: Point): boolean {
    if (this.#areApart(point, point, from, to)) return false;
    return (
      Math.abs(turnOf(from, to, point)) <=
      this.#tolerance * (Math.abs(to[0] - from[0]) + Math.abs(to[1] - from[1]))
    );
  }

  /** Whether the boxes around two edges are. */
  #areApart(from: Point, to: Point, start: Point, end: Point): boolean {
    for (let axis = 0; axis < 2; axis++) {
      if (Math.min(from[axis], to[axis]) - Math.max(start[axis], end[axis]) > this.#tolerance) return true;
      if (Math.min(start[axis], end[axis]) - Math.max(from[axis], to[axis]) > this.#tolerance) return true;
    }
    return false;
  }
}

function isPoint(shape: Shape): boolean {
  return shape[0].length === 1;
}

function edgesOf(shape: Shape): (readonly [from: Point, to: Point])[] {
  return shape.flatMap((ring) => ring.map((point, at) => [point, ring[(at + 1) % ring.length]] as const));
}

function costOf(shape: Shape): number {
  return shape.reduce((sum, { length }) => sum + length / EDGES_PER_COST, 1);
}

/** Positive if the point is left of the edge. */
function turnOf(from: Point, to: Point, point: Point): number {
  return (to[0] - from[0]) * (point[1] - from[1]) - (to[1] - from[1]) * (point[0] - from[0]);
}

/** The middle of the first stretch that a level line has in the polygon. The line runs through the widest gap between its points. */
function pointInside(shape: Shape): Point {
  const levels = Float64Array.from(shape.flat(), ([, y]) => y).sort();
  let widest = 1;
  for (let at = 2; at < levels.length; at++)
    if (levels[at] - levels[at - 1] > levels[widest] - levels[widest - 1]) widest = at;
  const y = (levels[widest - 1] + levels[widest]) / 2;
  const [first, second] = edgesOf(shape)
    .filter(([from, to]) => from[1] > y !== to[1] > y)
    .map(([from, to]) => from[0] + ((y - from[1]) * (to[0] - from[0])) / (to[1] - from[1]))
    .sort((one, other) => one - other);
  return [(first + second) / 2, y];
}
