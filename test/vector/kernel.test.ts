import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Arena, LIST_WORDS, sharedMemoryFor } from '../../src/vector/arena.ts';
import { Beam } from '../../src/vector/beam.ts';
import { reduce } from '../../src/vector/floats.ts';
import { encode, encodeQuery } from '../../src/vector/graph_codes.ts';
import { firstRecord } from '../../src/vector/graph_layout.ts';
import { BIAS, distanceOf, rankOf } from '../../src/vector/kernel.ts';
import { DEFAULT_SPEC, METRICS, type VectorSpec } from '../../src/vector/spec.ts';
import { runs } from '../long.ts';
import { clustered, score } from './samples.ts';

function measured(spec: VectorSpec, kernel: string, a: Float32Array, b: Float32Array, offset = 0): number {
  const arena = new Arena(spec, kernel === 'simd' ? sharedMemoryFor(spec) : null);
  expect(arena.memory !== null).toBe(kernel === 'simd');
  const [query, point] = [arena.pointOf(0), firstRecord(arena) + offset];
  arena.reserve(point + arena.pointWords);
  encode(arena, query, a);
  encode(arena, point, b);
  const rank = arena.kernel.rank(query, point);
  arena.words.set([point, query, point]);
  arena.kernel.measure(query, 0, 3, LIST_WORDS);
  expect([...arena.words.subarray(LIST_WORDS, LIST_WORDS + 3)]).toEqual([
    rank,
    arena.kernel.rank(query, query),
    rank,
  ]);
  expect([rank, rank + 1].map((limit) => arena.kernel.anyNearer(query, 0, 1, limit))).toEqual([0, 1]);
  return distanceOf(rank);
}

/** The estimates for a query: of the inner product, and of the product with the vector's direction. */
function products(spec: VectorSpec, kernel: string, a: Float32Array, b: Float32Array): number[] {
  const arena = new Arena(spec, kernel === 'simd' ? sharedMemoryFor(spec) : null);
  const [query, point] = [arena.pointOf(0), firstRecord(arena)];
  arena.reserve(point + arena.pointWords);
  encodeQuery(arena, query, a);
  encode(arena, point, b);
  return [1, 0].map((bias) => {
    arena.floats[query + BIAS] = bias;
    return -distanceOf(arena.queryKernel.rank(query, point));
  });
}

describe('the kernels', () => {
  it('give the same bits in SIMD and scalar form', async () => {
    const specs = fc.record({
      dimensions: fc.integer({ min: 1, max: 1100 }),
      metric: fc.constantFrom(...METRICS),
      quantization: fc.constantFrom('int8', 'none', 'binary'),
    });
    await fc.assert(
      fc.property(specs, fc.constantFrom(0, 1e-42, 1e-20, 1, 3e14), fc.nat(), (part, size, seed) => {
        const draw = clustered(String(seed), part.dimensions);
        const [a, b] = [draw(), draw()].map((vector) => vector.map((value) => value * size));
        const [simd, scalar] = ['simd', 'scalar'].map((kernel) =>
          measured({ ...DEFAULT_SPEC, ...part }, kernel, a, b),
        );
        expect(simd).toBe(scalar);
        expect(Number.isFinite(simd)).toBe(true);
      }),
      { seed: 26, numRuns: runs(150) },
    );
  });

  it.each([0, 2 ** 29])(
    'estimate the cosine of 8-bit vectors stored at memory offset %i (in words)',
    (offset) => {
      const draw = clustered('estimate', 300);
      const [a, b] = [draw(), draw()];
      expect(measured({ ...DEFAULT_SPEC, dimensions: 300 }, 'simd', a, b, offset)).toBeCloseTo(
        1 - score('cosine', a, b),
        2,
      );
    },
  );

  it.each(['int8', 'none'] as const)('estimate inner products with inverted vectors (%s)', (quantization) => {
    const spec = { ...DEFAULT_SPEC, dimensions: 300, metric: 'ip', quantization } as const;
    const draw = clustered('products', 300);
    for (const size of [1e-12, 1, 3e14]) {
      const [a, b] = [draw(), draw()].map((vector) => vector.map((value) => (value + 1) * size));
      const [product, towards] = products(spec, 'simd', a, b);
      expect(products(spec, 'scalar', a, b)).toEqual([product, towards]);
      expect(product / score('ip', a, b)).toBeCloseTo(1, 2);
      expect((towards * Math.hypot(...b)) / product).toBeCloseTo(1, 2);
    }
    for (const kernel of ['simd', 'scalar'])
      expect(products(spec, kernel, draw(), new Float32Array(300))[0]).toBeCloseTo(0, 12);
  });

  it('give ranks that sort like their distances', () => {
    const ranks = [-1e30, -1, -1e-40, 0, 1e-40, 1, 1e30].map(rankOf);
    expect(ranks).toEqual(ranks.toSorted((a, b) => a - b));
  });
});

it('a search beam keeps the nearest candidates, and the earlier one first on a tie', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 300 }),
      fc.array(fc.integer({ min: -50, max: 50 }), { maxLength: 600, size: 'max' }),
      (capacity, ranks) => {
        const beam = new Beam();
        beam.reset(capacity);
        for (const [at, rank] of ranks.entries()) if (rank < beam.limit) beam.add(rank, at + 1);
        const expected = [...ranks.keys()].sort((a, b) => ranks[a] - ranks[b]).slice(0, capacity);
        expect(expected.map(() => beam.expand() - 1)).toEqual(expected);
        expect(beam.expand()).toBe(0);
      },
    ),
    { seed: 26, numRuns: runs(100) },
  );
});

it('reducing dimensions roughly preserves cosines, and always gives the same bits', () => {
  const draw = clustered('reduce', 700);
  for (let pair = 0; pair < 50; pair++) {
    const [a, b] = [draw(), draw()];
    expect(Math.abs(score('cosine', reduce(a, 256), reduce(b, 256)) - score('cosine', a, b))).toBeLessThan(
      0.2,
    );
  }
  // Stored sets depend on these exact values.
  expect([...reduce(Float32Array.of(1, 2, 4, 8, 16, 32), 4)]).toMatchInlineSnapshot(`
    [
      3.5,
      -26.5,
      25.5,
      15.5,
    ]
  `);
});
