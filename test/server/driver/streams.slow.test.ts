import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { ShardRig } from '../../shards/rig.ts';
import { ask, put, RawDriver } from './raw_driver.ts';

const credit = (id: number) => ask('credit', { responses: 1 }, { id });

describe.each([1, 4])('in a cluster of %i shards', (shards) => {
  const prepare = () => {
    const rig = new ShardRig(3);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    return { rig, driver: new RawDriver(rig, 2) };
  };

  it('a feed reports changes promptly, continues at another node, and stops when cancelled', () => {
    const { rig, driver } = prepare();
    const id = driver.send(ask('feed', { prefix: utf8('a') }));
    expect(driver.next(id).changes.changes).toEqual([]);
    const { revision } = driver.call(put('a1', 'x')).result;
    rig.run(100);
    const { changes, position } = driver.poll(id).changes;
    expect(changes).toEqual([{ type: 1, key: 'a1', value: 'x', revision, collection: '' }]);
    driver.send(credit(id));
    driver.send(ask('cancel', {}, { id }));
    rig.client().pipeline('DEL a1', 'SET b y');
    rig.run(2000);
    expect(driver.received).toEqual([]);
    const resumed = new RawDriver(rig, 3).call(ask('feed', { prefix: utf8('a'), position }));
    expect(resumed.changes.changes).toMatchObject([{ type: 2, key: 'a1' }]);
  });

  it("a feed names a collection's type, and FEED does so on request", () => {
    const { rig, driver } = prepare();
    const { position } = driver.call(ask('feed')).changes;
    const client = rig.client(3);
    client.pipeline('HSET {t}h f v', ['SET', '{t}s', ''], 'SADD {t}gone v', 'DEL {t}gone');
    expect(driver.call(ask('feed', { position })).changes.changes).toMatchObject([
      { type: 1, key: '{t}h', collection: 'hash' },
      { type: 1, key: '{t}s', collection: '' },
      { type: 2, key: '{t}gone', collection: '' },
    ]);
    const changesOf = (options: string) =>
      client.ask(`FEED ${position} ${options}`)[1].map((change: unknown[]) => change.slice(1));
    expect(changesOf('WITHTYPES LIMIT 5')).toEqual([
      ['set', '{t}h', null, 'hash'],
      ['set', '{t}s', '', 'string'],
      ['delete', '{t}gone', null, null],
    ]);
    expect(changesOf('LIMIT 5')[0]).toEqual(['set', '{t}h', null]);
  });

  it('a feed from before a restart is reported as expired', () => {
    const { rig, driver } = prepare();
    const { position } = driver.call(ask('feed')).changes;
    driver.call(put('a', 'x'));
    rig.run(200);
    for (const id of [1, 2, 3]) rig.client(id).ask('FLUSH');
    for (const id of [1, 2, 3]) rig.kill(id);
    for (const id of [1, 2, 3]) rig.boot(id);
    rig.run(3000);
    expect(new RawDriver(rig, 2).call(ask('feed', { position })).error.code).toBe('FEED_EXPIRED');
  });

  it('a wait for a change ends with a write, an expiry, or after ten seconds', () => {
    const { rig, driver } = prepare();
    const wait = (revision: number) =>
      driver.send(ask('awaitChange', { key: utf8('k'), revision: BigInt(revision) }));
    const first = wait(0);
    rig.client().ask('SET other x');
    rig.run(2000);
    expect(driver.poll(first)).toBeUndefined();
    const revision = rig.client().ask('SET k v PX 2500 REV');
    rig.run(100);
    expect(driver.poll(first).result).toMatchObject({ ok: true, value: 'v', revision });
    const second = wait(revision);
    rig.run(2800);
    expect(driver.poll(second).result.ok).toBe(false);
    const third = wait(0);
    rig.run(10_000);
    expect(driver.poll(third).result.ok).toBe(false);
  });
});
