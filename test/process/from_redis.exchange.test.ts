/** The tools with Redis' data types, between a real Redis and a real node: `import --from`, export, import, backup and repair. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { open } from '../../src/index.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { BucketLink } from '../../src/tools/exchange/bucket_link.ts';
import { compareKeys } from '../../src/tools/exchange/from_redis/compare_keys.ts';
import { importFromRedis } from '../../src/tools/exchange/from_redis/import_from_redis.ts';
import { RedisSource } from '../../src/tools/exchange/from_redis/redis_source.ts';
import { exportBucket, importBucket } from '../../src/tools/exchange/transfer.ts';
import { runCli } from '../cli/run_cli.ts';
import { contentOf, LIBRARY, RealRedis, sampleData } from '../exchange/real_redis.ts';
import { HAS_REDIS_8, REDIS_7 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import { type Authority, makeAuthority } from './certificates.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const HOST = '127.0.0.1';
const PASSWORD = 'pass/w0rd';
const EXPIRY = '4102444800123';
const BINARY = Buffer.from([0, 255, 13, 10]);
const timeoutMs = 120_000;
const range = (count: number) => Array.from({ length: count }, (_none, at) => at);

const DATA: Words[] = [
  ['SET', 'string', BINARY, 'PXAT', EXPIRY],
  ['PFADD', 'counted', 'a', 'b', 'c'],
  ['HSET', 'small', 'z', '1', 'a', '', BINARY, BINARY],
  ['HSET', 'hash', ...range(700).flatMap((at) => [`field ${at}`, `value ${at}`])],
  ['RPUSH', 'list', BINARY, ...range(700).map((at) => String(at % 9))],
  ['SADD', 'set', BINARY, ...range(700).map(String)],
  [
    'ZADD',
    'zset',
    'inf',
    'top',
    '-inf',
    BINARY,
    '1e300',
    'far',
    ...range(300).flatMap((at) => [`${at / 10}`, `m${at}`]),
  ],
  ...range(150).map((at) => [
    'XADD',
    'stream',
    `${at + 1}-18446744073709551615`,
    'f',
    'v',
    'f',
    at % 2 ? BINARY : '',
  ]),
  ['XDEL', 'stream', '150-18446744073709551615'],
  ['XGROUP', 'CREATE', 'stream', 'busy', '0'],
  ['XGROUP', 'CREATE', 'stream', 'late', '$', 'ENTRIESREAD', '150'],
  ['XGROUP', 'CREATECONSUMER', 'stream', 'busy', 'idle'],
  ['XREADGROUP', 'GROUP', 'busy', 'ann', 'COUNT', '100', 'STREAMS', 'stream', '>'],
  ['XCLAIM', 'stream', 'busy', 'bob', '0', '3-18446744073709551615', 'IDLE', '5000000', 'RETRYCOUNT', '7'],
  ['XGROUP', 'CREATE', 'empty', 'waiting', '$', 'MKSTREAM'],
  ...['hash', 'list', 'set', 'zset', 'stream'].map((key) => ['PEXPIREAT', key, EXPIRY]),
  ...range(80).map((at) => ['HSET', `job:${at}`, 'data', String(at)]),
];

/** Reads that do not depend on the exporters. */
const READS: Words[] = [
  ['DBSIZE'],
  ['MGET', 'string', 'counted'],
  ['HGETALL', 'small'],
  ['HMGET', 'hash', ...range(701).map((at) => `field ${at}`)],
  ['LRANGE', 'list', '0', '-1'],
  ['SMISMEMBER', 'set', BINARY, ...range(701).map(String)],
  ['ZRANGE', 'zset', '0', '-1'],
  ['ZCOUNT', 'zset', '0.3', '0.3'],
  ['XRANGE', 'stream', '-', '+'],
  ...['stream', 'empty'].map((key) => ['XINFO', 'GROUPS', key]),
  ['XPENDING', 'stream', 'busy'],
  ...['string', 'small', 'hash', 'list', 'set', 'zset', 'stream'].map((key) => ['PEXPIRETIME', key]),
];

const SERVER = HAS_REDIS_8 ? 'redis-server' : REDIS_7;

describe.skipIf(SERVER === undefined)("the tools, with Redis' data types", () => {
  let cluster: ProcessCluster;
  let authority: Authority;
  let tlsFlags: string[];
  let redis: RedisSource;
  let [nodePort, redisPort, tlsPort, otherPort, busPort] = [0, 0, 0, 0, 0];
  const servers: ChildProcess[] = [];

  async function startRedis(port: number, options: string[] = [], program = SERVER): Promise<ChildProcess> {
    const args = ['--bind', HOST, '--port', String(port), '--save', '', ...options];
    const server = spawn(program ?? '', args, { cwd: cluster.directory, argv0: 'redis-server' });
    servers.push(server);
    await new Promise<void>((resolve, reject) => {
      server.stdout.on('data', (line) => /ready to accept/i.test(String(line)) && resolve());
      server.on('exit', () => reject(new Error('redis-server has ended')));
    });
    return server;
  }

  const stop = (server: ChildProcess) => (server.kill('SIGKILL') ? once(server, 'exit') : null);
  const placeOf = (port: number, password?: string) => ({
    address: { host: HOST, port },
    access: password === undefined ? {} : { password },
    database: null,
  });
  const target = () => ({ addresses: [{ host: HOST, port: nodePort }], access: {}, timeoutMs });

  function linkTo(bucket: string): BucketLink {
    const link = new BucketLink({ ...target(), bucket });
    onTestFinished(() => link.close());
    return link;
  }

  /** Returns the warnings and the differences. */
  async function copy(from: Parameters<typeof importFromRedis>[0]['from'], bucket: string | null = null) {
    const said: string[] = [];
    await importFromRedis({
      ...target(),
      from,
      bucket,
      onSetup: () => {},
      warn: (message) => said.push(message),
      onProgress: () => {},
      onDifference: (_database, { key, why }) => said.push(`${key}: ${why}`),
    });
    return said;
  }

  async function expectSameAsRedis(link: Pick<BucketLink, 'ask'>): Promise<void> {
    expect(await link.ask(READS)).toEqual(await redis.ask(READS));
    const [stream, claimed, consumers] = await link.ask([
      ['XINFO', 'STREAM', 'stream'],
      ['XPENDING', 'stream', 'busy', 'IDLE', '5000000', '-', '+', '9'],
      ['XINFO', 'CONSUMERS', 'stream', 'busy'],
    ]);
    expect(textOf(stream)).toMatch(
      /last-generated-id 150-\d+ max-deleted-entry-id 150-\d+ entries-added 150 /,
    );
    expect(textOf(claimed)).toMatch(/^3-\d+ bob \d+ 7$/);
    expect(textOf(consumers)).toContain('name idle pending 0');
  }

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare([], 5);
    [nodePort, redisPort, tlsPort, otherPort, busPort] = cluster.ports;
    cluster.startAmong(nodePort, [nodePort]);
    authority = await makeAuthority();
    const { flags } = await authority.issue();
    tlsFlags = flags.map((flag) => flag.replace(/^--/, '--from-'));
    const tls = ['--tls-cert-file', flags[1], '--tls-key-file', flags[3], '--tls-ca-cert-file', flags[5]];
    await startRedis(redisPort, ['--requirepass', PASSWORD, '--tls-port', String(tlsPort), ...tls]);
    redis = new RedisSource(placeOf(redisPort, PASSWORD), timeoutMs);
    await redis.ask([['SELECT', '3'], ['SET', 'elsewhere', '1'], ['SELECT', '0'], ...DATA]);
    await eventually('the node', 60_000, () => cluster.info(nodePort));
  });

  afterAll(async () => {
    redis.close();
    await Promise.all(servers.map(stop));
    authority.remove();
    await cluster.stop();
  });

  it('import --from copies all databases over TLS, as a user who may only read', async () => {
    await redis.ask([['ACL', 'SETUSER', 'reader', 'on', `>${PASSWORD}`, '~*', '+@read', '+select', '+info']]);
    const url = `rediss://reader:${encodeURIComponent(PASSWORD)}@${HOST}:${tlsPort}`;
    const { code, stderr } = await runCli([
      'import',
      '--from',
      url,
      ...tlsFlags,
      '--node',
      `${HOST}:${nodePort}`,
    ]);
    expect(stderr.replace(/^(copying|comparing|envelopedb: note:) .*\n/gm, '')).toBe(
      'copied 89 keys from database 0 into bucket default\n' +
        'copied 1 key from database 3 into bucket db3\n' +
        'compared: the copy is the same as Redis\n',
    );
    expect(code).toBe(0);
    await expectSameAsRedis(linkTo('default'));
  });

  it.each(['jsonl', 'redis'] as const)('an export as %s can be imported, twice', async (format) => {
    const options = { ...target(), path: join(cluster.directory, format), onProgress: () => {} };
    expect(await exportBucket({ ...options, bucket: 'default', format, prefix: '' })).toBe(89);
    for (const _time of range(2)) await importBucket({ ...options, bucket: format, keyField: null });
    await expectSameAsRedis(linkTo(format));
  });

  it('Redis can load an export', async () => {
    const args = ['-h', HOST, '-p', String(redisPort), '-a', PASSWORD, '-n', '5', '--pipe'];
    const input = readFileSync(join(cluster.directory, 'redis'));
    expect(spawnSync('redis-cli', args, { input, encoding: 'utf8' }).stdout).toContain('errors: 0');
    const loaded = new RedisSource(placeOf(redisPort, PASSWORD), timeoutMs);
    onTestFinished(() => loaded.close());
    await loaded.select(5);
    await expectSameAsRedis(loaded);
    await loaded.ask([['FLUSHDB']]);
  });

  it('the comparison names each key that differs, and why', async () => {
    const changed = linkTo('jsonl');
    await changed.ask([
      ['HSET', 'hash', 'field 5', 'other'],
      ['LMOVE', 'list', 'list', 'LEFT', 'RIGHT'],
      ['XACK', 'stream', 'busy', '1-18446744073709551615'],
      ['PERSIST', 'string'],
      ['SET', 'set', ''],
      ['RENAME', 'zset', 'extra'],
    ]);
    // Redis has no modules here, so one key's type is made up.
    const send = async (commands: readonly Words[]) =>
      (await redis.send(commands)).map(
        (reply, at): ClientReply =>
          commands[at].join() === 'TYPE,small' ? { type: 'simple', text: 'graphdata' } : reply,
      );
    const sides = { source: { send, ask: redis.ask.bind(redis) }, target: changed, toleranceMs: 0 };
    const found: string[] = [];
    for await (const { key, why } of compareKeys(sides, () => {})) found.push(`${key}: ${why}`);
    expect(found.sort()).toEqual([
      'extra: it is not in Redis',
      'hash: its content differs',
      'list: its content differs',
      'set: it is a set in Redis, and a string in the copy',
      'small: its type graphdata is not supported',
      'stream: its content differs',
      'string: its expiry differs',
      'zset: it is missing in the copy',
    ]);
  });

  it('import --from goes on after what it cannot copy, and works without PEXPIRETIME', async () => {
    const server = await startRedis(otherPort, ['--rename-command', 'PEXPIRETIME', ''], REDIS_7);
    const old = new RedisSource(placeOf(otherPort), timeoutMs);
    await old.ask([
      ['SETRANGE', 'huge', String(16 * 1024 * 1024), 'x'],
      ['SADD', 'long', 'a', 'm'.repeat(1024 * 1024 + 1)],
      ['SET', 'expiring', '1', 'EX', '5000'],
      ['XADD', 's', '1-1', 'f', 'v'],
      ['XGROUP', 'CREATE', 's', 'g', '0'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>'],
      ['XDEL', 's', '1-1'],
    ]);
    old.close();
    const from = ['--from', `redis://${HOST}:${otherPort}/0`, '--bucket', 'old'];
    const { code, stderr } = await runCli(['import', ...from, '--node', `${HOST}:${nodePort}`]);
    await stop(server);
    for (const said of [
      '(max member bytes)',
      'has 1 pending ids whose entries were deleted',
      "key 'long': its content differs",
      'differs in 1 key',
    ])
      expect(stderr).toContain(said);
    expect(stderr).not.toContain('huge');
    expect(code).toBe(3);
    expect(Number(textOf((await linkTo('old').ask([['TTL', 'expiring']]))[0]))).toBeGreaterThan(4000);
  });

  it.runIf(HAS_REDIS_8)(
    'import --from names all that it does not copy, and never calls such a copy the same',
    async () => {
      const server = await startRedis(otherPort);
      const source = new RedisSource(placeOf(otherPort), timeoutMs);
      onTestFinished(async () => {
        source.close();
        await stop(server);
      });
      const pending = (key: string): Words[] => [
        ['XADD', key, '1-1', 'f', 'v'],
        ['XGROUP', 'CREATE', key, 'g', '0'],
        ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>'],
      ];
      const expectNamed = async (bucket: string, commands: Words[], named: string[]) => {
        await source.ask([['FLUSHALL'], ['FUNCTION', 'FLUSH'], ['SET', 'plain', '1'], ...commands]);
        const from = ['--from', `redis://${HOST}:${otherPort}/0`, '--bucket', bucket];
        const { code, stderr } = await runCli(['import', ...from, '--node', `${HOST}:${nodePort}`]);
        for (const said of named) expect(stderr).toContain(said);
        expect(stderr).not.toContain('the same');
        expect([code, textOf((await linkTo(bucket).ask([['GET', 'plain']]))[0])]).toEqual([3, '1']);
      };
      // The comparison sees none of these.
      await expectNamed(
        'unseen',
        [
          ['VADD', 'reduced', 'REDUCE', '2', 'VALUES', '3', '1', '2', '3', 'e'],
          ['SET', 'far', '1', 'PXAT', '9100000000000000'],
          ['SADD', 'late', '1'],
          ['PEXPIREAT', 'late', '200000000000000'],
          ...pending('trimmed'),
          ['XTRIM', 'trimmed', 'MAXLEN', '0'],
          ['SELECT', '4'],
          ['MSET', 'a', '1', 'b', '2'],
        ],
        [
          "'reduced' is not copied whole: it was made with REDUCE",
          "'trimmed' has 1 pending ids whose entries were deleted",
          'not copied: database 4, with 2 keys',
          'no other difference was found\nnot everything was copied: see the 3 warnings above',
        ],
      );
      await source.select(0);
      // Redis 8.8 has all of these.
      if (textOf((await source.ask([['COMMAND', 'DOCS', 'XNACK']]))[0]) !== '') {
        await expectNamed(
          'recent',
          [
            ['XADD', 'once', 'IDMP', 'p', 'i', '*', 'f', 'v'],
            ...pending('released'),
            ['XNACK', 'released', 'g', 'FATAL', 'IDS', '1', '1-1'],
            ...range(101).map((at) => ['ARSET', `a${at}`, '0', 'x']),
          ],
          ["'once' has idempotency ids", ...range(101).map((at) => `key 'a${at}': its type array`)],
        );
      }
      await source.ask([['FLUSHALL'], ['HSET', 'h', 'f', 'v'], ['ACL', 'SETUSER', 'default', '-info']]);
      expect(await copy({ ...placeOf(otherPort), database: 0 }, 'unchecked')).toEqual([
        expect.stringMatching(/^not copied: other databases.*refuses INFO/),
      ]);
    },
  );

  it.runIf(HAS_REDIS_8)('import --from copies the expiry of fields, vector sets and functions', async () => {
    const source = await RealRedis.start();
    await source.link.ask([
      ...sampleData(),
      ['VADD', 'v', 'VALUES', '2', '3', '4', 'e', 'SETATTR', '{}'],
      ['FUNCTION', 'LOAD', LIBRARY],
    ]);
    const said = await copy({ ...placeOf(source.port), database: 0 }, 'whole');
    const [called] = await linkTo('whole').send([['FCALL', 'one', '0']]);
    expect(said).toEqual(
      textOf(called) === '1' ? [] : [expect.stringContaining("the function library 'lib'")],
    );
    expect(await contentOf(linkTo('whole'))).toEqual(await contentOf(source.link));
  });

  it('import --from says why it cannot copy a server, and never shows the password', async () => {
    await expect(copy(placeOf(redisPort))).rejects.toThrow(/NOAUTH.*give its password/);
    await expect(copy(placeOf(redisPort, 'wrong'))).rejects.toThrow(/Redis at .*WRONGPASS/);
    await expect(copy(placeOf(nodePort))).rejects.toThrow('it is an EnvelopeDB node');
    const options = [
      '--cluster-enabled',
      'yes',
      '--cluster-port',
      String(busPort),
      '--rename-command',
      'AUTH',
      '',
    ];
    await startRedis(otherPort, options);
    await expect(copy(placeOf(otherPort))).rejects.toThrow('a Redis Cluster');
    await expect(copy(placeOf(otherPort, PASSWORD))).rejects.toThrow(/unknown command 'AUTH'$/);
  });

  if (IS_LONG)
    it('a backup keeps collections, an embedded store names their type, and repair deletes a damaged one', async () => {
      await linkTo('big').ask([
        ['HSET', 'hash', ...range(300).flatMap((at) => [`f${at}`, `marked ${at} `.repeat(9)])],
      ]);
      const [backup, store] = ['backup', 'store'].map((name) => join(cluster.directory, name));
      await cluster.run('backup', '--from', `${HOST}:${nodePort}`, backup);
      await cluster.run('restore', backup, store);
      const restored = await open(store, { background: 'steps' });
      expect(() => restored.bucket('default').get('zset')).toThrow("in bucket 'default' holds a sorted set");
      expect(() => [...restored.bucket('big').entries()]).toThrow('holds a hash');
      await restored.compact();
      await restored.close();
      for (const name of readdirSync(join(store, 'tables'))) {
        const bytes = readFileSync(join(store, 'tables', name));
        const marks = [...bytes.toString('latin1').matchAll(/marked \d+ marked/g)];
        if (marks.length === 0) continue;
        bytes[marks[marks.length >> 1].index] ^= 255;
        writeFileSync(join(store, 'tables', name), bytes);
      }
      const report = await cluster.run('repair', store);
      expect(report.match(/the \w+ "\S+" has lost records/g)).toEqual([
        'the hash "big/hash" has lost records',
      ]);
      const repaired = await open(`${store}.repaired`, { background: 'steps' });
      onTestFinished(() => repaired.close());
      expect([repaired.bucket('big').has('hash'), await repaired.bucket('default').count()]).toEqual([
        false,
        89,
      ]);
    });
});

function textOf(reply: ClientReply): string {
  if (reply.type === 'array') return (reply.items ?? []).map(textOf).join(' ');
  return 'text' in reply ? reply.text : String(reply.value);
}
