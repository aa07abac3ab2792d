/** Vector sets of an embedded store, on real files and threads, against exact search. */

import { copyFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import {
  type Database,
  type OpenOptions,
  open,
  type VectorSearchOptions,
  type VectorStatistics,
  type Vectors,
} from '../../src/index.ts';
import { Search } from '../../src/kinds/vector_set/search.ts';
import { runs } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { clustered, nearest, score } from '../vector/samples.ts';

const dimensions = 48;
const STEPS = { background: 'steps', segmentBytes: 1 << 20 } as const;
let root = '';
let db: Database;
let draw: () => Float32Array;

beforeEach(async () => {
  root = scratchFolder();
  db = await open(join(root, 'a'), STEPS);
  // Graphs of this size would be scanned.
  setTinySizes(['graph-scanned-per-link']);
  draw = clustered('vectors', dimensions);
});

afterEach(async () => {
  setTinySizes([]);
  await db.close();
});

type Item = { id: string; vector: Float32Array; attributes: { n: number } };
type Docs = Vectors<Item['attributes']>;

const itemsOf = (count: number, from = 0): Item[] =>
  Array.from({ length: count }, (_none, at) => ({
    id: `e${from + at}`,
    vector: draw(),
    attributes: { n: from + at },
  }));
const docs = (options = {}): Docs => db.vectors('docs', { dimensions, ...options });
const idsOf = (matches: readonly { id: string }[]): string[] => matches.map(({ id }) => id);

async function reopen(name = 'a', options: OpenOptions = STEPS): Promise<void> {
  await db.close();
  db = await open(join(root, name), options);
}

async function filled(items: Item[], options = {}): Promise<Docs> {
  const set = docs(options);
  await set.addMany(items);
  await set.indexed();
  return set;
}

async function remove(set: Docs, items: Item[]): Promise<void> {
  await items.reduce((batch, { id }) => batch.deleteVector(set, id), db.batch()).write();
}

/** How many vectors the search compares exactly. */
async function offersOf(search: () => Promise<unknown>): Promise<number> {
  const offer = vi.spyOn(Search.prototype, 'offer');
  try {
    await search();
    return offer.mock.calls.length;
  } finally {
    offer.mockRestore();
  }
}

/** Measures recall. Also checks that each result is full length and holds only `items`, with exact scores. */
async function recall(
  set: Docs,
  items: Item[],
  options: VectorSearchOptions<Item['attributes']> = { effort: 40 },
  metric = 'cosine',
) {
  const byId = new Map(items.map((item) => [item.id, item.vector]));
  let [found, wanted] = [0, 0];
  for (let n = 0; n < 30; n++) {
    const query = draw();
    const truth = nearest(metric, items, query);
    const matches = await set.search(query, options);
    expect(new Set(idsOf(matches)).size).toBe(truth.length);
    for (const match of matches)
      expect(match.score).toBeCloseTo(score(metric, query, byId.get(match.id) ?? []), 9);
    found += matches.filter(({ id }) => truth.includes(id)).length;
    wanted += truth.length;
  }
  return found / wanted;
}

describe('a search', () => {
  it.each([
    ['cosine', 'int8', 40],
    ['l2', 'int8', 40],
    ['ip', 'int8', 40],
    ['cosine', 'none', 40],
    ['ip', 'none', 40],
    ['cosine', 'binary', 150],
  ])(
    'with metric %s and quantization %s has over 95 per cent recall',
    async (metric, quantization, effort) => {
      const items = itemsOf(3000);
      const set = await filled(items, { metric, quantization, buildEffort: 80 });
      expect(set.stats().codeBytes).toBeGreaterThan(0);
      expect(await recall(set, items, { effort }, metric)).toBeGreaterThan(0.95);
      expect(await recall(set, items, { exact: true }, metric)).toBe(1);
    },
  );

  it.each([
    ['short', 'é'],
    ['long', 'x'.repeat(60)],
  ])('for ids only (searchIds) agrees with a full search when ids are %s', async (length, prefix) => {
    const set = await filled(itemsOf(600).map((item) => ({ ...item, id: prefix + item.id })));
    const query = draw();
    const exact = await set.search(query, { count: 12 });
    const estimated = await set.searchIds(query);
    expect(new Set(idsOf(estimated)).size).toBe(10);
    for (const match of estimated)
      expect(exact.find(({ id }) => id === match.id)?.score).toBeCloseTo(match.score, 2);
    expect(estimated[0].score === exact[0].score).toBe(length === 'long');
  });

  it('keeps its recall around a vector that is close to all others', async () => {
    const [a, b] = [draw, clustered('other', dimensions)];
    draw = () => {
      const noise = b();
      return a().map((part, at) => part * noise[at]);
    };
    const items = itemsOf(1500);
    items[0].vector.fill(0);
    expect(await recall(await filled(items, { metric: 'l2' }), items, {}, 'l2')).toBeGreaterThan(0.95);
  });

  it('keeps its recall with binary quantization of all-positive vectors', async () => {
    const near = draw;
    draw = () => near().map((part) => part + 2);
    const items = itemsOf(1500);
    expect(await recall(await filled(items, { quantization: 'binary' }), items, {})).toBeGreaterThan(0.95);
  });

  it('keeps its recall far from the origin', async () => {
    const near = draw;
    draw = () => near().map((part) => part + 5000);
    const items = itemsOf(2000);
    expect(await recall(await filled(items, { metric: 'l2' }), items, { effort: 40 }, 'l2')).toBeGreaterThan(
      0.95,
    );
  });

  it('keeps its recall and memory use while all items are replaced, before and after reindexing', async () => {
    const items = itemsOf(1500);
    const set = await filled(items, { buildEffort: 80 });
    const { memoryBytes } = set.stats();
    for (let round = 1; round <= 6; round++) {
      await remove(set, items.splice(0, 300));
      items.splice(-100, 100, ...itemsOf(400, 1100 + 300 * round));
      await set.addMany(items.slice(-400));
      expect(await recall(set, items)).toBeGreaterThan(0.95);
      await set.indexed();
      expect(await recall(set, items)).toBeGreaterThan(0.95);
      expect(set.stats().memoryBytes).toBeLessThan(1.7 * memoryBytes);
    }
  });

  it('keeps its recall under selective filters', async () => {
    const items = itemsOf(4000);
    const set = await filled(items, { buildEffort: 80 });
    for (const every of [2, 20, 200, 2000]) {
      const matching = items.filter(({ attributes }) => attributes.n % every === 0);
      expect(await recall(set, matching, { filter: `.n % ${every} == 0` })).toBeGreaterThan(0.95);
    }
    let calls = 0;
    expect(await set.search(draw(), { filter: () => calls++ < 0 })).toEqual([]);
    expect(calls).toBe(4000);
  });

  it('with a selective filter reads the store once, and then sees every change of attributes', async () => {
    const items = itemsOf(4000);
    const set = await filled(items, { buildEffort: 20 });
    const { memoryBytes } = set.stats();
    const byId = new Map(items.map((item) => [item.id, item]));
    const check = async (rest: number): Promise<void> => {
      const query = draw();
      const matching = [...byId.values()].filter(({ attributes }) => attributes.n % 1000 === rest);
      const found = await set.search(query, { filter: `.n % 1000 == ${rest}`, count: 20 });
      expect(idsOf(found)).toEqual(nearest('cosine', matching, query, 20));
    };
    await check(0);
    expect(set.stats().memoryBytes).toBe(memoryBytes + 16 * 4000);
    expect(await offersOf(() => check(1))).toBeLessThan(200);
    const changes = fc.constantFrom('attributes', 'vector', 'delete');
    await fc.assert(
      fc.property(fc.nat(4100), fc.nat(9), changes, async (row, n, change) => {
        const id = `e${row}`;
        const vector = (change === 'attributes' ? byId.get(id)?.vector : undefined) ?? draw();
        const item = { id, vector, attributes: { n } };
        if (change === 'delete') byId.delete(id);
        else byId.set(id, item);
        await (change === 'delete' ? set.delete(id) : set.add(item, { durability: 'buffered' }));
        await check(n);
      }),
      { seed: 36, numRuns: runs(100), endOnFailure: true },
    );
  });

  it('asks the index again rather than scan what a full table of fields lacks', async () => {
    const set = await filled(itemsOf(4000), { buildEffort: 20 });
    setTinySizes(['graph-scanned-per-link', 'field-table-bytes']);
    await set.search(draw(), { filter: '.n < 0' });
    expect(await offersOf(() => set.search(draw(), { filter: '.n % 10 == 0' }))).toBeLessThan(1000);
  });

  it('for one hit reads no more duplicates than its effort', async () => {
    const vector = draw();
    const set = await filled(itemsOf(2000).map((item) => ({ ...item, vector })));
    expect(await offersOf(() => set.search(vector, { count: 1 }))).toBeLessThanOrEqual(100);
  });

  it('finds each duplicate once when it scans a small graph', async () => {
    const vector = draw();
    const items = itemsOf(600).map((item, at) => (at % 2 === 0 ? { ...item, vector } : item));
    const set = await filled(items);
    await remove(set, items.slice(0, 100));
    await set.indexed();
    setTinySizes([]);
    const duplicates = idsOf(items.slice(100).filter((item) => item.vector === vector));
    expect(idsOf(await set.searchIds(vector, { count: 250 })).sort()).toEqual(duplicates.sort());
  });

  it('is not trapped by duplicates or zero vectors, and finds them', async () => {
    const [same, zero] = [draw(), new Float32Array(dimensions)];
    const items = itemsOf(3000).map((item, at) => ({ ...item, vector: [same, zero, item.vector][at % 3] }));
    const set = await filled(items);
    await remove(set, items.slice(0, 30));
    await set.indexed();
    expect((await set.search(same, { count: 300 })).map((match) => match.score)).toEqual(Array(300).fill(1));
    expect((await set.search(zero)).map((match) => match.score)).toEqual(Array(10).fill(0));
    let found = 0;
    for (let at = 32; at < 3000; at += 3)
      found += Number((await set.search(items[at].vector, { count: 1, effort: 40 }))[0].id === `e${at}`);
    expect(found).toBeGreaterThan(980);
  });

  it.each([1, 600])('answers from %i equal vectors', async (count) => {
    const vector = draw();
    const set = await filled(itemsOf(count).map((item) => ({ ...item, vector })));
    expect(new Set(idsOf(await set.search(draw(), { count: 500 }))).size).toBe(Math.min(count, 500));
  });

  it('sees each write at once', async () => {
    const set = await filled(itemsOf(300), { buildEffort: 40 });
    const present = new Set(idsOf(itemsOf(300)));
    const buffered = { durability: 'buffered' } as const;
    await fc.assert(
      fc.property(fc.nat(400), fc.boolean(), async (n, adds) => {
        const [item] = itemsOf(1, n);
        const query = adds ? item.vector : (set.get(item.id)?.vector ?? item.vector);
        const wasThere = present.delete(item.id);
        expect(adds ? !(await set.add(item, buffered)) : await set.delete(item.id, buffered)).toBe(wasThere);
        if (adds) present.add(item.id);
        const ids = idsOf(await (n % 2 === 0 ? set.search(query) : set.searchIds(query)));
        expect([ids.includes(item.id), ids.filter((id) => present.has(id)).length, set.size]).toEqual([
          adds,
          10,
          present.size,
        ]);
      }),
      { seed: 26, numRuns: runs(800), endOnFailure: true },
    );
  });

  it('that spans many event-loop turns sees one snapshot, and ends on abort or close', async () => {
    const items = itemsOf(20_000);
    const set = docs({ buildEffort: 1 });
    await set.addMany(items);
    await expect(set.search(draw(), { signal: AbortSignal.abort('early') })).rejects.toBe('early');
    const controller = new AbortController();
    const aborted = set.search(draw(), { exact: true, signal: controller.signal });
    controller.abort('enough');
    await expect(aborted).rejects.toBe('enough');
    const closed = expect(set.search(draw(), { exact: true })).rejects.toMatchObject({ code: 'CLOSED' });
    await reopen();
    await closed;
    const [last] = items.slice(-1);
    const [matches] = await Promise.all([
      docs().search(last.vector, { exact: true }),
      docs().clear(),
      db.compact(),
    ]);
    expect([matches[0].id, docs().size]).toEqual([last.id, 0]);
  });
});

describe('a write', () => {
  it.each([
    [{ id: 'a', vector: [1, Number.NaN] }, 'component 1 of the vector is NaN'],
    [{ id: 'a', vector: [1e39, 1] }, 'component 0 of the vector is Infinity'],
    [{ id: 'a', vector: [1, 2, 3] }, 'has 3 dimensions, the set has 2'],
    [{ id: 'a', vector: [1, null] }, 'array of numbers'],
    [{ id: 'a', vector: '12' }, 'array of numbers'],
    [{ id: 7, vector: [1, 2] }, 'string'],
    [{ id: 'a', vector: [1, 2], attributes: 1n }, 'must be JSON'],
    [{ id: 'a', vector: [1, 2], metadata: {} }, 'metadata'],
  ])('is refused with its cause: %#', async (item, cause) => {
    const set = db.vectors('pairs', { dimensions: 2 });
    await expect(set.add(item as never)).rejects.toThrow(cause);
    expect(set.size).toBe(0);
  });

  it('in a batch takes effect with the other writes, or none does', async () => {
    const [wide, narrow, texts] = [docs(), docs({ dimensions: 2 }), db.bucket('texts')];
    const [a, b] = itemsOf(2);
    await db.batch().put(texts, 'a', 'A').addVector(wide, a).write();
    const refused = db
      .batch()
      .put(texts, 'b', 'B')
      .addVector(wide, b)
      .addVector(narrow, { ...b, vector: [1, 2] });
    await expect(refused.write()).rejects.toThrow('dimension mismatch');
    expect(await db.batch().check(texts, 'a', { type: 'absent' }).deleteVector(wide, a.id).writeIf()).toBe(
      false,
    );
    await reopen();
    expect([docs().get(a.id), docs().size, db.bucket('texts').get('a'), db.bucket('texts').get('b')]).toEqual(
      [a, 1, 'A', undefined],
    );
    expect(() => docs({ metric: 'l2' })).toThrow('other settings');
  });

  it.each(['clear', 'remove', 'overwrite', 'bucket'])(
    'that removes a set (%s) leaves none of its bytes',
    async (how) => {
      const items = itemsOf(1500);
      const set = await filled(items, { buildEffort: 10 });
      if (how === 'clear') await set.clear();
      else if (how === 'remove') await remove(set, items);
      else if (how === 'overwrite') await db.bucket('vectors').put('docs', 'text');
      else await db.bucket('vectors').clear();
      await db.compact();
      await reopen();
      const tables = readdirSync(join(root, 'a/tables')).filter((name) => name.startsWith('table-'));
      expect(
        tables.reduce((bytes, name) => bytes + statSync(join(root, 'a/tables', name)).size, 0),
      ).toBeLessThan(1000);
      expect(readdirSync(join(root, 'a'))).not.toContain('vectors-1');
    },
  );
});

describe('the checkpoint file of a vector index', () => {
  it('has the same bytes whatever the number of threads', async () => {
    const items = [...itemsOf(700), ...itemsOf(200)];
    const files = [];
    for (const [name, options] of Object.entries({
      steps: STEPS,
      one: { vectorThreads: 1 },
      three: { vectorThreads: 3 },
    })) {
      await reopen(name, options);
      const set = await filled(items);
      const together = await Promise.all(
        items.slice(-20).map(({ vector }) => set.search(vector, { count: 1 })),
      );
      expect(idsOf(together.flat())).toEqual(idsOf(items.slice(-20)));
      files.push(readFileSync(join(root, name, 'vectors-1')).toString('base64'));
    }
    expect(new Set(files).size).toBe(1);
  });

  it.each(['whole', 'damaged', 'cut', 'foreign'])(
    'that is %s still lets a search give right answers',
    async (state) => {
      const path = join(root, 'a/vectors-1');
      const items = itemsOf(1100);
      await filled(items);
      await reopen('b');
      const bytes = readFileSync(path);
      if (state === 'damaged') writeFileSync(path, Buffer.from(bytes).fill(7, 5000, 5001));
      if (state === 'cut') writeFileSync(path, bytes.subarray(0, 5000));
      if (state === 'foreign') {
        await filled(itemsOf(1100));
        copyFileSync(join(root, 'b/vectors-1'), path);
      }
      await reopen();
      await docs().search(draw());
      expect(docs().stats().pending < 100).toBe(state === 'whole');
      expect(await recall(docs(), items)).toBeGreaterThan(0.95);
      await docs().indexed();
      expect(readFileSync(path).equals(bytes)).toBe(true);
    },
  );
});

it('keeps its memory within the promise while every vector is replaced again and again', async () => {
  const size = 2000;
  const set = await filled(itemsOf(size), { buildEffort: 10, links: 4 });
  const atRest = set.stats().memoryBytes;
  let [mostBytes, leastPending] = [0, Number.POSITIVE_INFINITY];
  const onProgress = ({ memoryBytes, pending }: VectorStatistics): void => {
    mostBytes = Math.max(mostBytes, memoryBytes);
    leastPending = Math.min(leastPending, pending);
  };
  for (let round = 0; round < 2; round++) {
    leastPending = Number.POSITIVE_INFINITY;
    await set.addMany(itemsOf(size), { onProgress });
  }
  expect(mostBytes / atRest).toBeLessThan(2.8);
  expect(leastPending).toBeLessThan(size);
});
