/**
 * RDB files and payloads between a real node and each of several real servers: `redis-server`, and the programs of Redis or Valkey that
 * `ENVELOPEDB_REDIS_SERVERS` lists like PATH.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import type { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { runCli } from '../cli/run_cli.ts';
import {
  contentOf,
  DISPUTED,
  EXPIRY,
  HOST,
  LIBRARY,
  linkTo,
  RealRedis,
  sampleData,
  textOf,
} from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { nodeFlag } from './moving.ts';

const PROGRAMS = ['redis-server', ...(process.env.ENVELOPEDB_REDIS_SERVERS?.split(delimiter) ?? [])];
/** See `BackLengths` in `src/kinds/rdb/encode.ts`. */
const SHORT_BACK_LENGTHS = /^(Redis 8\.(8\.[0-4]|10\.[0-3])|Valkey 9\.1\.[0-2])$/;
const SERVERS = PROGRAMS.map((program) => {
  const said = spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout ?? '';
  const [, family = '', version = '0'] = /^(\w+) server v=(\S+)/.exec(said) ?? [];
  const since = (redis: number, valkey: number): boolean =>
    Number.parseFloat(version) >= (family === 'Valkey' ? valkey : redis);
  const name = `${family} ${version}`;
  return { name, program, since, misreadsLengths: SHORT_BACK_LENGTHS.test(name) };
});
const NEVER = Number.POSITIVE_INFINITY;
/** Redis compresses it. */
const LONG_LIBRARY = `${LIBRARY}\n-- ${'comment '.repeat(20)}`;
const bytesOf = (text: string) => Buffer.from(text, 'latin1');

describe.skipIf(!HAS_REDIS_8)('a node', () => {
  let cluster: ProcessCluster;
  let node: BucketLink;

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare([], 1);
    cluster.start(cluster.ports[0]);
    await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
  });
  beforeEach(async () => {
    node = linkTo(cluster.ports);
    await node.ask([['FLUSHALL'], ['FUNCTION', 'FLUSH']]);
  });
  afterAll(() => cluster.stop());

  async function exported(): Promise<{ rdb: Buffer; stderr: string }> {
    const path = join(cluster.directory, 'back.rdb');
    const { code, stderr } = await runCli(['export', path, '--format', 'rdb', ...nodeFlag(cluster)]);
    expect(code, stderr).toBe(0);
    return { rdb: readFileSync(path), stderr };
  }

  it('exports a string that is longer than a value', async () => {
    const bytes = 17 * 2 ** 20;
    const writes = [
      ['SETBIT', 'bits', String(8 * bytes - 1), '0'],
      ['SETBIT', 'bits', '9', '1'],
      ['SETRANGE', 'bits', '4000', Buffer.alloc(5 * 2 ** 20, 'abc\0')],
      ['SETBIT', 'bits', String(8 * bytes - 9), '1'],
      ['PEXPIREAT', 'bits', EXPIRY],
      ['SET', 'next', 'v'],
    ];
    await node.ask(writes);
    const back = await RealRedis.start({ rdb: (await exported()).rdb });
    const reads = [
      ['EVAL', "return redis.sha1hex(redis.call('GET', 'bits'))", '0'],
      ['PEXPIRETIME', 'bits'],
      ['GET', 'next'],
    ];
    const loaded = await back.link.ask(reads);
    await back.link.ask([['FLUSHALL'], ...writes]);
    expect(loaded).toEqual(await back.link.ask(reads));
  });

  describe.each(SERVERS)('with $name', ({ program, since, misreadsLengths }) => {
    const data = sampleData(since(7.4, 9) ? 8 : 7);

    /** Before version 7, Redis has neither PEXPIRETIME nor a stream's counters. So Redis 8 stands in for it, and they are ignored. */
    async function expectSame(server: RealRedis, writes: readonly Words[]): Promise<void> {
      const reference = since(7, 0) ? server : await RealRedis.start();
      if (reference !== server) await reference.link.ask(writes);
      const [ours, theirs] = [await contentOf(node), await contentOf(reference.link)].map((content) =>
        since(7, 0) ? content : JSON.parse(JSON.stringify(content).replaceAll(/ max-deleted[^"]*/g, '')),
      );
      expect(ours).toEqual(theirs);
    }

    it.each(['lru', 'lfu'])('imports its RDB file, saved with the policy %s', async (policy) => {
      const server = await RealRedis.start({ program, config: [`maxmemory-policy allkeys-${policy}`] });
      await server.link.ask(data);
      const { code, stderr } = await runCli(['import', (await server.save()).path, ...nodeFlag(cluster)]);
      expect(code, stderr).toBe(0);
      await expectSame(server, data);
    });

    it('takes its MIGRATE', async () => {
      const server = await RealRedis.start({ program });
      // MIGRATE sends the time left, which cannot be compared exactly.
      const lasting = data.filter(([verb]) => verb !== 'PEXPIREAT');
      await server.link.ask(lasting);
      const keys = lasting.filter(([verb]) => !/^X(GROUP|READ)/.test(String(verb))).map(([, key]) => key);
      const target = [
        HOST,
        String(cluster.ports[0]),
        '',
        '0',
        '60000',
        'COPY',
        'KEYS',
        'empty stream',
        ...new Set(keys),
      ];
      expect(await server.text('MIGRATE', ...target)).toBe('OK');
      await expectSame(server, lasting);
    });

    /** Returns the keys, without what the manual says that this server cannot take. */
    async function fillNode(): Promise<Buffer[]> {
      await node.ask(sampleData(since(7.4, NEVER) ? 8 : 7));
      if (!misreadsLengths) await node.ask([['XADD', 'stream', '*', 'f', DISPUTED]]);
      if (!since(7, 0)) await node.ask([['DEL', 'stream', 'empty stream']]);
      return Object.keys(await contentOf(node)).map(bytesOf);
    }

    it('dumps what it restores', async () => {
      const server = await RealRedis.start({ program, config: ['sanitize-dump-payload yes'] });
      const keys = await fillNode();
      await node.ask(keys.map((key) => ['PERSIST', key]));
      const expected = await contentOf(node);
      for (const [from, to] of [
        [node, server.link],
        [server.link, node],
      ]) {
        const payloads = await from.ask(keys.map((key) => ['DUMP', key]));
        await to.ask(keys.map((key, at) => ['RESTORE', key, '0', bytesOf(textOf(payloads[at])), 'REPLACE']));
      }
      expect(await contentOf(node)).toEqual(expected);
    });

    it.runIf(since(7, 0))('exports a file that it loads', async () => {
      await fillNode();
      await node.ask([['FUNCTION', 'LOAD', LIBRARY]]);
      const { rdb } = await exported();
      const server = await RealRedis.start({ program, rdb, config: ['sanitize-dump-payload yes'] });
      expect(await contentOf(server.link)).toEqual(await contentOf(node));
      expect(await server.text('FCALL', 'one', '0')).toBe('1');
    });

    it.runIf(since(7, 0))('exchanges functions in both directions', async () => {
      const server = await RealRedis.start({ program });
      await server.text('FUNCTION', 'LOAD', LONG_LIBRARY);
      for (const [from, to] of [
        [server.link, node],
        [node, server.link],
      ]) {
        const [payload] = await from.ask([['FUNCTION', 'DUMP']]);
        const replies = await to.ask([
          ['FUNCTION', 'FLUSH'],
          ['FUNCTION', 'RESTORE', bytesOf(textOf(payload))],
          ['FCALL', 'one', '0'],
          ['FUNCTION', 'LIST', 'WITHCODE'],
        ]);
        expect(replies.map(textOf)).toEqual(['OK', 'OK', '1', expect.stringContaining(LONG_LIBRARY)]);
      }
    });
  });
});
