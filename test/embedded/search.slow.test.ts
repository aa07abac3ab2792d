/** Search indexes of an embedded store. The queries themselves are tested with the commands. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, expectTypeOf, it, vi } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { Engine } from '../../src/embedded/engine.ts';
import { type Database, open, type SearchIndexInfo, type SearchSchema } from '../../src/index.ts';
import { Records } from '../../src/kinds/search/records.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { clustered, nearest } from '../vector/samples.ts';

interface Film {
  plot?: string;
  genres?: string[];
  year?: number;
  embedding?: number[];
}

const BUFFERED = { durability: 'buffered' } as const;
const FIELDS = { plot: 'text', genres: 'tag', year: 'numeric' } as const;
const ALIEN = { plot: 'A crew is hunted in space', genres: ['Horror', 'sci-fi'], year: 1979 };
const JAWS = { plot: 'Three men hunt a shark', genres: ['Horror'], year: 1975 };
const UP = { plot: 'A house flies away', genres: ['family'], year: 2009 };
let root = '';
let db: Database;

const films = () => db.bucket<Film>('films', { values: 'json' });
const index = () => db.searchIndex(films(), 'plots');
const keysOf = async (query: string): Promise<string[]> =>
  (await index().search(query, { fields: [], limit: 10_000 })).hits.map(({ key }) => key).sort();

async function reopen(name = 'a'): Promise<void> {
  await db.close();
  db = await open(join(root, name), { background: 'steps' });
}

async function withFilms(schema: SearchSchema = { fields: FIELDS }): Promise<void> {
  await db
    .batch()
    .put(films(), 'alien', ALIEN)
    .put(films(), 'jaws', JAWS)
    .put(films(), 'up', UP)
    .write(BUFFERED);
  await index().create(schema, BUFFERED);
}

async function putMany(count: number, filmOf: (at: number) => Film, options = {}): Promise<void> {
  const batch = db.batch();
  for (let at = 0; at < count; at++) batch.put(films(), `${at}`, filmOf(at), options);
  await batch.write(BUFFERED);
}

beforeEach(async () => {
  root = scratchFolder();
  db = await open(join(root, 'a'), { background: 'steps' });
});

afterEach(async () => {
  setTinySizes([]);
  vi.restoreAllMocks();
  await db.close();
});

describe('a search', () => {
  it('answers typed documents, sorted and cut', async () => {
    await withFilms();
    const found = await index().search('hunting', { sort: { by: 'year', descending: true }, offset: 1 });
    expect(found).toEqual({
      total: 2,
      hits: [{ key: 'jaws', score: expect.any(Number), distance: null, document: JAWS }],
    });
    expect(found.hits[0].score).toBeGreaterThan(0);
    expectTypeOf(found.hits[0].document).toEqualTypeOf<Film>();
    expect((await index().search('hunt', { verbatim: true, limit: 0 })).total).toBe(1);
    const params = { genre: 'sci-fi', from: 1979, to: Number.POSITIVE_INFINITY };
    expect((await index().search('@genres:{$genre} @year:[$from $to]', { params })).hits).toMatchObject([
      { key: 'alien' },
    ]);
  });

  it('answers the named fields with their JSON types', async () => {
    await withFilms();
    const { hits } = await index().search('crew', {
      fields: ['year', 'genres', '$.genres[*]', '$.none', 'as', '$', '__key'],
    });
    const { genres } = ALIEN;
    expect(hits[0].fields).toEqual({ year: 1979, genres, '$.genres[*]': genres, $: ALIEN, __key: 'alien' });
  });

  it('reads hashes, whose fields may be named like options, with the encodings of their bucket', async () => {
    const parts = db.bucket('parts', { keys: 'buffer', values: 'buffer' });
    const hashes = db.searchIndex(parts, 'all', { on: 'hash' });
    const [key, vector] = [Buffer.from([1, 255]), new Float64Array([3, 4])];
    const pairs = Object.entries({ name: 'bolt', weight: '7', shape: new Uint8Array(vector.buffer) }).map(
      ([name, value]) => [Buffer.from(name), Buffer.from(value)] as const,
    );
    await hashes.create({
      prefixes: [key.subarray(0, 1)],
      fields: {
        name: 'text',
        weight: 'numeric',
        grams: { type: 'numeric', path: 'weight' },
        shape: { type: 'vector', dimensions: 2, components: 'float64', metric: 'l2', algorithm: 'flat' },
      },
    });
    for (const one of [key, Buffer.from([2])]) await parts.hash(one).setMany(pairs, BUFFERED);
    const options = { params: { origin: new Float64Array(2) }, sort: { by: 'grams' } };
    for (const query of [
      '*=>[KNN 5 @shape $origin]',
      '@shape:[VECTOR_RANGE 30 $origin]=>{$yield_distance_as: far}',
    ])
      expect((await hashes.search(query, options)).hits).toEqual([
        { key, score: expect.any(Number), distance: 25, document: new Map(pairs) },
      ]);
    expect((await hashes.search('bolt', { fields: ['grams'] })).hits[0].fields).toEqual({
      grams: Buffer.from('7'),
    });
    await expect(db.searchIndex(parts, 'all').search('*')).rejects.toThrow("created with { on: 'hash' }");
  });

  it('aggregates, and lists tags', async () => {
    await withFilms();
    await putMany(20, (at) => ({ year: 1980 + at }));
    const decades = await index().aggregate('*', [
      { apply: 'floor(@year / 10) * 10', as: 'decade' },
      {
        groupBy: ['decade'],
        reduce: { films: ['count'], middle: ['quantile', 'year', 0.5], tags: ['tolist', 'genres'] },
      },
      { filter: '@films < 10' },
      { sort: [{ by: 'decade', descending: true }] },
    ]);
    expect(decades).toEqual([
      { decade: 2000, films: 1, middle: 2009, tags: ['family'] },
      { decade: 1970, films: 2, middle: 1975, tags: ['Horror'] },
    ]);
    // FT.AGGREGATE would keep 10.
    expect(await index().aggregate('*', [{ sort: [{ by: 'year' }] }])).toHaveLength(23);
    expect(await index().aggregate('*', [{ load: ['__key'] }, { offset: 1, limit: 1 }])).toEqual([
      { __key: 'jaws' },
    ]);
    expect(await index().tagValues('genres')).toEqual(['family', 'horror', 'sci-fi']);
  });

  it('walks a graph, which a reopened store need not build again', async () => {
    setTinySizes(['graph-scanned-per-link']);
    const draw = clustered('search', 16);
    const vectors = Array.from({ length: 1200 }, () => draw());
    await putMany(vectors.length, (at) => ({ embedding: [...vectors[at]] }));
    await index().create({
      fields: { embedding: { type: 'vector', dimensions: 16, links: 8, buildEffort: 40 } },
    });
    await index().indexed();
    await reopen();
    const query = draw();
    const best = nearest(
      'cosine',
      vectors.map((vector, at) => ({ id: `${at}`, vector })),
      query,
      3,
    );
    const search = index().search('*=>[KNN 3 @embedding $query]', { params: { query } });
    query.fill(0);
    expect((await search).hits.map(({ key }) => key)).toEqual(best);
    const { pendingVectors, vectorBytes } = await index().info();
    // The last few changes are not worth a checkpoint.
    expect([pendingVectors < 200, vectorBytes > 0]).toEqual([true, true]);
  });
});

describe('an index', () => {
  it('follows every kind of write, also through a crash and a reopening', async () => {
    await index().create({ fields: FIELDS });
    const writes = [
      () => putMany(30, (year) => ({ year })),
      () => films().put('1', { year: 100 }),
      () => films().putIf('a', { year: 1 }, { type: 'absent' }),
      () => db.bucket('films').put('b', '{"year":2}'),
      () => films().delete('0'),
      () => db.batch().delete(films(), '3').put(films(), '1', { year: 5 }).write(),
      () => db.transact((txn) => txn.put(films(), 'c', { year: 3 })),
      () =>
        db.transact((txn) => {
          txn.delete(films(), '4');
          txn.list(db.bucket('log'), 'deleted').pushBack(['4']);
        }),
      () => films().deleteRange({ prefix: '2' }),
      () => films().clear({ prefix: '1', limit: 4 }),
      async () => {
        cpSync(join(root, 'a'), join(root, 'crashed'), {
          recursive: true,
          filter: (path) => !/lock/i.test(path),
        });
        await reopen('crashed');
      },
      () => db.compact().then(() => reopen('crashed')),
      () => films().deleteRange(),
      () => films().put('d', { year: 4 }),
    ];
    for (const write of writes) {
      await write();
      const early = [...films().entries()].filter(([, { year = 0 }]) => year <= 25);
      expect(await keysOf('@year:[0 25]'), `${write}`).toEqual(early.map(([key]) => key));
    }
  });

  it('hides expired documents without a write, however many they are', async () => {
    setTinySizes(['search-drafted-keys']);
    await withFilms();
    for (const count of [1, 400]) {
      await putMany(count, () => JAWS, { ttlMs: 1 });
      await pause(5);
      expect(await keysOf('shark')).toEqual(['jaws']);
    }
  });

  it.each([
    ['a compaction', () => db.compact()],
    ['a write', () => db.bucket('other').put('k', 'v')],
    ['a search', () => keysOf('*')],
  ])('loses the entries of expired documents after %s', async (_name, act) => {
    await withFilms();
    await putMany(300, () => JAWS, { ttlMs: 1 });
    await reopen();
    await pause(5);
    const reading = vi.spyOn(Engine.prototype, 'reading');
    await act();
    await vi.waitFor(() => {
      const { store, machine } = reading.mock.contexts[0] as Engine;
      expect(new Records(store, machine.state.catalogue.searches?.[0].id ?? 0).loadCounts().documents).toBe(
        3,
      );
    });
  });

  it('is built between other work, and a search finishes an interrupted build', async () => {
    setTinySizes(['search-backlog-keys']);
    await putMany(60, (year) => ({ year, plot: 'word' }));
    const stop = new AbortController();
    const options = { signal: stop.signal, onProgress: () => stop.abort(new Error('enough')) };
    await expect(index().create({ fields: { year: 'numeric' } }, options)).rejects.toThrow('enough');
    await reopen();
    expect(await index().info()).toMatchObject({ isBuilding: true });
    const searches = Promise.all([keysOf('*'), keysOf('@year:[0 9]')]);
    await new Promise(setImmediate);
    expect(await index().info()).toMatchObject({ isBuilding: true });
    expect((await searches).map(({ length }) => length)).toEqual([60, 10]);
    const reports: SearchIndexInfo[] = [];
    await index().alter({ plot: 'text' }, { onProgress: (info) => reports.push(info) });
    expect([reports[0], reports.at(-1)]).toMatchObject([
      { isBuilding: true },
      { isBuilding: false, scannedKeys: 60 },
    ]);
    expect(await keysOf('word')).toHaveLength(60);
  });

  it('fails the calls that wait for it when the store closes', async () => {
    setTinySizes(['search-backlog-keys']);
    await putMany(60, (year) => ({ year }));
    const calls = Promise.allSettled([index().create({ fields: FIELDS }, BUFFERED), keysOf('*')]);
    await db.close();
    expect(await calls).toMatchObject([{ reason: { code: 'CLOSED' } }, { reason: { code: 'CLOSED' } }]);
  });

  it('is created once, listed, described and dropped', async () => {
    const schema = { fields: { year: 'numeric', 'odd "name"': 'tag' }, filter: '@year != 2009' } as const;
    await withFilms(schema);
    await db.bucket('films').put('bad', '{"year":"old"}');
    expect(await index().create(schema)).toBe(false);
    await expect(index().create({ fields: FIELDS })).rejects.toMatchObject({ code: 'EXISTS' });
    expect(await index().info()).toMatchObject({
      fields: [{ name: 'year', path: '$.year', type: 'numeric' }, { type: 'tag' }],
      documents: 2,
      skipped: 1,
      skippedKeys: [{ key: 'bad', why: 'field `year`: expected a number, got a string' }],
    });
    expect([db.searchIndexNames(films()), db.searchIndexNames(db.bucket())]).toEqual([['plots'], []]);
    expect([await index().drop(), await index().drop(), films().get('up')]).toEqual([true, false, UP]);
    expect(await index().create({ fields: FIELDS })).toBe(true);
  });

  it('leaves nothing in the log while it does not exist', async () => {
    for (const call of [index().alter(FIELDS), index().search('*'), index().info(), index().indexed()].map(
      (one) => one.catch((error) => error),
    ))
      expect(await call).toMatchObject({ code: 'MISSING' });
    await expect(index().create({ fields: { a: { type: 'tag', path: '$[' } } })).rejects.toMatchObject({
      code: 'INVALID',
    });
    await index().drop();
    await db.compact();
    expect(db.stats().logWrittenBytes).toBe(0);
  });

  it('names what is wrong with a call', async () => {
    await withFilms();
    const wrong = (value: unknown) => value as never;
    const calls: [() => Promise<unknown>, string, string][] = [
      [() => index().search('(a'), 'INVALID', 'Syntax error'],
      [() => index().search('@none:{a}'), 'REFUSED', 'none'],
      [() => index().search('*', wrong({ count: 1 })), 'INVALID', "has no 'count'"],
      [() => index().search('*', { limit: -1 }), 'INVALID', 'LIMIT'],
      [() => index().search('*', { params: { v: wrong(new Int32Array(2)) } }), 'INVALID', "parameter 'v'"],
      [() => index().search('*', { params: wrong(new Map()) }), 'INVALID', 'plain object'],
      [() => index().search(wrong(undefined)), 'INVALID', 'the query'],
      [() => index().aggregate('*', [wrong({ filter: '1', limit: 1 })]), 'INVALID', "has no 'limit'"],
      [() => index().aggregate('*', [{ limit: 2 }, { sort: [{ by: 'year' }] }]), 'INVALID', 'one step'],
      [() => index().alter({ year: 'tag' }), 'REFUSED', 'Duplicate field'],
      [() => index().alter({ a: wrong('string') }), 'INVALID', 'one of text, tag'],
      [() => index().alter({ a: wrong({ type: 'tag', weight: 2 }) }), 'INVALID', "has no 'weight'"],
      [() => index().alter({ a: wrong({ type: 'tag', sortable: 'no' }) }), 'INVALID', 'true or false'],
      [() => index().create({ fields: {} }), 'INVALID', 'at least one'],
      [async () => db.searchIndex(wrong('films'), 'plots'), 'INVALID', 'a bucket is'],
    ];
    for (const [call, code, text] of calls)
      await expect(call(), `${call}`).rejects.toMatchObject({ code, message: expect.stringContaining(text) });
  });
});
