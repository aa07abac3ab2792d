/** A real Redis on a loopback port, data in every encoding for it, and a description of a server's keys that needs no exporter. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { freePorts } from '../process/ports.ts';

export const HOST = '127.0.0.1';
export const EXPIRY = '4102444800123';
export const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
const BINARY = Buffer.from([0, 255, 13, 10]);
const INTEGERS = [0, 12, 13, 127, 128, 4095, 4096, 32_768, 2 ** 23, 2 ** 31, 2n ** 63n - 1n].flatMap((n) => [
  `${n}`,
  `${-n}`,
]);
/** In a stream, some patch releases misread it from any other server: see `BackLengths` in `src/kinds/rdb/encode.ts`. */
export const DISPUTED = 'x'.repeat(16_378);
const TEXTS = [
  '',
  BINARY,
  '007',
  ...[63, 64, 126, 300, 4095, 4096].map((length) => 'x'.repeat(length)),
  DISPUTED,
  'x'.repeat(20_000),
];

export const range = (count: number): number[] => Array.from({ length: count }, (_none, at) => at);

/** Commands of Redis 5, unless `since` says otherwise. */
export function sampleData(since: 7 | 8 = 8): Words[] {
  const data: Words[] = [
    ...[...INTEGERS, ...TEXTS].map((value, at) => ['SET', `string ${at}`, value]),
    ['SET', BINARY, 'abc'.repeat(50)],
    ['RPUSH', 'small list', ...INTEGERS],
    ['RPUSH', 'list', ...TEXTS, ...range(3000).map(String)],
    ...[2, 12, 22].map((count) => ['SADD', `intset ${count}`, ...INTEGERS.slice(0, count)]),
    ['SADD', 'small set', 'a', '1'],
    ['SADD', 'set', ...TEXTS],
    ['ZADD', 'small zset', '1', 'a', '-0.1', '2', 'inf', BINARY],
    ['ZADD', 'zset', '-inf', 'low', '1e300', 'far', ...range(200).flatMap((at) => [`${at / 10}`, `m${at}`])],
    ['HSET', 'small hash', 'a', '1', BINARY, ''],
    ['HSET', 'hash', ...range(600).flatMap((at) => [`f${at}`, `v${at}`])],
    ...range(250).map((at) => [
      'XADD',
      'stream',
      `${at + 1}-${at % 7 ? 0 : 2n ** 64n - 1n}`,
      at % 3 ? 'f' : 'g',
      `${at}`,
    ]),
    ['XADD', 'stream', '300-0', ...TEXTS.flatMap((text) => (text === DISPUTED ? [] : ['f', text]))],
    ['XDEL', 'stream', '200-0'],
    ['XGROUP', 'CREATE', 'stream', 'busy', '0'],
    ['XGROUP', 'CREATE', 'stream', 'late', '$'],
    ['XREADGROUP', 'GROUP', 'busy', 'ann', 'COUNT', '9', 'STREAMS', 'stream', '>'],
    ['XCLAIM', 'stream', 'busy', 'bob', '0', '3-0', 'RETRYCOUNT', '7'],
    ['XGROUP', 'CREATE', 'empty stream', 'waiting', '$', 'MKSTREAM'],
    ...[BINARY, 'list', 'set', 'zset', 'hash', 'stream'].map((key) => ['PEXPIREAT', key, EXPIRY]),
  ];
  const expiring = [3, 600].flatMap((count): Words[] => [
    ['HSET', `expiring ${count}`, ...range(count).flatMap((at) => [`f${at}`, 'v'])],
    ['HPEXPIREAT', `expiring ${count}`, EXPIRY, 'FIELDS', '1', 'f0'],
    ['HPEXPIREAT', `expiring ${count}`, '4102444900000', 'FIELDS', '1', 'f2'],
  ]);
  return since === 8 ? [...data, ...expiring] : data;
}

export interface RedisOptions {
  readonly program?: string | undefined;
  readonly port?: number;
  /** Lines of its configuration. */
  readonly config?: readonly string[];
  readonly args?: readonly string[];
  /** The RDB file to load. */
  readonly rdb?: Buffer;
}

/** It ends with the current test. */
export class RealRedis {
  readonly port: number;
  readonly link: BucketLink;
  readonly directory: string;
  readonly #child: ChildProcess;

  private constructor(port: number, directory: string, child: ChildProcess) {
    this.port = port;
    this.link = linkTo([port], 'default', 'off');
    this.directory = directory;
    this.#child = child;
  }

  static async start({
    program = 'redis-server',
    config = [],
    args = [],
    rdb,
    ...given
  }: RedisOptions = {}): Promise<RealRedis> {
    const port = given.port ?? (await freePorts(1))[0];
    const directory = mkdtempSync(join(tmpdir(), 'redis-'));
    const usual = args.includes('--sentinel') ? [] : ['save ""', 'repl-diskless-sync-delay 0'];
    writeFileSync(join(directory, 'conf'), [`bind ${HOST}`, `port ${port}`, ...usual, ...config].join('\n'));
    if (rdb !== undefined) writeFileSync(join(directory, 'dump.rdb'), rdb);
    const child = spawn(program, [join(directory, 'conf'), ...args], {
      cwd: directory,
      argv0: 'redis-server',
    });
    const redis = new RealRedis(port, directory, child);
    onTestFinished(async () => {
      await redis.kill();
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    });
    let log = '';
    await new Promise<void>((resolve, reject) => {
      child.stdout.on('data', (line) => {
        log += line;
        if (/ready to accept|\+monitor/i.test(log)) resolve();
      });
      child.on('close', () => reject(new Error(`redis-server has ended: ${log}`)));
    });
    return redis;
  }

  get url(): string {
    return `redis://${HOST}:${this.port}`;
  }

  async text(...words: Words): Promise<string> {
    return textOf((await this.link.ask([words]))[0]);
  }

  async save(): Promise<{ path: string; bytes: Buffer }> {
    // Redis refuses while it is still saving for a replica.
    await vi.waitFor(() => this.text('SAVE'), { timeout: 10_000 });
    const path = join(this.directory, 'dump.rdb');
    return { path, bytes: readFileSync(path) };
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    if (this.#child.kill(signal)) await once(this.#child, 'exit');
  }
}

/** It is closed with the current test. */
export function linkTo(ports: readonly number[], bucket = 'default', errorCodes?: 'off'): BucketLink {
  const addresses = ports.map((port) => ({ host: HOST, port }));
  const link = new BucketLink({
    addresses,
    bucket,
    access: {},
    timeoutMs: 120_000,
    ...(errorCodes && { errorCodes }),
  });
  onTestFinished(() => link.close());
  return link;
}

export function textOf(reply: ClientReply): string {
  if (reply.type === 'array') return (reply.items ?? []).map(textOf).join(' ');
  if ('text' in reply) return reply.text;
  return reply.value instanceof Uint8Array
    ? Buffer.from(reply.value).toString('latin1')
    : String(reply.value);
}

/** The type, content and expiry of every key of the servers. */
export async function contentOf(...links: readonly BucketLink[]): Promise<Record<string, unknown>> {
  const content: Record<string, unknown> = {};
  for (const link of links) {
    const names = itemsOf((await link.ask([['KEYS', '*']]))[0]).map(textOf);
    for (const name of names) {
      const key = Buffer.from(name, 'latin1');
      const [type, expiry] = (await link.ask(['TYPE', 'PEXPIRETIME'].map((verb) => [verb, key]))).map(textOf);
      content[name] = { type, expiry, value: await readValue(link, key, type) };
    }
  }
  return content;
}

async function readValue(link: BucketLink, key: Buffer, type: string): Promise<unknown> {
  const items = async (...words: Words) => itemsOf((await link.ask([words]))[0]);
  const texts = async (...words: Words) => (await items(...words)).map(textOf);
  if (type === 'list') return await texts('LRANGE', key, '0', '-1');
  if (type === 'set') return (await texts('SMEMBERS', key)).sort();
  if (type === 'zset')
    return (await texts('ZRANGE', key, '0', '-1', 'WITHSCORES')).map((text, at) =>
      at % 2 ? Number(text.replace('inf', 'Infinity')) : text,
    );
  if (type === 'hash') {
    const names = (await texts('HKEYS', key)).sort();
    const fields = names.map((name) => Buffer.from(name, 'latin1'));
    const [expiries] = await link.send([['HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields]]);
    const times = expiries.type === 'error' ? names.map(() => '-1') : itemsOf(expiries).map(textOf);
    return [names, await texts('HMGET', key, ...fields), times];
  }
  if (type === 'vectorset') return await texts('VRANGE', key, '-', '+');
  if (type !== 'stream') return textOf((await link.ask([['GET', key]]))[0]);
  const groups = [];
  for (const group of (await items('XINFO', 'GROUPS', key)).map(itemsOf)) {
    const pending = await items('XPENDING', key, textOf(group[1]), '-', '+', '1000');
    // Each pending entry without its idle time.
    groups.push([
      group.slice(0, 8).map(textOf),
      pending.map((one) => [0, 1, 3].map((at) => textOf(itemsOf(one)[at]))),
    ]);
  }
  const counters = /last-generated-id \S+ max-deleted-entry-id \S+ entries-added \d+/.exec(
    (await texts('XINFO', 'STREAM', key)).join(' '),
  );
  return [await texts('XRANGE', key, '-', '+'), counters?.[0], groups];
}

function itemsOf(reply: ClientReply): readonly ClientReply[] {
  return reply.type === 'array' ? (reply.items ?? []) : [];
}
