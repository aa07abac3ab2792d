/** The typed calls for filters, sketches, series and bitmaps. Their answers are tested with the commands. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { type Database, open } from '../../src/index.ts';
import { scratchFolder } from '../scratch_folder.ts';

let root = '';
let db: Database;
const bucket = () => db.bucket<number>('numbers', { values: 'json' });

beforeEach(async () => {
  root = scratchFolder();
  db = await open(root, { background: 'steps' });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await db.close();
});

it('keeps a Bloom filter, which is no value', async () => {
  const seen = () => db.bloomFilter(bucket(), 'seen');
  await seen().create({ capacity: 3, errorRate: 0.0001, nonScaling: true });
  expect([await seen().add(1), await seen().addMany([1, 2])]).toEqual([true, [false, true]]);
  await expect(seen().addMany([3, 4])).rejects.toThrow('item 2 was not added');
  await db.close();
  db = await open(root, { background: 'steps' });
  expect([await seen().has(3), await seen().hasMany([1, 4]), await seen().size()]).toEqual([
    true,
    [true, false],
    3,
  ]);
  expect(await seen().info()).toMatchObject({ Capacity: 3 });
  expect(() => bucket().get('seen')).toThrow('holds a Bloom filter');
  await expect(seen().create({ size: 1 } as never)).rejects.toMatchObject({ code: 'INVALID' });
  expect([await bucket().delete('seen'), await seen().has(1)]).toEqual([true, false]);
});

it('deletes from a cuckoo filter', async () => {
  const filter = db.cuckooFilter(bucket(), 'f');
  await filter.create({ capacity: 100, bucketSize: 4 });
  await filter.add(1);
  await filter.add(1);
  expect([await filter.addIfAbsent(1), await filter.count(1), await filter.delete(1)]).toEqual([
    false,
    2,
    true,
  ]);
  expect([await filter.has(1), await filter.hasMany([1, 2])]).toEqual([true, [true, false]]);
  expect(await filter.info()).toMatchObject({ 'Bucket size': 4 });
});

it('counts, ranks and summarizes', async () => {
  const [counts, sums] = ['counts', 'sums'].map((key) => db.countMinSketch(bucket(), key));
  await counts.create({ error: 0.01, probability: 0.01 });
  await sums.create({ width: 200, depth: 7 });
  expect(await counts.increment(7, 3)).toBe(3);
  await sums.merge(['counts', 'counts']);
  expect([await sums.count(7), await sums.info()]).toEqual([6, { width: 200, depth: 7, count: 6 }]);

  const top = db.topK(bucket(), 'top');
  await top.create({ k: 1, width: 50 });
  expect([await top.increment(1), await top.increment(2, 5)]).toEqual([undefined, 1]);
  expect([await top.list(), await top.has(1)]).toEqual([[{ item: 2, count: 5 }], false]);

  const [digest, all] = ['digest', 'all'].map((key) => db.tDigest(bucket(), key));
  await digest.create({ compression: 50 });
  await digest.add([1, 2, 3]);
  await all.merge(['digest']);
  await digest.reset();
  expect([await all.quantile(0.5), await all.cdf(9), await all.trimmedMean(0, 1)]).toEqual([2, 1, 2]);
  expect(await digest.quantile(0.5)).toBeNaN();
});

it('keeps a series with its retention, and compacts it into another', async () => {
  const [heat, means] = ['heat', 'means'].map((key) => db.timeSeries(bucket(), key));
  await heat.create({ retentionMs: 100, labels: { room: 'a' } });
  await means.create();
  await heat.addRule('means', { type: 'avg', bucketMs: 100 });
  expect(await heat.latest()).toBeUndefined();
  for (const timeMs of [10, 90, 150]) await heat.add(timeMs / 10, { timeMs });
  await expect(heat.add(1, { timeMs: 150 })).rejects.toMatchObject({ code: 'REFUSED' });
  await heat.increment(0.5, { timeMs: 160 });
  expect((await heat.range({ reverse: true })).map(({ value }) => value)).toEqual([15.5, 15, 9]);
  expect(await heat.range({ fromMs: 100, aggregation: { type: 'count', bucketMs: 100 } })).toEqual([
    { timeMs: 100, value: 2 },
  ]);
  expect(await means.latest()).toEqual({ timeMs: 0, value: 5 });
  await heat.deleteRule('means');
  await heat.alter({ duplicates: 'sum' });
  expect(await heat.deleteRange(155, 200)).toBe(1);
  expect(await heat.info()).toMatchObject({ duplicatePolicy: 'sum', labels: ['room', 'a'] });
  expect(await heat.add(1)).toBeCloseTo(Date.now(), -5);
});

it('works on a bitmap that is longer than a value', async () => {
  const [monday, tuesday, both] = ['monday', 'tuesday', 'both'].map((key) => db.bitmap(bucket(), key));
  for (const offset of [7, 299_999_999]) await monday.set(offset);
  expect([await tuesday.set(299_999_999), await monday.get(7), await monday.count()]).toEqual([
    false,
    true,
    2,
  ]);
  await both.combine('and', ['monday', 'tuesday']);
  expect([await both.next(), await both.count(0, 1000)]).toEqual([299_999_999, 0]);
  expect([...(await both.bytes(37_499_998, 37_500_005))]).toEqual([0, 1]);
});
