/**
 * Encodes vectors as the points of a graph (see `kernel.ts`), relative to its centre (see `centre.ts`).
 *
 * The inner product is no metric: a graph built on it links only the longest vectors. So such a graph holds each residual r
 * inverted, as r / |r|², and is built on the Euclidean distances of those (Zhou et al., "Möbius transformation for fast inner
 * product search on graph", 2019). The outermost vectors, which are the answers to all queries, become its middle.
 */
import type { Arena } from './arena.ts';
import { State, unitFactor } from './graph_layout.ts';
import { BIAS, CODE, SCALE } from './kernel.ts';

/** A shorter residual is replaced by one of this length, so that its inverse stays in the range of floats. */
const INVERTED_LENGTH_MIN = 1e-15;

let residual = new Float64Array(0);

/** Encodes a stored vector at the address `point`. */
export function encode(arena: Arena, point: number, vector: Float32Array): void {
  const { floats, spec } = arena;
  const factor = unitFactor(spec, vector);
  const centre = arena.start + State.Centre;
  if (residual.length !== vector.length) residual = new Float64Array(vector.length);
  for (let at = 0; at < vector.length; at++) residual[at] = vector[at] * factor - floats[centre + at];
  if (spec.metric === 'ip') floats[point + SCALE] = invert(residual);
  // Puts the zero vector at distance 1 from all unit vectors.
  floats[point + BIAS] = factor === 0 ? 0.5 : 0;
  writeCode(arena, point, residual);
}

/** Encodes a query for `arena.queryKernel`. Returns what to add to that kernel's distances. */
export function encodeQuery(arena: Arena, point: number, query: Float32Array): number {
  if (arena.spec.metric !== 'ip') {
    encode(arena, point, query);
    return 0;
  }
  const { floats, start } = arena;
  if (residual.length !== query.length) residual = new Float64Array(query.length);
  residual.set(query);
  writeCode(arena, point, residual);
  floats[point + BIAS] = 1;
  let product = 0;
  for (let at = 0; at < query.length; at++) product += query[at] * floats[start + State.Centre + at];
  return -product;
}

/**
 * How much too far a neighbour of this query may seem, although measured errors are small: near-duplicates mostly round
 * alike, but a few round the other way in many components at once. NaN for bits, which are too rough to rule anything out.
 */
export function codeErrorOf({ floats, shape, spec }: Arena, point: number): number {
  if (shape.kind === 'bits') return Number.NaN;
  if (shape.kind !== 'int8' || spec.metric === 'ip') return 0;
  return (floats[point + SCALE] * floats[point + SCALE] * spec.dimensions) / 8;
}

/** Returns the squared length before the inversion. */
function invert(vector: Float64Array): number {
  let squares = 0;
  for (let at = 0; at < vector.length; at++) squares += vector[at] * vector[at];
  if (squares < INVERTED_LENGTH_MIN * INVERTED_LENGTH_MIN) {
    vector[0] = INVERTED_LENGTH_MIN;
    squares += INVERTED_LENGTH_MIN * INVERTED_LENGTH_MIN;
  }
  for (let at = 0; at < vector.length; at++) vector[at] /= squares;
  return squares;
}

function writeCode({ words, floats, int8, shape }: Arena, point: number, vector: Float64Array): void {
  const code = point + CODE;
  if (shape.kind === 'squares') floats.set(vector, code);
  else if (shape.kind === 'bits') {
    words.fill(0, code, code + shape.codeWords);
    for (let at = 0; at < vector.length; at++) words[code + (at >> 5)] |= Number(vector[at] > 0) << at;
  } else {
    let largest = 0;
    for (let at = 0; at < vector.length; at++) {
      const size = Math.abs(vector[at]);
      if (size > largest) largest = size;
    }
    const stretch = largest === 0 ? 0 : 127 / largest;
    let squares = 0;
    for (let at = 0; at < vector.length; at++) {
      const byte = ((vector[at] * stretch + 128.5) | 0) - 128;
      int8[4 * code + at] = byte;
      squares += byte * byte;
    }
    const scale = Math.fround(largest / 127);
    floats[point + SCALE] = scale;
    floats[point + BIAS] += (Math.fround(scale * scale) * Math.fround(squares)) / 2;
  }
}
