import { getEventListeners } from 'node:events';
import { expect, it } from 'vitest';
import { transact } from '../../src/embedded/transaction.ts';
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
