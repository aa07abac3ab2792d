import { describe, expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { LAYOUTS, StoredCollection } from '../../../src/kinds/collection/stored_collection.ts';
import { MET_BYTES_MAX } from '../../../src/kv/requests/request.ts';
import { finish } from '../../../src/kv/work.ts';
import { ShardRig } from '../../shards/rig.ts';
import { memoryKeys } from './memory_keys.ts';

const KEY = { bucket: 'default', key: utf8('k') };
const MIB = 1024 * 1024;

function refusalOf(task: () => void): unknown {
  try {
    task();
    return null;
  } catch (refused) {
    return refused;
  }
}

describe('one command on a collection', () => {
  it('counts what it builds and visits towards the limit of its transaction', () => {
    const { keys } = memoryKeys();
    const built = StoredCollection.create(keys, KEY, LAYOUTS.list);
    for (let at = 0; at < 5000; at++) built.members.insertAt(at, new Uint8Array(200));
    finish(built.save());
    expect(keys.touchedBytes).toBeGreaterThan(950_000);
    const cursor = StoredCollection.open(keys, KEY, LAYOUTS.list).members.cursor();
    keys.touchedBytes = MET_BYTES_MAX - 1000;
    const walk = () => {
      while (cursor.next());
    };
    expect(refusalOf(walk)).toMatchObject({ result: { message: expect.stringContaining('max met bytes') } });
  });

  it('refuses to rewrite more than 128 MiB, but may remove more', () => {
    const { keys } = memoryKeys();
    const memberOf = (at: number) => new Uint8Array(MIB).fill(at, 0, 1);
    const built = StoredCollection.create(keys, KEY, LAYOUTS.hash);
    for (let at = 0; at < 130; at++) built.members.set(memberOf(at));
    finish(built.save());
    const rewrite = () => {
      const { members } = StoredCollection.open(keys, KEY, LAYOUTS.hash);
      for (let at = 0; at < 130; at++) members.set(memberOf(at), utf8('v'));
    };
    expect(refusalOf(rewrite)).toMatchObject({
      result: { message: expect.stringContaining('max rewritten bytes') },
    });
    expect(
      refusalOf(() => finish(StoredCollection.open(keys, KEY, LAYOUTS.hash).members.removeRange(0, 130))),
    ).toBeNull();
  });
});

it('aborts a transaction over shards whose rounds pass a limit together, and so moves no element twice', () => {
  const rig = new ShardRig(1, { store: {}, log: {} });
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  const [long, move] = ['PEXPIRE {a}k 1000000', 'LMOVE {a}x {b}y LEFT RIGHT'];
  client.ask(['EVAL', "redis.call('SET', KEYS[1], ('x'):rep(12500000))", '1', '{a}k']);
  client.ask('RPUSH {a}x 1 2 3');
  expect(client.pipeline('MULTI', long, long, move, long, move, move, 'EXEC').at(-1)).toMatch(/^-EXECABORT/);
  expect(client.pipeline('LRANGE {a}x 0 -1', 'LLEN {b}y')).toEqual([['1', '2', '3'], 0]);
});

it('sweeps expired hashes with a long value at the pace of strings', () => {
  const rig = new ShardRig(1);
  const client = rig.client();
  const writes = Array.from({ length: 200 }, (_none, at) => [
    `HSET h${at} f ${'v'.repeat(600)}`,
    `PEXPIRE h${at} 5000`,
  ]);
  client.pipeline(...writes.flat());
  const log = rig.machine(1).node?.groupLog ?? expect.fail('the node runs');
  const before = log.lastIndex;
  rig.run(10_000);
  expect(rig.shardsOf(1).first.stateMachine.isTickDue(Number.MAX_SAFE_INTEGER)).toBe(false);
  expect(log.lastIndex - before).toBeLessThan(10);
});

it('draws at random inside a session', () => {
  const client = new ShardRig(1).client();
  client.ask(`SADD s ${Array.from({ length: 100 }, (_none, at) => at).join(' ')}`);
  const session = client.ask('SESSION OPEN');
  const popped = [1, 2, 3, 4].map((number) => {
    const member = client.ask(`SESSION DO ${session} ${number} SPOP s`);
    client.ask(`SADD s ${member}`);
    return member;
  });
  expect(new Set(popped).size).toBeGreaterThan(1);
});
