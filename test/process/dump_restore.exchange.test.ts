/** DUMP and RESTORE between a real Redis and a real node. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { double } from '../../src/kinds/rdb/encode.ts';
import { ValueType } from '../../src/kinds/rdb/layout.ts';
import { payloadOfLibraries } from '../../src/kinds/rdb/payload.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { payloadOf, string } from '../exchange/payloads.ts';
import {
  contentOf,
  EXPIRY,
  HOST,
  linkTo,
  RealRedis,
  range,
  sampleData,
  textOf,
} from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';

describe.skipIf(!HAS_REDIS_8)('DUMP and RESTORE', () => {
  let cluster: ProcessCluster;
  const bytesOf = (text: string) => Buffer.from(text, 'latin1');

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare([], 1);
    cluster.start(cluster.ports[0]);
    await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
  });
  afterAll(() => cluster.stop());

  it("take every encoding from Redis' MIGRATE, keep it through a restart, and give it back", async () => {
    const [port] = cluster.ports;
    const redis = await RealRedis.start({ config: ['sanitize-dump-payload yes'] });
    await redis.link.ask(sampleData());
    const keys = Object.keys(await contentOf(redis.link)).map(bytesOf);
    // MIGRATE sends the time left, which cannot be compared exactly.
    await redis.link.ask(keys.map((key) => ['PERSIST', key]));
    const expected = await contentOf(redis.link);
    await linkTo([port]).ask([['DBSIZE']]);
    expect(await redis.text('MIGRATE', HOST, String(port), '', '0', '60000', 'KEYS', ...keys)).toBe('OK');
    await cluster.end(port, 'SIGKILL');
    cluster.start(port);
    await eventually('the node', 60_000, () => cluster.info(port));
    const node = linkTo([port]);
    expect(await contentOf(node)).toEqual(expected);
    const payloads = await node.ask(keys.map((key) => ['DUMP', key]));
    await redis.link.ask(keys.map((key, at) => ['RESTORE', key, '0', bytesOf(textOf(payloads[at]))]));
    expect(await contentOf(redis.link)).toEqual(expected);
  });

  it.each([3, 20_000])(
    'carry a released entry and pending ids of deleted entries both ways, in a stream of %i',
    async (count) => {
      const [redis, node] = [
        await RealRedis.start({ config: ['sanitize-dump-payload yes'] }),
        linkTo(cluster.ports),
      ];
      const fill = `for i = 1, ${count} do redis.call('XADD', 'k', i, 'f', i) end`;
      await redis.link.ask([
        ['EVAL', fill, '0'],
        ['XGROUP', 'CREATE', 'k', 'g', '0'],
        ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '3', 'STREAMS', 'k', '>'],
        ['XNACK', 'k', 'g', 'FAIL', 'IDS', '1', '1', 'RETRYCOUNT', '7'],
        ['XDEL', 'k', '1', '2'],
      ]);
      const pending: Words[] = [
        ['XPENDING', 'k', 'g'],
        ['XPENDING', 'k', 'g', '-', '+', '1'],
      ];
      const expected = await redis.link.ask(pending);
      for (const [from, to] of [
        [redis.link, node],
        [node, redis.link],
      ]) {
        const [payload] = await from.ask([['DUMP', 'k']]);
        await to.ask([['RESTORE', 'k', '0', bytesOf(textOf(payload)), 'REPLACE']]);
        expect(await to.ask(pending)).toEqual(expected);
      }
      await node.ask([['DEL', 'k']]);
    },
  );

  const members = IS_LONG ? 250_000 : 52_000;
  it.each([
    ['string', 1, "redis.call('SETRANGE', k, 16e6, 'x')"],
    ['bitmap', 1, "redis.call('SETBIT', k, 5e7, 1)"],
    ['list', members, "redis.call('RPUSH', k, i)"],
    ['set', members, "redis.call('SADD', k, i)"],
    ['sorted set', members / 2, "redis.call('ZADD', k, i / 4, i)"],
    ['hash', 26_000, "redis.call('HSET', k, i, i)"],
    ['hash with expiries', 6000, `redis.call('HSETEX', k, 'PXAT', '${EXPIRY}', 'FIELDS', 1, i, i)`],
    [
      'stream',
      IS_LONG ? 60_000 : 6000,
      "redis.call('XADD', k, i, 'f', i) redis.pcall('XGROUP', 'CREATE', k, 'g', 0) redis.call('XCLAIM', k, 'g', 'c', 0, i, 'FORCE')",
    ],
  ])("take a large %s from Redis' DUMP and from our own", async (type, count, add) => {
    const redis = await RealRedis.start();
    await redis.text('EVAL', `local k = KEYS[1] for i = 1, ${count} do ${add} end`, '1', 'k');
    await redis.text('PEXPIREAT', 'k', EXPIRY);
    const node = linkTo(cluster.ports, type.replaceAll(' ', '-'));
    for (const from of [redis.link, node]) {
      const [payload] = await from.ask([['DUMP', 'k']]);
      await node.ask([['RESTORE', 'k', EXPIRY, bytesOf(textOf(payload)), 'REPLACE', 'ABSTTL']]);
    }
    expect(await contentOf(node)).toEqual(await contentOf(redis.link));
  });

  it('take a bitmap that is longer than a value to Redis and back', async () => {
    const redis = await RealRedis.start();
    const node = linkTo(cluster.ports, 'long-bitmap');
    await node.ask([
      ['SETBIT', 'k', '7', '1'],
      ['SETBIT', 'k', '140000000', '1'],
    ]);
    const [payload] = await node.ask([['DUMP', 'k']]);
    await redis.link.ask([['RESTORE', 'k', '0', bytesOf(textOf(payload))]]);
    const reads = [
      ['STRLEN', 'k'],
      ['BITCOUNT', 'k'],
      ['BITPOS', 'k', '1', '1'],
    ];
    const expected = await node.ask(reads);
    const [packed] = await redis.link.ask([['DUMP', 'k']]);
    await node.ask([
      ['SET', 'k', 'other'],
      ['RESTORE', 'k', '0', bytesOf(textOf(packed)), 'REPLACE'],
    ]);
    expect([await redis.link.ask(reads), await node.ask(reads)]).toEqual([expected, expected]);
  });

  it('answer as Redis does', async () => {
    const redis = await RealRedis.start();
    await redis.text('RPUSH', 'source', 'a', 'b');
    const payload = bytesOf(await redis.text('DUMP', 'source'));
    const commands: Words[] = [
      ['DUMP', 'missing'],
      ['SET', 'k', 'v', 'EX', '900'],
      ['RESTORE', 'k', '0', payload],
      ['RESTORE', 'k', '0', payload, 'replace', 'IDLETIME', '5'],
      ['TTL', 'k'],
      ['RESTORE', 'k', EXPIRY, payload, 'REPLACE', 'ABSTTL'],
      ['PEXPIRETIME', 'k'],
      ['LRANGE', 'k', '0', '-1'],
      ['RESTORE', 'k', '1', payload, 'REPLACE', 'ABSTTL'],
      ['EXISTS', 'k'],
      ['RESTORE', 'k', '-1', payload],
      ['RESTORE', 'k', 'x', payload],
      ...['FREQ', 'FREQ 256', 'FREQ x', 'IDLETIME -1', 'FREQ 1 IDLETIME 1'].map((options) => [
        'RESTORE',
        'k',
        '0',
        payload,
        ...options.split(' '),
      ]),
      ['RESTORE', 'k', '0', payloadOf(ValueType.list, 0)],
      [
        'RESTORE',
        'scores',
        '0',
        payloadOf(ValueType.sortedSet, 2, string('a'), double(-0), string('b'), double(5e-324)),
      ],
      ['ZRANGEBYSCORE', 'scores', '(0', '1e-300'],
      ['RESTORE', 'k', '0', payload.subarray(1)],
      ['RESTORE', 'k', '0', ''],
      [
        'EVAL',
        "redis.call('restore', 'copy', 0, ARGV[1]) redis.call('restore', 'again', 0, redis.call('dump', 'copy'))",
        '0',
        payload,
      ],
      ['LRANGE', 'again', '0', '-1'],
    ];
    expect(await linkTo(cluster.ports, 'answers').send(commands)).toEqual(await redis.link.send(commands));
  });

  it('of functions answer as Redis does', async () => {
    const redis = await RealRedis.start();
    const library = (name: string, own = name) =>
      `#!lua name=${name}\nredis.register_function('${own}', function() return '${name}' end)`;
    const restore = (codes: string[], ...policy: string[]): Words => [
      'FUNCTION',
      'RESTORE',
      payloadOfLibraries(codes.map((code) => Buffer.from(code))),
      ...policy,
    ];
    const changes: Words[] = [
      restore([], 'FLUSH'),
      restore([library('a'), library('b')]),
      restore([library('c'), library('a')], 'append'),
      restore([library('c'), library('d', 'a')], 'REPLACE'),
      restore([library('a', 'b'), library('b', 'a')], 'REPLACE'),
      restore([library('c'), library('c', 'd')], 'FLUSH'),
      restore([library('c'), library('d', 'c')], 'FLUSH'),
      restore([library('c'), '#!lua name=empty\n']),
      restore([library('c'), 'return 1']),
      restore([library('c')], 'MERGE'),
      ['FUNCTION', 'RESTORE', 'no payload at all'],
      ['FUNCTION', 'RESTORE', payloadOf(ValueType.string, string('v'))],
      restore([library('c')], 'FLUSH'),
    ];
    const commands = changes.flatMap((change) => [
      change,
      ...['a', 'b', 'c'].map((name) => ['FCALL', name, '0']),
    ]);
    expect(await linkTo(cluster.ports, 'default', 'off').send(commands)).toEqual(
      await redis.link.send(commands),
    );
  });

  it('restore a vector set, and refuse what they cannot carry whole', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask([
      ...range(3).map((at) => ['VADD', 'vectors', 'VALUES', '2', '1', String(at), `e${at}`]),
      ['VADD', 'reduced', 'REDUCE', '2', 'VALUES', '3', '1', '2', '3', 'e'],
      ['SETRANGE', 'long', String(65 * 2 ** 20), 'x'],
    ]);
    const node = linkTo(cluster.ports, 'limits');
    const restore = async (key: string) =>
      textOf((await node.send([['RESTORE', key, '0', bytesOf(await redis.text('DUMP', key))]]))[0]);
    expect(await restore('vectors')).toBe('OK');
    expect(await restore('reduced')).toContain('cannot be restored whole');
    expect(await restore('long')).toContain('(max restored bytes)');
    await node.ask(range(17).map(() => ['RPUSH', 'list', Buffer.alloc(2 ** 20)]));
    const reads = [
      ['VSIM', 'vectors', 'VALUES', '2', '0', '1'],
      ['DUMP', 'vectors'],
      ['DUMP', 'list'],
      ['DBSIZE'],
    ];
    expect((await node.send(reads)).map(textOf)).toEqual([
      'e2 e1 e0',
      expect.stringContaining('cannot write a vectorset'),
      expect.stringContaining('(max value bytes)'),
      '2',
    ]);
  });
});
