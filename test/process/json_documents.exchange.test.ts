/** Documents stay documents through every export and copy. A second node stands in for a Redis with RedisJSON. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { differences } from '../../src/tools/exchange/from_redis/compare_keys.ts';
import { copyKeys } from '../../src/tools/exchange/from_redis/copy_keys.ts';
import { exportBucket, importBucket } from '../../src/tools/exchange/transfer.ts';
import { runCli } from '../cli/run_cli.ts';
import { RealRedis, textOf } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const EXPIRY = '4102444800000';
const KEYS = ['cache', 'doc', 'scalar'];
let own: ProcessCluster;
let other: ProcessCluster;
let path: string;

async function start(...flags: string[]): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare(flags, 1);
  cluster.start(cluster.ports[0]);
  await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
  return cluster;
}

function optionsFor({ ports: [port] }: ProcessCluster) {
  const link = { addresses: [{ host: '127.0.0.1', port }], bucket: 'default', access: {}, timeoutMs: 60_000 };
  return { ...link, path, prefix: '', keyField: null, onProgress: () => {} };
}

function linkTo(cluster: ProcessCluster): BucketLink {
  const link = new BucketLink(optionsFor(cluster));
  onTestFinished(() => link.close());
  return link;
}

const ask = async (cluster: ProcessCluster, ...lines: string[]) =>
  (await linkTo(cluster).ask(lines.map((line) => line.split(' ')))).map(textOf);
const contentOf = (cluster: ProcessCluster) =>
  ask(cluster, ...KEYS.flatMap((key) => [`JSON.DEBUG TYPE ${key}`, `GET ${key}`, `PEXPIRETIME ${key}`]));

beforeAll(async () => {
  own = await start();
  other = await start();
  path = join(own.directory, 'file');
});

beforeEach(async () => {
  await ask(
    own,
    'FLUSHALL',
    'SET cache {"a":1}',
    'JSON.SET doc $ {"a":1,"b":2,"c":3}',
    `PEXPIREAT doc ${EXPIRY}`,
    'JSON.SET scalar $ 7',
  );
  await ask(other, 'FLUSHALL', 'SADD doc old', 'SET scalar old EX 1000');
});

afterAll(() => Promise.all([own.stop(), other.stop()]));

it.each(['jsonl', 'redis', 'rdb'] as const)(
  'the format %s tells documents from strings, and replaces any key',
  async (format) => {
    expect(await exportBucket({ ...optionsFor(own), format })).toBe(3);
    await importBucket(optionsFor(other));
    expect(await contentOf(other)).toEqual(await contentOf(own));
    await exportBucket({ ...optionsFor(own), format, documents: 'all' });
    await importBucket(optionsFor(other));
    expect(await ask(other, 'TYPE cache')).toEqual(['ReJSON-RL']);
  },
);

it('a document is one record, which is imported whole or not at all', async () => {
  writeFileSync(path, '{"key":"new","value":1,"is_document":1}\n{"key":"doc","value":1e999,"is_document":1}');
  await expect(importBucket(optionsFor(other))).rejects.toThrow(
    /line 2 \(record 2\): number out of range\nImported: up to record 1 /,
  );
  expect(await ask(other, 'TYPE new', 'TYPE doc')).toEqual(['ReJSON-RL', 'set']);
});

it('an RDB export names the documents that would keep Redis from loading it', async () => {
  await ask(
    own,
    'JSON.SET a $ 1',
    'JSET a $ 1e999',
    'JSON.SET b $ "\\ud800"',
    `JSON.SET c $ ${'['.repeat(128)}${']'.repeat(128)}`,
  );
  const { code, stderr } = await runCli([
    'export',
    path,
    '--format',
    'rdb',
    '--node',
    `127.0.0.1:${own.ports[0]}`,
  ]);
  expect(stderr).toMatch(
    /'a' becomes a string.*beyond a double.*'b'.*surrogate.*'c'.*127 levels.*needs a Redis with RedisJSON/s,
  );
  expect(code).toBe(3);
});

it.runIf(HAS_REDIS_8)('a Redis without the module loads an export with --documents none', async () => {
  await runCli([
    'export',
    path,
    '--format',
    'rdb',
    '--documents',
    'none',
    '--node',
    `127.0.0.1:${own.ports[0]}`,
  ]);
  const redis = await RealRedis.start({ rdb: readFileSync(path) });
  expect((await redis.link.ask([['GET', 'scalar']])).map(textOf)).toEqual(['7']);
});

it.runIf(HAS_REDIS_8)(
  'redis-cli --pipe delivers every key without an error, with JSON and without',
  async () => {
    await exportBucket({ ...optionsFor(own), format: 'redis' });
    const redis = await RealRedis.start();
    for (const port of [redis.port, other.ports[0]]) {
      const { stdout, status } = spawnSync('redis-cli', ['-p', `${port}`, '--pipe'], {
        input: readFileSync(path),
      });
      expect([String(stdout), status]).toEqual([expect.stringContaining('errors: 0'), 0]);
    }
    expect(await contentOf(other)).toEqual(await contentOf(own));
    const replies = await redis.link.ask([
      ['GET', 'doc'],
      ['GET', 'scalar'],
      ['PEXPIRETIME', 'doc'],
    ]);
    expect(replies.map(textOf)).toEqual(['{"a":1,"b":2,"c":3}', '7', `${EXPIRY}`]);
  },
);

it('a copy keeps documents, and its comparison sees values instead of their spelling', async () => {
  const sides = { source: linkTo(other), target: linkTo(own), toleranceMs: 0 };
  const found = async () => (await differences(sides, [Buffer.from('doc')])).map(({ why }) => why);
  await ask(
    other,
    'FLUSHALL',
    'SET cache [1]',
    'JSON.SET scalar $ 8',
    'JSON.SET doc $ {"x":1,"y":2,"z":3}',
    `PEXPIREAT doc ${EXPIRY}`,
  );
  await copyKeys(
    sides.source,
    sides.target,
    (message) => expect.fail(message),
    () => {},
  );
  expect(await contentOf(own)).toEqual(await contentOf(other));
  await ask(other, 'JSON.MERGE doc $ {"x":null,"n":1.50}');
  await ask(own, 'JDEL doc x', 'JSET doc n 1.50');
  expect(await contentOf(own)).not.toEqual(await contentOf(other));
  expect(await found()).toEqual([]);
  await ask(own, 'PERSIST doc');
  expect(await found()).toEqual(['its expiry differs']);
  await ask(own, 'JSON.NUMINCRBY doc $.y 1');
  expect(await found()).toEqual(['its content differs']);
});
