import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Snapshot } from '../../src/embedded/database.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { transact } from '../../src/embedded/transaction.ts';
import { CollectionHead } from '../../src/kinds/collection/collection_head.ts';
import { readCases } from '../drivers/support/cases.ts';
import { expand, matches, show } from '../drivers/support/patterns.ts';
import { runs } from '../long.ts';
import { bucketOf, EngineRig, settled } from './rig.ts';

const SMALL = {
  segmentBytes: 4096,
  store: { memtableBytes: 2048, blockBytes: 128, tableBytes: 2048, levelBytes: 4096, mergeAtTables: 2 },
};

function storedRecords(engine: Engine): number {
  const iterator = engine.iterator({}, null);
  let count = 0;
  while (iterator.next()) count++;
  iterator.close();
  return count;
}

describe("the drivers' conformance cases", () => {
  type Step = Record<'collection' | 'key' | 'call' | 'bucket' | 'error' | 'save', string> & {
    args?: unknown[];
    expect?: unknown;
  };
  const cases = readCases().filter(({ name }) =>
    /^collections: a (hash|list|set|sorted set|stream) /.test(name),
  );
  const argumentOf = (given: unknown): unknown => {
    if (Array.isArray(given)) return given.map(argumentOf);
    return /^-?Infinity$/.test(String(given)) ? Number(given) : ((given as { ms?: number }).ms ?? given);
  };
  const plain = (_name: string, part: unknown): unknown =>
    part instanceof Map ? Object.fromEntries(part) : /^-?Infinity$/.test(String(part)) ? String(part) : part;

  it('cover each type', () => expect(cases).toHaveLength(5));

  const ways = cases.flatMap((one) => ['the store', 'a transaction'].map((way) => ({ ...one, way })));

  it.each(ways)('hold for $way: $name', async ({ steps, way }) => {
    const rig = new EngineRig('cases');
    const engine = rig.mustOpen();
    const variables: Record<string, unknown> = { bucket: 'b' };
    for (const given of steps) {
      const step = expand(given, variables) as Step;
      const bucket = bucketOf(engine, step.bucket);
      const opener = step.collection.replace(/^./, (first) => first.toLowerCase());
      const callOn = (owner: object, ...place: unknown[]) =>
        Reflect.get(owner, opener)
          .apply(owner, place)
          [step.call](...(step.args ?? []).map(argumentOf));
      const answer = settled(
        rig,
        way === 'the store'
          ? callOn(bucket, step.key)
          : transact(engine, (txn) => callOn(txn, bucket, step.key), {}),
      );
      if (step.error !== undefined) await expect(answer).rejects.toMatchObject({ code: 'REFUSED' });
      else {
        const result = JSON.parse(JSON.stringify((await answer) ?? null, plain));
        variables[step.save] = result;
        expect(!('expect' in step) || matches(result, step.expect), `${show(step)}: ${show(result)}`).toBe(
          true,
        );
      }
    }
  });
});

it('keeps each acknowledged write through a crash, and a prefix of the others', async () => {
  for (let seed = 0; seed < runs(6); seed++) {
    const rig = new EngineRig(`crash ${seed}`, SMALL);
    let kept = 0;
    for (let life = 0; life < 3; life++) {
      const bucket = bucketOf(rig.mustOpen());
      const [list, hash, set, zset, stream] = [
        bucket.list('l'),
        bucket.hash('h'),
        bucket.set('s'),
        bucket.sortedSet('z'),
        bucket.stream('x'),
      ];
      const found = [
        await list.range(0, -1),
        await hash.fields(),
        await set.members(),
        (await zset.range(0, -1)).map(({ member }) => member),
        (await stream.range('-', '+', 1000)).map(({ fields }) => fields.get('n')),
      ].map((names) => names.map(Number).sort((a, b) => a - b));
      // Write number n goes to the collection n % 5.
      const total = found.flat().length;
      const all = Array.from({ length: total }, (_none, n) => n);
      expect(total, `seed ${seed}`).toBeGreaterThanOrEqual(kept);
      expect(found, `seed ${seed}`).toEqual(found.map((_names, at) => all.filter((n) => n % 5 === at)));
      const writes = [
        (n: string) => list.pushBack([n]),
        (n: string) => hash.set(n, 'v'.repeat(100)),
        (n: string) => set.add([n]),
        (n: string) => zset.add(n, Number(n)),
        (n: string) => stream.add({ n }),
      ];
      for (let n = total; n < total + 40 + seed; n++) {
        void writes[n % 5](String(n)).then(() => {
          kept = Math.max(kept, n + 1);
        });
        rig.pass(700);
      }
      await new Promise(setImmediate);
      expect(kept).toBeGreaterThan(total);
      rig.crash();
    }
  }
});

it.each(['delete', 'put', 'deleteRange', 'clear'] as const)(
  'frees the members when %s removes the key',
  async (how) => {
    const rig = new EngineRig('free');
    const engine = rig.mustOpen();
    const bucket = bucketOf(engine);
    await settled(
      rig,
      bucket.hash('h').setMany(Array.from({ length: 500 }, (_none, n) => [`${n}`, 'v'.repeat(500)] as const)),
    );
    expect(storedRecords(engine)).toBeGreaterThan(50);
    const removals = {
      delete: () => bucket.delete('h'),
      put: () => bucket.put('h', 'v'),
      deleteRange: () => bucket.deleteRange({ prefix: 'h' }),
      clear: () => bucket.clear(),
    };
    await settled<unknown>(rig, removals[how]());
    expect(storedRecords(engine)).toBeLessThan(10);
  },
);

it('reads a long collection in steps, as it was at the call', async () => {
  const rig = new EngineRig('long');
  const engine = rig.mustOpen();
  const set = bucketOf(engine).set('s');
  await settled(rig, set.add(Array.from({ length: 40_000 }, (_none, n) => `${n}`)));
  const members = set.members();
  await settled(rig, set.remove(['1', '4999'], { durability: 'buffered' }));
  expect(await settled(rig, members)).toHaveLength(40_000);
  const interrupted = set.members();
  engine.close(() => {});
  await expect(settled(rig, interrupted)).rejects.toMatchObject({ code: 'CLOSED' });
});

it('reads an expired key as an empty collection, and refuses another type', async () => {
  const rig = new EngineRig('types');
  const bucket = bucketOf(rig.mustOpen());
  await settled(rig, bucket.put('k', 'v', { ttlMs: 1000 }));
  await expect(bucket.list('k').size()).rejects.toMatchObject({ code: 'REFUSED' });
  rig.pass(2_000_000);
  expect(await bucket.list('k').size()).toBe(0);
  await settled(rig, bucket.list('k').pushBack(['a']));
  expect(() => bucket.get('k')).toThrow(/holds a list/);
});

it('reads a snapshot as it was taken, through later writes and a compaction', async () => {
  const rig = new EngineRig('snapshot', SMALL);
  const engine = rig.mustOpen();
  const bucket = bucketOf(engine);
  const members = Array.from({ length: 3000 }, (_none, n) => `${n}`);
  await settled(rig, bucket.list('l').pushBack(members));
  await settled(rig, bucket.hash('h').set('f', 'old'));
  await settled(rig, bucket.put('brief', 'v', { ttlMs: 1000 }));
  const snapshot = new Snapshot(engine, engine.moment());
  const then = snapshot.bucket('b');
  await settled(rig, bucket.hash('h').set('f', 'new'));
  expect(await then.hash('h').get('f')).toBe('old');
  await settled(rig, bucket.delete('l'));
  await settled(rig, bucket.set('s').add(['m']));
  rig.pass(2_000_000);
  await settled(rig, new Promise((resolve) => engine.compact(resolve)));
  expect(await settled(rig, then.list('l').range(0, -1))).toEqual(members);
  expect((await then.hash('h').scan('0', 10)).items).toEqual(new Map([['f', 'old']]));
  expect(await then.set('s').size()).toBe(0);
  await expect(then.set('brief').size()).rejects.toMatchObject({ code: 'REFUSED' });
  // @ts-expect-error
  await expect(then.list('l').popFront()).rejects.toMatchObject({ code: 'INVALID' });
  // @ts-expect-error
  await expect(then.stream('x').waitRead('0', 1, 10)).rejects.toMatchObject({ code: 'INVALID' });
  snapshot.release();
  await expect(then.hash('h').size()).rejects.toMatchObject({ code: 'RELEASED' });
});

it('refuses wrong arguments', async () => {
  const bucket = bucketOf(new EngineRig('wrong').mustOpen());
  const calls = [
    () => bucket.set('s').add('abc' as never),
    () => bucket.set('s').add([]),
    () => bucket.list('l').get(0.5),
    () => bucket.hash('h').setMany(['ab'] as never),
    () => bucket.sortedSet('z').add('m', Number.NaN),
    () => bucket.hash('h').set('f', 'v', { ttlMs: 1 } as never),
    () => bucket.list('l').waitPopFront(Number.NaN),
    () => bucket.list('l').waitPopFront(1, { signal: 1 } as never),
    () => bucket.list('l').waitPopFront(1, { timeoutMs: 1 } as never),
    () => bucket.stream('x').waitRead('$', 1, 1),
  ];
  for (const call of calls) await expect(call()).rejects.toMatchObject({ code: 'INVALID' });
});

it('keeps a hot collection resident through reads, writes and transactions', async () => {
  const rig = new EngineRig('resident');
  const engine = rig.mustOpen();
  const bucket = bucketOf(engine);
  const hash = bucket.hash('h');
  const change = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      await settled(rig, hash.set('f', `${round}`));
      expect(await hash.get('f')).toBe(`${round}`);
      await hash.scan('0', 10);
      await settled(
        rig,
        transact(engine, (txn) => txn.hash(bucket, 'h').set('g', `${txn.hash(bucket, 'h').get('f')}`), {}),
      );
    }
  };
  await change(3);
  const encode = vi.spyOn(CollectionHead.prototype, 'lendBytes');
  onTestFinished(() => encode.mockRestore());
  await change(20);
  expect(encode).not.toHaveBeenCalled();
  expect(engine.statistics().residentBytes).toBeGreaterThan(0);
});
