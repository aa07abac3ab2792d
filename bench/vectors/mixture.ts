/**
 * Clustered random vectors: a seeded Gaussian mixture with one cluster for every 400 vectors. Centres and noise are
 * both standard normal. Every vector is scaled to length 1, so that a dot product is a cosine.
 */

const VECTORS_PER_CLUSTER = 400;
const SEEDS = { centres: 1, queries: 2, base: 3 } as const;

/** Chris Doty-Humphrey's sfc32 (PractRand). `seedrandom` is too slow for a billion draws. */
class Sfc32 {
  readonly #state: Int32Array;

  constructor(seed: number) {
    this.#state = Int32Array.of(0, seed, 0, 1);
    for (let i = 0; i < 20; i++) this.next();
  }

  /** 32 random bits, signed. */
  next(): number {
    const state = this.#state;
    const b = state[1];
    const c = state[2];
    const counter = state[3];
    const result = (state[0] + b + counter) | 0;
    state[0] = b ^ (b >>> 9);
    state[1] = c + (c << 3);
    state[2] = ((c << 21) | (c >>> 11)) + result;
    state[3] = counter + 1;
    return result;
  }

  /** A standard normal number, by Box and Muller's transform. */
  normal(): number {
    const uniform = ((this.next() >>> 0) + 1) / 2 ** 32;
    return Math.sqrt(-2 * Math.log(uniform)) * Math.cos((Math.PI * this.next()) / 2 ** 31);
  }
}

export interface Shape {
  readonly size: number;
  readonly dimensions: number;
}

/** Draws `count` vectors from the mixture for a set of this shape. Queries have the same centres and another seed. */
export function* mixture(
  shape: Shape,
  stream: 'base' | 'queries',
  count = shape.size,
): Generator<Float32Array> {
  const { dimensions } = shape;
  const clusters = Math.ceil(shape.size / VECTORS_PER_CLUSTER);
  const setup = new Sfc32(SEEDS.centres);
  const normals = Float32Array.from({ length: 1 << 16 }, () => setup.normal());
  const centres = new Float32Array(clusters * dimensions).map(() => setup.normal());
  const random = new Sfc32(SEEDS[stream]);
  for (let row = 0; row < count; row++) {
    const centre = ((random.next() >>> 0) % clusters) * dimensions;
    const vector = new Float32Array(dimensions);
    let squares = 0;
    for (let i = 0; i < dimensions; i++) {
      const value = centres[centre + i] + normals[random.next() >>> 16];
      vector[i] = value;
      squares += value * value;
    }
    const scale = 1 / Math.sqrt(squares);
    for (let i = 0; i < dimensions; i++) vector[i] = vector[i] * scale;
    yield vector;
  }
}
