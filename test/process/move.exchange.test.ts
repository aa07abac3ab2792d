/** Moving from real Redis servers to one node and back: RDB files, and `import --follow` with `--finish`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { runCli } from '../cli/run_cli.ts';
import {
  contentOf,
  EXPIRY,
  HOST,
  LIBRARY,
  linkTo,
  RealRedis,
  range,
  sampleData,
  textOf,
} from '../exchange/real_redis.ts';
import { until } from '../jobs/failover_run.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import { makeAuthority } from './certificates.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import {
  caughtUp,
  expectEqualThereAndBack,
  expectFinishWithoutRepair,
  nodeFlag,
  startFollower,
  startRedisCluster,
} from './moving.ts';
import { freePorts } from './ports.ts';

async function startSentinel() {
  const master = await RealRedis.start();
  const replica = await RealRedis.start({ config: [`replicaof ${HOST} ${master.port}`] });
  await until(async () => expect(await master.text('INFO', 'replication')).toContain('state=online'));
  const sentinel = await RealRedis.start({
    config: [`sentinel monitor main ${HOST} ${master.port} 1`],
    args: ['--sentinel'],
  });
  const failOver = async (): Promise<void> => {
    await until(() => sentinel.text('SENTINEL', 'FAILOVER', 'main'));
    await until(async () =>
      expect(await sentinel.text('SENTINEL', 'MASTERS')).toContain(`port ${replica.port} `),
    );
  };
  return { master, replica, sentinel, failOver };
}

describe.skipIf(!HAS_REDIS_8)('a move from Redis', () => {
  let cluster: ProcessCluster;
  const ask = async (...words: Words) => textOf((await linkTo(cluster.ports).ask([words]))[0]);
  const flagsFor = (url: string) => ['--from', url, ...nodeFlag(cluster)];

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare([], 1);
    cluster.start(cluster.ports[0]);
    await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
  });
  beforeEach(async () => void (await ask('FLUSHALL')));
  afterAll(() => cluster.stop());

  it('takes an RDB file there and back, with all its databases', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask([...sampleData(), ['SELECT', '3'], ['SET', 'doc', '{"a":1}'], ['SELECT', '0']]);
    const { code, stderr } = await runCli(['import', (await redis.save()).path, ...nodeFlag(cluster)]);
    expect(stderr).toMatch(
      /^read \d+ keys of database 0 into bucket default\nread 1 key of database 3 into bucket db3\n$/m,
    );
    expect(code).toBe(0);
    await expectEqualThereAndBack(cluster, [redis]);

    await ask('VADD', 'vectors', 'VALUES', '2', '1', '2', 'e');
    const path = join(cluster.directory, 'all.rdb');
    const exported = await runCli(['export', path, '--format', 'rdb', ...nodeFlag(cluster)]);
    expect(exported.stderr).toMatch(
      /the vector set 'vectors' is left out.*the JSON value 'doc' becomes a string/s,
    );
    expect(exported.code).toBe(3);
    const back = await RealRedis.start({ rdb: readFileSync(path) });
    expect(
      (
        await back.link.ask([
          ['SELECT', '3'],
          ['GET', 'doc'],
        ])
      ).map(textOf),
    ).toEqual(['OK', '{"a":1}']);
  });

  it('names what it cannot take from an RDB file, and where a file is damaged', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask([
      ['VADD', 'v', 'VALUES', '2', '3', '4', 'e', 'NOQUANT', 'SETATTR', '{"a":1}'],
      ['SADD', 'long', 'a', 'm'.repeat(1024 * 1024 + 1)],
      ['SET', 'far', '1', 'PXAT', '9100000000000000'],
      ['XADD', 's', '1-1', 'f', 'v'],
      ['XGROUP', 'CREATE', 's', 'g', '0'],
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 's', '>'],
      ['XDEL', 's', '1-1'],
      ['FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('one', function() return 1 end)"],
      ['SELECT', '2'],
      ['SET', 'other', '1'],
    ]);
    const { path, bytes } = await redis.save();
    const { code, stderr } = await runCli(['import', path, '--bucket', 'one', ...nodeFlag(cluster)]);
    for (const said of [/'long' .*max member bytes/, /'s' .*pending id 1-1/, /not imported: database 2/])
      expect(stderr).toMatch(said);
    expect(code).toBe(3);
    const reads = [
      ['VEMB', 'v', 'e'],
      ['VGETATTR', 'v', 'e'],
      ['SMEMBERS', 'long'],
      ['EXISTS', 'other'],
      ['FCALL', 'one', '0'],
    ];
    const [called, ...answers] = (await linkTo(cluster.ports, 'one').send(reads)).map(textOf).reverse();
    expect(answers.reverse()).toEqual(['3 4', '{"a":1}', 'a', '0']);
    expect(called).toBe('1');

    writeFileSync(path, bytes.subarray(0, -20));
    const cut = await runCli(['import', path, ...nodeFlag(cluster)]);
    expect(cut.stderr).toContain(`unreadable at byte ${bytes.length - 20}: it ends too early`);
    expect(cut.code).toBe(1);
  });

  it('follows over TLS as a user, through a broken link, and lets only Redis expire keys', async () => {
    const authority = await makeAuthority();
    onTestFinished(() => authority.remove());
    const { flags: tls } = await authority.issue();
    const [tlsPort] = await freePorts(1);
    const redis = await RealRedis.start({
      config: [
        `tls-port ${tlsPort}\ntls-cert-file ${tls[1]}\ntls-key-file ${tls[3]}\ntls-ca-cert-file ${tls[5]}`,
        'user mover on >secret ~* +@read +select +info +psync +replconf +vinfo +vrange +vemb +vgetattr',
      ],
    });
    await redis.link.ask([['SET', 'flushed', '1']]);
    const flags = [
      ...flagsFor(`rediss://mover:secret@${HOST}:${tlsPort}`),
      ...tls.map((flag) => flag.replace(/^--/, '--from-')),
    ];
    const follower = startFollower(flags);
    await until(async () => expect(await ask('EXISTS', 'flushed')).toBe('1'));
    await redis.link.ask([['FLUSHALL'], ...sampleData(), ['INCR', 'counter']]);
    await caughtUp(cluster, redis);

    await redis.text('PEXPIRE', 'counter', '60000');
    await caughtUp(cluster, redis);
    expect(Number(await ask('PTTL', 'counter'))).toBeGreaterThan(1e12);
    const [payload] = await redis.link.ask([['DUMP', 'expiring 600']]);
    await redis.link.ask([
      ['CLIENT', 'KILL', 'TYPE', 'replica'],
      ['INCR', 'counter'],
      ['PEXPIREAT', 'counter', EXPIRY],
      ['RESTORE', 'restored', '900000', Buffer.from(textOf(payload), 'latin1')],
      ['RENAME', 'hash', 'renamed'],
      ['SET', 'short', '1', 'PX', '1'],
      ['SETEX', 'lasting', '9000', '1'],
      ['INCRBYFLOAT', 'lasting', '0.5'],
      ['HSETEX', 'small hash', 'EX', '9000', 'FIELDS', '1', 'new', '1'],
      ['XTRIM', 'stream', 'MAXLEN', '~', '245', 'LIMIT', '1000'],
      ['XADD', 'capped', 'MAXLEN', '~', '1', 'LIMIT', '10', '*', 'f', 'v'],
      ['XREADGROUP', 'GROUP', 'busy', 'cat', 'COUNT', '2', 'STREAMS', 'stream', '>'],
      ['SPOP', 'intset 12', '3'],
      ['EVAL', "redis.call('lpush', 'list', math.random(9)) redis.call('publish', 'c', 'm')", '0'],
      ['COPY', 'zset', 'elsewhere', 'DB', '5'],
      ['VADD', 'vectors', 'VALUES', '2', '1', '2', 'e'],
    ]);
    await caughtUp(cluster, redis);
    await until(() => expect(follower.errors).toMatch(/following: [\d.]+ s and .* behind/));
    await expectFinishWithoutRepair(startFollower(flags, '--finish'));
    expect(await follower.exitCode).toBe(0);
    expect(follower.errors).toMatch(/connecting again.*going on at offset.*taken the move over/s);
    expect(follower.errors).not.toContain('skipped');
    expect(await contentOf(linkTo(cluster.ports))).toEqual(await contentOf(redis.link));
    expect(await ask('LIST', 'BUCKETS')).toBe('db5 default');
  });

  if (IS_LONG)
    it('keeps a retried XADD from adding its entry again after the move', async () => {
      const redis = await RealRedis.start();
      const sends = [
        ['XADD', 'orders', 'IDMP', '1', 'before', '*', 'f', 'v'],
        ['XADD', 'orders', 'MAXLEN', '~', '9', 'IDMP', '1', '2', '*', 'f', 'v'],
        ['XADD', 'orders', 'IDMPAUTO', '2', '*', 'f', 'v'],
      ];
      const ids = [await redis.text(...sends[0])];
      const follower = startFollower(flagsFor(redis.url));
      await until(() => expect(follower.errors).toContain('following'));
      for (const words of sends.slice(1)) ids.push(await redis.text(...words));
      // The node refuses this id, but gets the entry.
      await redis.text('XADD', 'orders', 'IDMP', '1', 'x'.repeat(2000), '*', 'f', 'v');
      await caughtUp(cluster, redis);
      for (const [at, words] of sends.entries()) expect(await ask(...words)).toBe(ids[at]);
      expect(await ask('XLEN', 'orders')).toBe('4');
      await follower.kill();
    });

  it('copies everything again if Redis has lost its place, and at the finish what it could not follow', async () => {
    const redis = await RealRedis.start({ config: ['repl-diskless-sync no'] });
    const flags = flagsFor(redis.url);
    await redis.text('MSET', 'gone', '1', 'swapped', '2');
    const first = startFollower(flags);
    await until(() => expect(first.errors).toContain('following'));
    await first.kill();
    await redis.link.ask([
      ['DEL', 'gone'],
      ['CONFIG', 'SET', 'repl-backlog-size', '16384'],
    ]);
    for (const name of 'abcdefgh') await redis.text('SET', 'filler', name.repeat(100_000));
    const second = startFollower(flags);
    await until(() => expect(second.errors).toMatch(/copying everything again.*following/s));
    expect(await ask('KEYS', '*')).toBe('filler swapped');
    await redis.link.ask([
      ['CONFIG', 'SET', 'repl-backlog-size', '1mb'],
      ['SWAPDB', '0', '1'],
    ]);
    await until(() => expect(second.errors).toMatch(/skipped 'swapdb/i));
    const finisher = startFollower(flags, '--finish');
    finisher.send('');
    const code = await finisher.exitCode;
    expect(finisher.errors).toMatch(/copied 4 keys again.*the copy is the same as Redis/s);
    expect([code, await ask('DBSIZE')]).toEqual([0, '0']);
    expect(textOf((await linkTo(cluster.ports, 'db1').ask([['GET', 'swapped']]))[0])).toBe('2');
  });

  it('does not take the end of its input for a pause of the writers', async () => {
    const redis = await RealRedis.start();
    const { code, stderr } = await runCli(['import', '--finish', ...flagsFor(redis.url)]);
    expect(stderr).toMatch(/no Enter.*not finished.*1,585 years late/s);
    expect(code).toBe(1);
  });

  it('finishes only when told that the writers are paused, and then checks and releases what they wrote last', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask([
      ['SET', 'early', '1', 'PXAT', EXPIRY],
      ['RPUSH', 'list', 'b', 'a'],
    ]);
    const finisher = startFollower(flagsFor(redis.url), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    // Only a comparison of the keys that were written after the first round can find this.
    await ask('SADD', 'spoiled', 'extra');
    await redis.link.ask([
      ['SADD', 'spoiled', 'a'],
      ['SET', 'late', '1', 'PXAT', EXPIRY],
      ['RENAME', 'late', 'renamed'],
    ]);
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    expect(finisher.errors).toMatch(/key 'spoiled': its content differs.*copied 1 key again/s);
    expect(await contentOf(linkTo(cluster.ports))).toEqual(await contentOf(redis.link));
  });

  it('releases expiries and repairs keys before the pause, and in it reads only what was written last', async () => {
    // No node knows the command by this name.
    const redis = await RealRedis.start({ config: ['rename-command XDEL XERASE'] });
    await redis.link.ask([
      ...range(300).map((at) => ['SET', `old ${at}`, '1', 'PXAT', EXPIRY]),
      ['HSETEX', 'hash', 'PXAT', EXPIRY, 'FIELDS', '1', 'f', 'v'],
      ...['1-1', '2-2', '3-3'].map((id) => ['XADD', 'stream', id, 'f', 'v']),
    ]);
    const flags = flagsFor(redis.url);
    startFollower(flags);
    await until(async () => expect(await ask('DBSIZE')).toBe('302'));
    await redis.text('XERASE', 'stream', '1-1');
    const finisher = startFollower(flags, '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    expect(await contentOf(linkTo(cluster.ports))).toEqual(await contentOf(redis.link));

    await redis.link.ask([
      ['CONFIG', 'RESETSTAT'],
      ['XERASE', 'stream', '2-2'],
      ['MOVE', 'old 1', '2'],
      ['CLIENT', 'PAUSE', '600000', 'WRITE'],
    ]);
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    expect(await redis.text('INFO', 'commandstats')).not.toContain('cmdstat_scan');
    expect(await contentOf(linkTo(cluster.ports))).toEqual(await contentOf(redis.link));
    expect((await linkTo(cluster.ports, 'db2').ask([['PEXPIRETIME', 'old 1']])).map(textOf)).toEqual([
      EXPIRY,
    ]);
  });

  it.each([[['MOVE', 'k', '0']], [['COPY', 'k', 'k', 'DB', '0']], [['SWAPDB', '1', '0']]])(
    'notices %j, sent in a database that is not moved',
    async (command) => {
      const redis = await RealRedis.start();
      const finisher = startFollower(flagsFor(`${redis.url}/0`), '--finish');
      await until(() => expect(finisher.errors).toContain('pause the writers now'));
      await redis.link.ask([['SELECT', '1'], ['SET', 'k', 'v'], command, ['FLUSHDB']]);
      finisher.send('');
      expect([await finisher.exitCode, await ask('GET', 'k')]).toEqual([0, 'v']);
    },
  );

  it('names what cannot be carried over once, and carries the functions as they are at the end', async () => {
    const redis = await RealRedis.start();
    const library = (name: string, answer: number) =>
      `#!lua name=${name}\nredis.register_function('${name}', function() return ${answer} end)`;
    await redis.link.ask([
      ...['kept', 'replaced', 'deleted'].map((name) => ['FUNCTION', 'LOAD', library(name, 1)]),
      ['SADD', 'long', 'a', 'm'.repeat(1024 * 1024 + 1)],
      ['SET', 'far', '1', 'PXAT', '9100000000000000'],
    ]);
    const finisher = startFollower(flagsFor(redis.url), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    await redis.link.ask([
      ['FUNCTION', 'LOAD', 'REPLACE', library('replaced', 2)],
      ['FUNCTION', 'LOAD', library('added', 3)],
      ['FUNCTION', 'DELETE', 'deleted'],
      ['SET', 'k'.repeat(70_000), '1', 'PXAT', EXPIRY],
    ]);
    finisher.send('');
    expect(await finisher.exitCode).toBe(3);
    const [, last] = finisher.errors.split('the writers have paused');
    for (const said of [/'long' .*max member bytes/g, /'kkk.*max key bytes/g])
      expect(last.match(said), String(said)).toHaveLength(1);
    const calls = ['kept', 'replaced', 'added', 'deleted'].map((name) => ['FCALL', name, '0']);
    expect((await linkTo(cluster.ports).send(calls)).map(textOf).join()).toMatch(/^1,2,3,.*not found/);
  });

  it('carries strings over 16 MiB from a file, a snapshot and the stream', async () => {
    const redis = await RealRedis.start();
    await redis.link.ask([
      ['SETBIT', 'bits', '200000000', '1'],
      ['SETRANGE', 'bits', '262140', 'in two pieces'],
      ['PEXPIREAT', 'bits', EXPIRY],
    ]);
    const expectCopied = async (key: string, bucket: string): Promise<void> => {
      const reads = [
        ...['STRLEN', 'BITCOUNT', 'PEXPIRETIME'].map((verb) => [verb, key]),
        ['GETRANGE', key, '262100', '262200'],
      ];
      expect(await linkTo(cluster.ports, bucket).ask(reads)).toEqual(await redis.link.ask(reads));
    };
    const { path } = await redis.save();
    expect((await runCli(['import', path, '--bucket', 'file', ...nodeFlag(cluster)])).code).toBe(0);
    await expectCopied('bits', 'file');

    const finisher = startFollower(flagsFor(redis.url), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    expect(finisher.errors).not.toContain('bits');
    await redis.link.ask([
      ['SETBIT', 'bits', '210000000', '1'],
      ['SET', 'whole', Buffer.alloc(17 * 2 ** 20).fill('x', 262_150, 262_160)],
    ]);
    finisher.send('');
    expect(await finisher.exitCode).toBe(0);
    for (const key of ['bits', 'whole']) await expectCopied(key, 'default');
  });

  it('stops when slots move, and then copies everything again, with the functions of each master', async () => {
    const [first, second] = await startRedisCluster(2);
    await first.link.ask([['SET', 'b', '1']]);
    await second.text('FUNCTION', 'LOAD', LIBRARY.replace('name=lib', 'name=second').replace('one', 'two'));
    await first.text('FUNCTION', 'LOAD', LIBRARY.replace('name=lib', 'name=first').replace('one', 'three'));
    const follower = startFollower(flagsFor(first.url));
    await until(() => expect(follower.errors).toContain('following'));
    const [slot, from, to] = [
      await first.text('CLUSTER', 'KEYSLOT', 'b'),
      await first.text('CLUSTER', 'MYID'),
      await second.text('CLUSTER', 'MYID'),
    ];
    await second.text('CLUSTER', 'SETSLOT', slot, 'IMPORTING', from);
    await first.text('CLUSTER', 'SETSLOT', slot, 'MIGRATING', to);
    await first.text('MIGRATE', HOST, String(second.port), 'b', '0', '60000');
    for (const master of [second, first]) await master.text('CLUSTER', 'SETSLOT', slot, 'NODE', to);
    await until(() => expect(follower.errors).toContain('slots of the Redis Cluster have moved'));
    expect(await follower.exitCode).toBe(1);
    await expectFinishWithoutRepair(startFollower(flagsFor(first.url), '--finish'));
    const answers = [await ask('GET', 'b'), await ask('FCALL', 'two', '0'), await ask('FCALL', 'three', '0')];
    expect(answers).toEqual(['1', '1', '1']);
  });

  if (IS_LONG)
    it('finishes after the node of the URL has died, at the replica that replaces it', async () => {
      const [master, replica] = await startRedisCluster(1, 1);
      await replica.text('CLUSTER', 'REPLICATE', await master.text('CLUSTER', 'MYID'));
      await until(async () => expect(await replica.text('ROLE')).toContain(' connected '));
      await master.text('INCR', 'counter');
      await until(async () => expect(await master.text('CLUSTER', 'SLOTS')).toContain(` ${replica.port} `));
      const finisher = startFollower([...flagsFor(master.url), '--timeout', '10'], '--finish');
      await until(() => expect(finisher.errors).toContain('pause the writers now'));
      await until(async () => expect(await replica.text('DBSIZE')).toBe('1'));
      await master.kill();
      await replica.text('CLUSTER', 'FAILOVER', 'TAKEOVER');
      await until(() => replica.text('INCR', 'counter'));
      finisher.send('');
      expect([await finisher.exitCode, await ask('GET', 'counter')]).toEqual([0, '2']);
    });

  it('does not finish at a former master that has kept its link', async () => {
    const { replica, sentinel, failOver } = await startSentinel();
    const finisher = startFollower(flagsFor(sentinel.url), '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
    await failOver();
    await replica.text('SET', 'late', '1');
    finisher.send('');
    expect([await finisher.exitCode, await ask('GET', 'late')]).toEqual([0, '1']);
  });

  if (IS_LONG)
    it("follows a Sentinel's master through its failover", async () => {
      const { master, replica, sentinel, failOver } = await startSentinel();
      const follower = startFollower(flagsFor(sentinel.url));
      await master.text('INCR', 'counter');
      await until(() => expect(follower.errors).toContain('following'));
      await failOver();
      await master.kill();
      await replica.text('INCR', 'counter');
      await caughtUp(cluster, replica);
      await expectFinishWithoutRepair(
        startFollower([...flagsFor(sentinel.url), '--from-master', 'main'], '--finish'),
      );
      expect(await ask('GET', 'counter')).toBe('2');
    });

  it('says what to do if PSYNC is forbidden, and never follows into a bucket that has keys', async () => {
    const redis = await RealRedis.start({ config: ['rename-command PSYNC ""'] });
    const refused = await runCli(['import', '--follow', ...flagsFor(redis.url)]);
    expect(refused.stderr).toMatch(/does not allow a replica.*copy without --follow/s);
    expect([refused.code, await ask('LIST', 'BUCKETS')]).toEqual([1, 'default']);
    await ask('SET', 'mine', '1');
    expect((await runCli(['import', '--follow', ...flagsFor(redis.url)])).stderr).toContain(
      'the bucket default has keys',
    );
  });
});
