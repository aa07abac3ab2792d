/** The comparison of a copy with Redis, and the sets of keys that wait for it. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { KeySets } from '../../src/tools/exchange/follow/key_sets.ts';
import { compareKeys } from '../../src/tools/exchange/from_redis/compare_keys.ts';
import { RedisSource } from '../../src/tools/exchange/from_redis/redis_source.ts';
import { withoutEqualSmallKeys } from '../../src/tools/exchange/from_redis/small_keys.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { EXPIRY, HOST, RealRedis, range, textOf } from './real_redis.ts';

const MANY = range(128).map(String);
/** What both sides get, and what then only the copy gets. The key follows each verb. */
const CASES: Record<string, readonly [string[], string[]]> = {
  value: [
    ['SET', 'a'],
    ['SET', 'b'],
  ],
  'longer value': [
    ['SET', 'a'.repeat(3000)],
    ['APPEND', 'a'.repeat(3000)],
  ],
  'end of a long value': [
    ['SET', 'a'.repeat(5000)],
    ['APPEND', 'a'],
  ],
  'missing empty value': [['SET', ''], ['DEL']],
  expiry: [
    ['SET', 'a'],
    ['PEXPIREAT', EXPIRY],
  ],
  type: [
    ['SADD', 'a'],
    ['SET', 'a'],
  ],
  'empty element': [
    ['RPUSH', 'a'],
    ['RPUSH', ''],
  ],
  'end of a long list': [
    ['RPUSH', ...MANY],
    ['RPUSH', 'a'],
  ],
  score: [
    ['ZADD', '1', 'a'],
    ['ZADD', '2', 'a'],
  ],
  'end of a long sorted set': [
    ['ZADD', ...MANY.flatMap((one) => [one, one])],
    ['ZADD', '999', 'a'],
  ],
  member: [
    ['SADD', 'a', 'b'],
    ['SREM', 'b'],
  ],
  'swapped values': [
    ['HSET', 'a', '1', 'b', '2'],
    ['HSET', 'a', '2', 'b', '1'],
  ],
  'field expiry': [
    ['HSET', 'a', '1'],
    ['HPEXPIREAT', EXPIRY, 'FIELDS', '1', 'a'],
  ],
};

describe.skipIf(!HAS_REDIS_8)('the comparison', () => {
  it('confirms small keys without the exporters, and misses no difference for that', async () => {
    const [source, target] = (await Promise.all([RealRedis.start(), RealRedis.start()])).map(
      ({ link }) => link,
    );
    const sides = { source, target, toleranceMs: 0 };
    const names = Object.keys(CASES);
    const commands = (step: 0 | 1) => names.map((name) => CASES[name][step].toSpliced(1, 0, name));
    for (const link of [source, target]) await link.ask(commands(0));
    const left = await withoutEqualSmallKeys(
      sides,
      [...names, 'missing'].map((name) => Buffer.from(name)),
    );
    expect(left.map(String)).toEqual(names.filter((name) => name.startsWith('end of a long')));

    await target.ask([...commands(1), ['SET', 'extra', '']]);
    const differing: string[] = [];
    for await (const { key } of compareKeys(sides, () => {})) differing.push(String(key));
    expect(differing.sort()).toEqual([...names, 'extra'].sort());
  });
});

describe('the connection to Redis', () => {
  it('splits a pipeline at which Redis hangs up', async () => {
    const server = createServer((socket) => {
      socket.on('error', () => {});
      socket.on('data', (bytes) => {
        const keys = String(bytes).match(/key\d/g) ?? [];
        if (keys.length > 2) socket.end();
        else socket.write(keys.map((key) => `+${key}\r\n`).join(''));
      });
    });
    await once(server.listen(0, HOST), 'listening');
    const address = { host: HOST, port: (server.address() as AddressInfo).port };
    const source = new RedisSource({ address, access: {}, database: null }, 60_000);
    onTestFinished(() => {
      source.close();
      server.close();
    });
    const keys = range(7).map((at) => `key${at}`);
    expect((await source.ask(keys.map((key) => ['GET', key]))).map(textOf)).toEqual(keys);
  });
});

describe('the keys that wait for a comparison', () => {
  it('are kept in files when they exceed the memory, so that no round must read all keys', () => {
    const sets = new KeySets(100_000);
    const keys = range(9000).map((at) => Buffer.from(`\n${at}`.repeat(at % 20)));
    for (const key of keys) sets.add(3, key);
    expect([sets.isAll, sets.isEmpty(3), sets.isEmpty(0)]).toEqual([false, false, true]);
    expect([sets.surelyHas(3, keys[1]), sets.mayHave(3, keys[1])]).toEqual([false, true]);
    expect(new Set([...sets.drain(3)].flat().map(String))).toEqual(new Set(keys.map(String)));
  });
});
