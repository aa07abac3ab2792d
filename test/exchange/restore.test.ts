/** RESTORE of payloads that no Redis would make, at a simulated node. `test/process/dump_restore` has those of real servers. */

import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import * as encode from '../../src/kinds/rdb/encode.ts';
import { ValueType } from '../../src/kinds/rdb/layout.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { OK } from '../../src/protocol/reply.ts';
import { classOf } from '../../src/server/connection/command_class.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import type { Conversation } from '../../src/server/frontends/conversation/conversation.ts';
import { type BatchOwner, PendingBatch } from '../../src/server/frontends/resp/pending_batch.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { IS_LONG } from '../long.ts';
import { ShardRig } from '../shards/rig.ts';
import { bytesOf, moduleId, payloadOf, string } from './payloads.ts';
import { EXPIRY, RealRedis, range } from './real_redis.ts';

const MANY = 60_000;
const LIST = payloadOf(ValueType.list, 2, string('a'), string('b'));
const repeated = (count: number, bytes: Buffer): Buffer => Buffer.alloc(count * bytes.length, bytes);

function parse(payload: Buffer) {
  const context = { ...DEFAULT_LIMITS, commands: COMMAND_TABLE, bucket: 'default', used: [] };
  return makeCommand(bytesOf('RESTORE'), [bytesOf('k'), bytesOf('0'), payload], context);
}

/** A list of zeros, in which each LZF match of 3 bytes stands for 132 elements. */
function compressedList(matches: number): Buffer {
  const plain = encode.listpack(range(1 + 132 * matches).map(() => 0));
  const packed = bytesOf(7, plain.subarray(0, 8), repeated(matches, bytesOf(0xe0, 255, 1)), 0, 0xff);
  return payloadOf(
    ValueType.quicklist,
    1,
    2,
    0xc3,
    ...[packed, plain].map(({ length }) => encode.length(length)),
    packed,
  );
}

describe('RESTORE', () => {
  it.each(
    Object.entries({
      'empty nodes': () => [
        ValueType.quicklist,
        encode.length(MANY),
        repeated(MANY, bytesOf(2, string(encode.listpack([])))),
      ],
      'deleted entries': () => [
        ValueType.stream1,
        1,
        string(Buffer.alloc(16)),
        string(encode.listpack([0, MANY / 4, 0, 0, ...range(MANY / 4).flatMap(() => [3, 0, 1, 3])])),
        Buffer.alloc(4),
      ],
      "a module's numbers": () => [
        ValueType.module,
        moduleId('ReJSON-RL', 3),
        5,
        string('1'),
        repeated(MANY, bytesOf(2, 0)),
        0,
      ],
    }),
  )('counts %s towards its limit, though they make no write', (_what, pieces) => {
    expect(parse(payloadOf(...pieces()))).toMatchObject({ request: { type: 'restore-packed' } });
  });

  it('ends a batch after a short payload that was much work, whether it is parsed or packed', () => {
    expect([LIST, compressedList(20)].map((payload) => classOf(parse(payload)))).toEqual(['write', 'alone']);
    const conversation = { client: { parser: {} }, take: () => OK } as unknown as Conversation;
    const batch = new PendingBatch(conversation, {} as BatchOwner);
    batch.take(parse(compressedList(400)), 'local');
    expect(batch.isFull).toBe(true);

    const client = new ShardRig(1).client();
    const replies = client.pipeline(
      ...[20, 400].map((matches) => ['RESTORE', 'k', '0', compressedList(matches), 'REPLACE']),
      'MULTI',
      ['RESTORE', 'queued', '0', compressedList(1)],
      'EXEC',
      ['EVAL', "return redis.call('RESTORE', 'called', 0, ARGV[1])", '0', compressedList(1)],
      ...['k', 'queued', 'called'].map((key) => ['LLEN', key]),
    );
    expect(replies).toEqual(['OK', 'OK', 'OK', 'QUEUED', ['OK'], 'OK', 52801, 133, 133]);
  });

  it('takes a large payload in a transaction and a script, and changes nothing if its end is damaged', () => {
    const client = new ShardRig(1).client();
    const elements = repeated(2000, string('e'.repeat(100)));
    const [large, cut] = [2000, 2001].map((count) =>
      payloadOf(ValueType.list, encode.length(count), elements),
    );
    const replies = client.pipeline(
      ['RESTORE', 'k', '0', compressedList(400)],
      ['RESTORE', 'k', '0', large],
      ['RESTORE', 'k', '0', cut, 'REPLACE'],
      ['RESTORE', 'k', '0', large.subarray(0, -1), 'REPLACE'],
      ['RESTORE', 'k', '0', payloadOf(ValueType.module, moduleId('graphdata', 4), elements), 'REPLACE'],
      'MULTI',
      ['RESTORE', 'queued', '900000', large],
      'TTL queued',
      'EXEC',
      ['EVAL', "return redis.call('RESTORE', 'called', 0, ARGV[1])", '0', large],
      ...['k', 'queued', 'called'].map((key) => ['LLEN', key]),
    );
    const refusals = ['BUSYKEY', 'ends too early', 'checksum are wrong', 'graphdata'].map((why) =>
      expect.stringContaining(why),
    );
    expect(replies).toEqual([
      'OK',
      ...refusals,
      'OK',
      'QUEUED',
      'QUEUED',
      ['OK', 900],
      'OK',
      52_801,
      2000,
      2000,
    ]);
  });

  it('gives each replica a large payload that a transaction across shards restores', () => {
    const rig = new ShardRig(3);
    const client = rig.client();
    rig.operate('SHARD SPLIT INTO 2');
    expect(client.shards()).toHaveLength(2);
    const large = payloadOf(ValueType.list, encode.length(2000), repeated(2000, string('e'.repeat(100))));
    const replies = client.pipeline(
      'MULTI',
      ...['a', 'b'].map((key) => ['RESTORE', key, '0', large]),
      'EXEC',
    );
    expect(replies.at(-1)).toEqual(['OK', 'OK']);
    for (const id of [1, 2, 3]) expect(rig.client(id).pipeline('LLEN a', 'LLEN b')).toEqual([2000, 2000]);
  });

  it('is taken once in a TXN', () => {
    const client = new ShardRig(1).client();
    const step = (key: string) => ['4', 'RESTORE', key, '0', LIST];
    expect(
      client.pipeline(['TXN', 'THEN', ...step('a'), ...step('b')], ['TXN', 'THEN', ...step('a')]),
    ).toEqual([expect.stringContaining('only one RESTORE'), [1, ['OK']]]);
  });

  it('refuses an empty collection, and keeps the key', () => {
    const client = new ShardRig(1).client();
    const replies = client.pipeline(
      'SET k v',
      ['RESTORE', 'k', '0', payloadOf(ValueType.set, 0), 'REPLACE'],
      'GET k',
    );
    expect(replies).toEqual(['OK', '-ERR Bad data format', 'v']);
  });

  it('sends one keyspace event, and none if it fails', () => {
    const rig = new ShardRig(1);
    const [client, subscriber] = [rig.client(), rig.client()];
    client.ask('CONFIG SET notify-keyspace-events KAn');
    subscriber.ask('SUBSCRIBE __keyspace@0__:k');
    client.pipeline(
      ['RESTORE', 'k', '9000', LIST],
      ['RESTORE', 'k', '0', LIST],
      'MULTI',
      ['RESTORE', 'k', '0', payloadOf(ValueType.string, string('v'.repeat(200_000))), 'REPLACE'],
      'APPEND k w',
      'EXEC',
      ['RESTORE', 'k', '1', LIST, 'REPLACE', 'ABSTTL'],
      ['RESTORE', 'k', '1', LIST, 'ABSTTL'],
    );
    rig.run(100);
    expect(range(7).map(() => subscriber.poll()?.[2])).toEqual([
      'new',
      'restore',
      'new',
      'restore',
      'append',
      'del',
      undefined,
    ]);
  });

  it.each([
    [20, '[1e2]'],
    [21, '[100.0]'],
  ])(
    'of a packed document stores what an entry of peer revision %i has always stored',
    (revision, stored) => {
      setTinySizes(['parsed-payload-bytes']);
      onTestFinished(() => setTinySizes([]));
      const text = `[1e2]${' '.repeat(40)}`;
      const payload = payloadOf(ValueType.module, moduleId('ReJSON-RL', 3), 5, string(text), 0);
      const { run } = loneMachine();
      run(['RESTORE', 'k', '0', payload], revision);
      expect(run('GET k')).toEqual({ type: 'value', value: utf8(stored) });
    },
  );

  it.skipIf(!HAS_REDIS_8).each(['parsed', 'applied'])(
    'takes or refuses any damaged payload whose checksum is right, and the node goes on: read when it is %s',
    async (when) => {
      if (when === 'applied') setTinySizes(['parsed-payload-bytes']);
      onTestFinished(() => setTinySizes([]));
      const redis = await RealRedis.start({ config: ['rdbcompression no', 'zset-max-listpack-entries 2'] });
      await redis.link.ask([
        ['RPUSH', 'list', 'a', '1', '-300', '70000'],
        ['SADD', 'intset', '1', '2'],
        ['ZADD', 'small zset', '1.5', 'a', '2', 'b'],
        ['ZADD', 'zset', '1.5', 'a', '2', 'b', '-inf', 'c'],
        ['HSETEX', 'hash', 'PXAT', EXPIRY, 'FIELDS', '2', 'a', '1', 'b', '2'],
        ['HSETEX', 'long hash', 'PXAT', EXPIRY, 'FIELDS', '1', 'a', 'v'.repeat(65)],
        ...range(3).map((at) => ['XADD', 'stream', `${at}-1`, `f${at >> 1}`, 'v']),
        ['XGROUP', 'CREATE', 'stream', 'g', '0'],
        ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '2', 'STREAMS', 'stream', '>'],
        ...range(2).map((at) => ['VADD', 'vectors', 'VALUES', '2', '1', `${at}`, `e${at}`, 'M', '256']),
      ]);
      const client = new ShardRig(1).client();
      const bodies: Buffer[] = [];
      for (const key of ['list', 'intset', 'small zset', 'zset', 'hash', 'long hash', 'stream', 'vectors']) {
        const payload = Buffer.from(await redis.text('DUMP', key), 'latin1');
        expect(client.ask(['RESTORE', key, '0', payload]), key).toBe('OK');
        bodies.push(payload.subarray(0, -10));
      }
      const byte = fc.oneof(fc.nat(255), fc.nat(3), fc.constantFrom(0x7f, 0x80, 0x81, 0xff));
      const changes = fc.array(fc.tuple(fc.nat(), byte), { minLength: 1, maxLength: 3 });
      const property = fc.property(fc.constantFrom(...bodies), changes, (body, changed) => {
        const damaged = Buffer.from(body);
        for (const [place, value] of changed) damaged[place % body.length] = value;
        const [, restored, kept, dumped] = client.pipeline(
          'SET k old',
          ['RESTORE', 'k', '0', payloadOf(damaged), 'REPLACE'],
          ['EVAL', "return redis.pcall('GET', 'k') == 'old'", '0'],
          ['EVAL', "return #(redis.call('DUMP', 'k') or '')", '0'],
        );
        expect(kept === 1, `${damaged.toString('hex')}: ${restored}`).toBe(restored !== 'OK');
        expect(String(dumped), damaged.toString('hex')).toMatch(/^\d+$|cannot write a vectorset/);
      });
      await fc.assert(property, { seed: 53, numRuns: IS_LONG ? 4000 : 200 });
    },
  );
});
