import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { Batch } from '../../src/embedded/batch.ts';
import { Bucket, written } from '../../src/embedded/bucket.ts';
import { requestOf } from '../../src/embedded/collection_key.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { type Transaction, transact } from '../../src/embedded/transaction.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { bucketOf, EngineRig, settled } from './rig.ts';

const FOR_EVER = Number.POSITIVE_INFINITY;

function start(seed: string) {
  const rig = new EngineRig(seed);
  const engine = rig.mustOpen();
  /** Lets all attempts end, so that their waiters sleep. */
  const rest = async (): Promise<void> => {
    for (let round = 0; round < 8; round++) {
      rig.pass(3000);
      await new Promise(setImmediate);
    }
  };
  return { rig, engine, bucket: bucketOf(engine), rest };
}

it('answers each kind of wait when its element arrives', async () => {
  const { rig, engine, bucket, rest } = start('kinds');
  await settled(rig, bucket.stream('x').createGroup('g', '0'));
  const waits = Promise.all([
    bucket.list('l').waitPopFront(FOR_EVER),
    bucket.list('l').waitPopBack(FOR_EVER),
    bucket.list('from').waitMoveTo('to', FOR_EVER),
    bucket.list('to').waitPopFront(FOR_EVER),
    bucket.sortedSet('z').waitPopMin(FOR_EVER),
    bucket.sortedSet('z').waitPopMax(FOR_EVER),
    bucket.stream('x').waitRead('0', 5, FOR_EVER),
    bucket.stream('x').waitReadGroup('g', 'c', 5, FOR_EVER),
  ]);
  await rest();
  void bucket.list('l').pushBack(['a', 'b', 'c']);
  void transact(engine, (txn) => txn.list(bucket, 'from').pushBack(['moved']), {});
  void bucket.sortedSet('z').addMany({ low: 1, mid: 2, high: 3 });
  const entries = [
    { id: await settled(rig, bucket.stream('x').add({ f: 'v' })), fields: new Map([['f', 'v']]) },
  ];
  expect(await settled(rig, waits)).toEqual([
    'a',
    'c',
    'moved',
    'moved',
    { member: 'low', score: 1 },
    { member: 'high', score: 3 },
    entries,
    entries,
  ]);
});

it('returns nothing once its time has passed', async () => {
  const { rig, bucket } = start('timeout');
  const startUs = rig.scheduler.nowUs;
  const waits = [bucket.list('l').waitMoveTo('m', 100), bucket.stream('x').waitRead('0', 1, 100)];
  expect(
    await settled(
      rig,
      Promise.race(waits).then(() => rig.scheduler.nowUs),
    ),
  ).toBeGreaterThanOrEqual(startUs + 100_000);
  expect(await settled(rig, Promise.all(waits))).toEqual([undefined, []]);
  expect(await settled(rig, bucket.sortedSet('z').waitPopMin(0))).toBeUndefined();
});

it('wakes only the oldest waiter for one element, and writes nothing while all sleep', async () => {
  const { rig, engine, bucket, rest } = start('herd');
  await settled(rig, bucket.stream('x').createGroup('g', '0'));
  const served: number[] = [];
  for (let n = 0; n < 20; n++) {
    void bucket
      .list('l')
      .waitPopFront(FOR_EVER)
      .then(() => served.push(n));
    void bucket
      .stream('x')
      .waitReadGroup('g', `c${n}`, 1, FOR_EVER)
      .then(() => served.push(100 + n));
  }
  await rest();
  const before = engine.store.appliedIndex;
  await settled(rig, Promise.all([bucket.list('l').pushBack(['a']), bucket.stream('x').add({ f: 'v' })]));
  await rest();
  expect(served).toEqual([0, 100]);
  expect(engine.store.appliedIndex - before).toBe(4);
});

it('gets an element that arrives while its first attempt is being synced', async () => {
  const { rig, bucket } = start('race');
  const wait = bucket.list('l').waitPopFront(FOR_EVER);
  void bucket.list('l').pushBack(['a']);
  expect(await settled(rig, wait)).toBe('a');
});

it.each(['sleeps', 'makes its first attempt'])('serves a wait that %s before a newer one', async (state) => {
  const { rig, bucket, rest } = start('order');
  const list = bucket.list('l');
  const older = list.waitPopFront(500);
  if (state === 'sleeps') await rest();
  void list.pushBack(['x']);
  const newer = list.waitMoveTo('m', 500);
  expect(await settled(rig, Promise.all([older, newer]))).toEqual(['x', undefined]);
});

it('serves a long line in order, and a wait whose time ends before its turn', async () => {
  const { rig, bucket } = start('line');
  const list = bucket.list('l');
  const values = Array.from({ length: 150 }, (_, n) => `${n}`);
  const waits = Promise.all(values.map(() => list.waitPopFront(FOR_EVER)));
  void list.pushBack([...values, 'last']);
  expect(await settled(rig, Promise.all([waits, list.waitPopBack(0)]))).toEqual([values, 'last']);
});

it('serves a reader behind many that get nothing', async () => {
  const { rig, bucket, rest } = start('lines');
  const stream = bucket.stream('x');
  await settled(
    rig,
    Promise.all([stream.createGroup('late', '9999999999999'), stream.createGroup('g', '0')]),
  );
  for (let n = 0; n < 100; n++) {
    void stream.waitRead('9999999999999', 1, FOR_EVER);
    void stream.waitReadGroup('late', 'c', 1, FOR_EVER);
  }
  const waits = Promise.all([stream.waitRead('0', 1, 500), stream.waitReadGroup('g', 'c', 1, 500)]);
  await rest();
  const id = await settled(rig, stream.add({ f: 'v' }));
  expect(await settled(rig, waits)).toMatchObject([[{ id }], [{ id }]]);
});

it.each([1, 300])('wakes a part of many readers in each turn, with %i streams', async (streams) => {
  const { rig, engine, bucket, rest } = start('turns');
  let served = 0;
  for (let n = 0; n < 300; n++) {
    void bucket
      .stream(`${n % streams}`)
      .waitRead('0', 1, FOR_EVER)
      .then(() => served++);
  }
  await rest();
  const turn: (() => void)[] = [];
  rig.clock.later = (task) => turn.push(task);
  const add = (txn: Transaction): void => {
    for (let n = 0; n < streams; n++) txn.stream(bucket, `${n}`).add({ f: 'v' });
  };
  void transact(engine, add, { durability: 'buffered' });
  while (turn.length > 0) {
    const before = served;
    for (const task of turn.splice(0)) task();
    await new Promise(setImmediate);
    expect(served - before).toBeLessThan(100);
  }
  expect(served).toBe(300);
});

it.each<[string, (bucket: Bucket<string, string>, engine: Engine) => Promise<unknown>]>([
  ['delete', (bucket) => bucket.delete('x')],
  ['deleteRange', (bucket) => bucket.deleteRange({ gte: 'x', lte: 'x' })],
  ['clear', (bucket) => bucket.clear()],
  ['put', (bucket) => bucket.put('x', 'v')],
  ['put with an expiry', (bucket) => bucket.put('x', 'v', { ttlMs: 60_000 })],
  ['delete in a batch', (bucket, engine) => new Batch(engine).delete(bucket, 'x').write()],
  ['put in a batch', (bucket, engine) => new Batch(engine).put(bucket, 'x', 'v').write()],
  ['delete in a transaction', (bucket, engine) => transact(engine, (txn) => txn.delete(bucket, 'x'), {})],
  [
    'put in a transaction with collections',
    (bucket, engine) => transact(engine, (txn) => txn.put(bucket, 'x', 'v').list(bucket, 'l').size(), {}),
  ],
  [
    'an expiry that a server has set',
    (bucket, engine) => {
      const words = Bucket.collectionKeyOf(bucket, 'x').words().text('PEXPIRE').key().text('50');
      return written(engine, requestOf(words, bucket.name) as Write, 'sync');
    },
  ],
])('fails the wait of a group whose stream is removed by %s', async (_how, remove) => {
  const { rig, engine, bucket, rest } = start('removed');
  await settled(rig, bucket.stream('x').createGroup('g', '0'));
  const wait = bucket
    .stream('x')
    .waitReadGroup('g', 'c', 1, 500)
    .catch(({ code }) => code);
  await rest();
  await settled(rig, remove(bucket, engine));
  expect(await settled(rig, wait)).toBe('REFUSED');
});

it('loses no element, whenever a wait is aborted', async () => {
  const { rig, bucket, rest } = start('abort');
  const list = bucket.list('l');
  const outcomes = new Set<unknown>();
  for (let turns = 0; turns < 4; turns++) {
    const controller = new AbortController();
    const wait = list.waitPopFront(FOR_EVER, { signal: controller.signal }).catch((reason) => reason);
    const next = list.waitPopFront(500);
    await rest();
    void list.pushBack(['a']);
    for (let turn = 0; turn < turns; turn++) {
      rig.pass(100);
      await new Promise(setImmediate);
    }
    controller.abort('aborted');
    const both = await settled(rig, Promise.all([wait, next]));
    expect([
      ['aborted', 'a'],
      ['a', undefined],
    ]).toContainEqual(both);
    expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
    outcomes.add(both[0]);
  }
  expect(outcomes.size).toBe(2);
});

it('passes the element on if the woken waiter fails', async () => {
  const { rig, bucket, rest } = start('failure');
  const failing = bucket
    .list('l')
    .waitMoveTo('text', FOR_EVER)
    .catch(({ code }) => code);
  const next = bucket.list('l').waitPopFront(FOR_EVER);
  await rest();
  void bucket.put('text', 'v');
  void bucket.list('l').pushBack(['a']);
  expect(await settled(rig, Promise.all([failing, next]))).toEqual(['REFUSED', 'a']);
});

it('ends all waits when the store closes', async () => {
  const { rig, engine, bucket, rest } = start('close');
  const sleeping = bucket
    .list('l')
    .waitPopFront(FOR_EVER)
    .catch(({ code }) => code);
  await rest();
  const trying = bucket
    .list('l')
    .waitPopFront(FOR_EVER)
    .catch(({ code }) => code);
  engine.close(() => {});
  expect(await settled(rig, Promise.all([sleeping, trying]))).toEqual(['CLOSED', 'CLOSED']);
  await rest();
  expect(rig.process.holdings.timers).toBe(0);
});
