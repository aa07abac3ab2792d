/**
 * The interface for distances between points in an arena, and its scalar version. `simd_kernel.ts` gives identical bits.
 *
 * A point is a sequence of 32-bit words: three for the index's own use, a scale, a bias, and the code, zero-padded to 16
 * bytes. Addresses count words. A distance is a 32-bit float. It is passed as a rank: an integer that sorts the same way,
 * and that V8 need not box.
 */

export const SCALE = 3;
export const BIAS = 4;
export const CODE = 5;
/** How many SIMD accumulators, of four floats each, a distance uses. This fixes the order of the additions. */
export const SUMS = 4;

export interface Shape {
  /**
   * With the scales s and the biases b of the first and the second point, the distance is:
   * - `int8`: b1 + b2 - s1 s2 times the dot product of the bytes;
   * - `squares`: b1 + b2 + half the sum of the squared differences of floats;
   * - `bits`: b1 + b2 + the number of bits that differ.
   *
   * Two more measure from a query to an inverted point (see `graph_codes.ts`). They give its negated inner product with the
   * original vector if b1 is 1, or with that vector's direction if b1 is 0. With w(l) = b1 l + (1 - b1) sqrt(l):
   * - `int8-products`: -w(1 / 2 b2) s2 s1 times the dot product of the bytes;
   * - `products`: -w(s2) times the dot product of floats.
   */
  readonly kind: 'int8' | 'squares' | 'bits' | 'int8-products' | 'products';
  /** The length of an encoded vector in 32-bit words, always a multiple of 4. */
  readonly codeWords: number;
}

export interface Kernel {
  rank(a: number, b: number): number;
  /** Computes the distance from the vector at `point` to each of `count` vectors in `list`, and writes them to `ranks`. */
  measure(point: number, list: number, count: number, ranks: number): void;
  /** Returns 1 if any vector in `list` is nearer to the vector at `point` than the distance `rank`, otherwise 0. */
  anyNearer(point: number, list: number, count: number, rank: number): number;
}

export interface Views {
  readonly words: Int32Array;
  readonly floats: Float32Array;
  readonly int8: Int8Array;
}

const { fround } = Math;
const float = new Float32Array(1);
const bits = new Int32Array(float.buffer);
const lanes = new Float32Array(4 * SUMS);

export function rankOf(distance: number): number {
  float[0] = distance;
  return bits[0] ^ ((bits[0] >> 31) >>> 1);
}

export function distanceOf(rank: number): number {
  bits[0] = rank ^ ((rank >> 31) >>> 1);
  return float[0];
}

export function scalarKernel(shape: Shape, views: Views): Kernel {
  const rank = (a: number, b: number): number =>
    rankOf(distanceFrom(shape.kind, views.floats, a, b, fround(sumOf(shape, views, a, b))));
  return {
    rank,
    measure: (point, list, count, ranks) => {
      for (let at = 0; at < count; at++) views.words[ranks + at] = rank(point, views.words[list + at]);
    },
    anyNearer: (point, list, count, limit) => {
      for (let at = 0; at < count; at++) if (rank(point, views.words[list + at]) < limit) return 1;
      return 0;
    },
  };
}

function distanceFrom(kind: Shape['kind'], floats: Float32Array, a: number, b: number, sum: number): number {
  const biases = fround(floats[a + BIAS] + floats[b + BIAS]);
  switch (kind) {
    case 'int8':
      return biases - fround(fround(floats[a + SCALE] * floats[b + SCALE]) * sum);
    case 'squares':
      return biases + fround(sum / 2);
    case 'bits':
      return biases + sum;
    case 'int8-products': {
      const weight = weightOf(floats[a + BIAS], fround(1 / fround(2 * floats[b + BIAS])));
      return -fround(weight * floats[b + SCALE]) * fround(floats[a + SCALE] * sum);
    }
    case 'products':
      return -weightOf(floats[a + BIAS], floats[b + SCALE]) * sum;
  }
}

function weightOf(bias: number, squares: number): number {
  return fround(bias * squares + (1 - bias) * fround(Math.sqrt(squares)));
}

function sumOf({ kind, codeWords }: Shape, { words, floats, int8 }: Views, a: number, b: number): number {
  const end = CODE + codeWords;
  let sum = 0;
  if (kind === 'int8' || kind === 'int8-products') {
    for (let at = 4 * CODE; at < 4 * end; at++) sum += int8[4 * a + at] * int8[4 * b + at];
    return sum;
  }
  if (kind === 'bits') {
    for (let at = CODE; at < end; at++)
      for (let rest = words[a + at] ^ words[b + at]; rest !== 0; rest &= rest - 1) sum++;
    return sum;
  }
  lanes.fill(0);
  for (let at = CODE; at < end; at++) {
    const gap = fround(floats[a + at] - floats[b + at]);
    lanes[(at - CODE) % lanes.length] += fround(
      kind === 'squares' ? gap * gap : floats[a + at] * floats[b + at],
    );
  }
  for (let at = 4; at < lanes.length; at++) lanes[at % 4] += lanes[at];
  for (let at = 1; at < 4; at++) lanes[0] += lanes[at];
  return lanes[0];
}
