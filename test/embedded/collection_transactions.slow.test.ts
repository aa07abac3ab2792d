import { expect, it } from 'vitest';
import { type Synchronous, type Transaction, transact } from '../../src/embedded/transaction.ts';
import { bucketOf, EngineRig, settled } from './rig.ts';

function start(seed: string) {
  const rig = new EngineRig(seed);
  const engine = rig.mustOpen();
  const run = <T>(work: (txn: Transaction) => Synchronous<T>): Promise<T> =>
    settled(rig, transact(engine, work, {}));
  const afterCrash = () => {
    rig.crash();
    return bucketOf(rig.mustOpen());
  };
  return { rig, engine, bucket: bucketOf(engine), run, afterCrash };
}

it('shows puts, deletes and writes to collections to each other, and logs them as one entry', async () => {
  const { rig, engine, bucket, run, afterCrash } = start('mixed');
  await settled(rig, bucket.list('jobs').pushBack(['a']));
  await settled(rig, bucket.put('was text', 'v'));
  const before = engine.store.appliedIndex;
  await run((txn) => {
    txn.delete(bucket, 'was text').put(bucket, 'text', 'v').put(bucket, 'brief', 'v', { ttlMs: 60_000 });
    expect(txn.set(bucket, 'was text').add(['m'])).toBe(1);
    expect(txn.has(bucket, 'was text')).toBe(true);
    expect(() => txn.get(bucket, 'was text')).toThrow(/wrong kind/);
    expect(() => txn.list(bucket, 'text').pushBack(['x'])).toThrow(/wrong kind/);
    expect(txn.list(bucket, 'none').moveTo('text')).toBeUndefined();
    expect(txn.list(bucket, 'jobs').moveTo('done')).toBe('a');
    expect([txn.has(bucket, 'jobs'), txn.get(bucket, 'jobs'), txn.get(bucket, 'text')]).toEqual([
      false,
      undefined,
      'v',
    ]);
    expect(txn.entries(bucket, { gte: 'j', lt: 'u' })).toEqual([['text', 'v']]);
    txn.hash(bucket, 'replaced').set('f', 'v');
    txn.put(bucket, 'replaced', 'last');
  });
  expect(engine.store.appliedIndex).toBe(before + 1);
  const kept = afterCrash();
  expect([...kept.keys()]).toEqual(['brief', 'done', 'replaced', 'text', 'was text']);
  expect([kept.get('replaced'), await kept.list('done').range(0, -1)]).toEqual(['last', ['a']]);
  expect(kept.entry('brief')?.expiresAtMs).not.toBeNull();
});

it('writes nothing if the function throws or only reads', async () => {
  const { rig, engine, bucket, run } = start('nothing');
  await settled(rig, bucket.hash('h').set('f', 'old'));
  const before = engine.store.appliedIndex;
  const failing = run((txn) => {
    txn.hash(bucket, 'h').set('f', 'new');
    throw new Error('no');
  });
  await expect(failing).rejects.toThrow('no');
  expect(await run((txn) => txn.hash(bucket, 'h').get('f'))).toBe('old');
  expect(engine.store.appliedIndex).toBe(before);
});

it('stores the stream id that it has returned, although time has passed', async () => {
  const { rig, bucket, run, afterCrash } = start('time');
  const id = await run((txn) => {
    const added = txn.stream(bucket, 'x').add({ f: 'v' });
    rig.pass(5000);
    return added;
  });
  expect(await afterCrash().stream('x').range('-', '+', 10)).toMatchObject([{ id }]);
});

it('counts an expiry from the commit, but from the start if it uses collections', async () => {
  const { rig, bucket, run } = start('expiry');
  await run((txn) => {
    rig.pass(300_000);
    txn.put(bucket, 'plain', 'v', { ttlMs: 200 });
  });
  expect(bucket.get('plain')).toBe('v');
  await run((txn) => {
    rig.pass(300_000);
    txn.put(bucket, 'mixed', 'v', { ttlMs: 200 }).list(bucket, 'l').size();
  });
  expect(bucket.get('mixed')).toBeUndefined();
});

it('keeps more writes than a plain entry of a transaction holds', async () => {
  const { bucket, run, afterCrash } = start('many');
  await run((txn) => {
    for (let n = 0; n < 600; n++)
      txn
        .put(bucket, `${n}`, `${n}`)
        .list(bucket, 'l')
        .pushBack([`${n}`]);
  });
  const kept = afterCrash();
  expect([await kept.list('l').size(), await kept.list('l').get(-1), kept.get('7')]).toEqual([
    600,
    '599',
    '7',
  ]);
});

it('counts puts and writes to collections against one limit, and goes on after a refusal', async () => {
  const { bucket, run } = start('limit');
  const half = 'x'.repeat(8 * 1024 * 1024);
  const limit = expect.objectContaining({ code: 'LIMIT' });
  const ending = run((txn) => {
    txn.put(bucket, 'k', half);
    expect(() => txn.list(bucket, 'l').pushBack([half])).toThrow(limit);
    expect(txn.list(bucket, 'l').pushBack(['short'])).toBe(1);
    expect(() => txn.put(bucket, 'other', half)).toThrow(limit);
    throw new Error('done');
  });
  await expect(ending).rejects.toThrow('done');
});

it('refuses a handle after its transaction, and a bucket of another store', async () => {
  const { bucket, run } = start('misuse');
  const list = await run((txn) => txn.list(bucket, 'l'));
  expect(() => list.size()).toThrow(expect.objectContaining({ code: 'RELEASED' }));
  await expect(run((txn) => txn.list(start('other').bucket, 'l'))).rejects.toMatchObject({ code: 'INVALID' });
});
