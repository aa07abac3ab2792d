/** Recall on ill-behaved vectors, at default settings, against an exact search that shares no code with the product. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { type Database, open, type Vectors } from '../../src/index.ts';
import { IS_LONG } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { type Distribution, drawDistribution, drawVectors, PLAIN } from './distributions.ts';
import { score } from './samples.ts';

const SIZE = 2500;
const QUERIES = 40;
/** A graph of `SIZE` nodes would be scanned. With this it is walked, as a large one is. */
const WALKED = ['graph-scanned-per-link'];
const STEPS = { background: 'steps', segmentBytes: 1 << 20 } as const;
let root = '';
let db: Database;

beforeEach(async () => {
  root = scratchFolder();
  db = await open(join(root, 'a'), STEPS);
});

afterEach(async () => {
  setTinySizes([]);
  await db.close();
});

/** Adds the vectors in parts of `partSize`, and lets the index catch up after each. */
async function fill(
  { dimensions, metric }: Distribution,
  vectors: Float32Array[],
  { partSize = SIZE, ...settings }: { partSize?: number; quantization?: 'binary' | 'pq' } = {},
) {
  const set = db.vectors('set', { dimensions, metric, ...settings });
  const items = vectors.map((vector, row) => ({ id: String(row), vector }));
  for (let at = 0; at < items.length; at += partSize) {
    await set.addMany(items.slice(at, at + partSize), { durability: 'buffered' });
    await set.indexed();
  }
  return set;
}

/** Returns a function that measures recall. A hit counts if it is as near as the last true one, since some vectors tie. */
function recallOf(set: Vectors, { metric, count }: Distribution, data: ReturnType<typeof drawVectors>) {
  const sign = metric === 'l2' ? 1 : -1;
  const truths = data.queries.map((query) => {
    const far = Float64Array.from(data.vectors, (vector) => sign * score(metric, vector, query));
    const last = far.toSorted()[count - 1];
    return { query, far, limit: last + 1e-14 * Math.abs(last) };
  });
  return async (options = {}, call: 'search' | 'searchIds' = 'search'): Promise<number> => {
    let found = 0;
    for (const { query, far, limit } of truths)
      found += (await set[call](query, { count, ...options })).filter(({ id }) => far[+id] <= limit).length;
    return found / count / truths.length;
  };
}

const PRODUCTS = { metric: 'ip', components: 'positive', lengths: 'log-normal' } as const;
const FAR: Distribution = { ...PLAIN, metric: 'l2', spread: 0.2, offset: 1000 };

describe('recall is at least 0.95, and rises with effort,', () => {
  it.each<[string, Partial<Distribution>, number]>([
    ['for the best 200 inner products with vectors of log-normal length', { ...PRODUCTS, count: 200 }, 0],
    ['for such vectors and queries with both signs', { ...PRODUCTS, queries: 'both signs' }, 0],
    ['far from the origin, after eight vectors of zeros', FAR, 8],
    ['in groups of 200 near-duplicates', { clusters: 12, spread: 0.01, queries: 'members' }, 0],
    ['in such groups, added one after another', { clusters: 12, spread: 0.01, order: 'by cluster' }, 0],
    [
      'for the nearest of near-duplicates that drift',
      { spread: 0.01, offset: 3, order: 'drifting', count: 1 },
      0,
    ],
  ])('%s', async (_name, traits, zeros) => {
    const shape = { ...PLAIN, ...traits };
    const data = drawVectors(shape, 1, SIZE, QUERIES);
    for (const vector of data.vectors.slice(0, zeros)) vector.fill(0);
    const recall = recallOf(await fill(shape, data.vectors), shape, data);
    expect(await recall()).toBeGreaterThanOrEqual(0.95);
    setTinySizes(WALKED);
    const [usual, thorough] = [await recall(), await recall({ effort: 500 })];
    expect(usual).toBeGreaterThanOrEqual(0.95);
    expect(thorough).toBeGreaterThanOrEqual(Math.max(usual, 0.98));
  });

  it('for vectors so short that their squares vanish in 32 bits', async () => {
    const shape = { ...PLAIN, metric: 'l2' } as const;
    const data = drawVectors(shape, 1, 1000, 10);
    for (const vector of [...data.vectors, ...data.queries]) vector.set(vector.map((part) => part * 1e-30));
    setTinySizes(WALKED);
    expect(await recallOf(await fill(shape, data.vectors), shape, data)()).toBe(1);
  });
});

/** The nearest neighbours are outliers that were added first. */
const EARLY_OUTLIERS = [298, 390];

it.each([
  ...new Set([...Array.from({ length: IS_LONG ? 36 : 6 }, (_none, at) => at + 1), ...EARLY_OUTLIERS]),
])('recall is at least 0.95 on the distribution of seed %i', async (seed) => {
  const shape = drawDistribution(seed);
  const data = drawVectors(shape, seed, SIZE, QUERIES);
  const recall = recallOf(await fill(shape, data.vectors), shape, data);
  expect(await recall(), JSON.stringify(shape)).toBeGreaterThanOrEqual(0.95);
  // A walk needs more effort for queries that lie far outside the data.
  setTinySizes(WALKED);
  const effort = shape.queries === 'both signs' ? 500 : 100;
  expect(await recall({ effort }), JSON.stringify(shape)).toBeGreaterThanOrEqual(0.95);
});

// Without widening, 32 bits find 0.6 of these neighbours.
it.each([
  ['pq', 0.95],
  ['binary', 0.9],
] as const)(
  'a search widens when %s codes are too coarse, for a recall of %d',
  async (quantization, least) => {
    const data = drawVectors(PLAIN, 1, SIZE, QUERIES);
    const set = await fill(PLAIN, data.vectors, { quantization });
    expect(await recallOf(set, PLAIN, data)()).toBeGreaterThanOrEqual(least);
  },
);

describe('an index whose vectors have drifted', () => {
  const data = drawVectors(FAR, 1, 4000, QUERIES);
  data.vectors.splice(0, 300, ...drawVectors({ ...FAR, offset: 0 }, 2, 300, 0).vectors);
  const checkpoint = (name: string): string =>
    join(root, name, readdirSync(join(root, name)).find((file) => file.startsWith('vectors-')) ?? '');

  it('gets codes that are fine enough to need no re-ranking', async () => {
    const recall = recallOf(await fill(FAR, data.vectors, { partSize: 400 }), FAR, data);
    expect(await recall({}, 'searchIds')).toBeGreaterThan(0.95);
  });

  it('gives the same estimates whether it grew with them, was built at once, or replaced an old checkpoint', async () => {
    const answers = (set: Vectors) =>
      Promise.all(data.queries.map((query) => set.searchIds(query, { effort: 10 })));
    const grown = await answers(await fill(FAR, data.vectors, { partSize: 400 }));
    await db.close();
    db = await open(join(root, 'b'), STEPS);
    expect(await answers(await fill(FAR, data.vectors, { partSize: 4000 }))).toEqual(grown);
    await db.close();
    const file = readFileSync(checkpoint('b'));
    const format = file.readDoubleLE(0);
    file.writeDoubleLE(2, 0);
    writeFileSync(checkpoint('b'), file);
    db = await open(join(root, 'b'), STEPS);
    const set = await fill(FAR, []);
    await set.indexed();
    expect(await answers(set)).toEqual(grown);
    expect(readFileSync(checkpoint('b')).readDoubleLE(0)).toBe(format);
  });
});
