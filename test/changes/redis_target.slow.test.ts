/** What keeps a real Redis right when events repeat, and when Redis changes behind the stream's back. */
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { openDirectory } from '../../src/changes/open_directory.ts';
import { type RedisOptions, RedisTarget } from '../../src/changes/redis/redis_target.ts';
import type { KeyEvent } from '../../src/changes/stream/event.ts';
import type { MomentView } from '../../src/changes/stream/moment_view.ts';
import { NODE_SEAMS } from '../../src/client/seams.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import { NodeRandom } from '../../src/io/node/random.ts';
import { runToEnd } from '../../src/io/node/run_to_end.ts';
import { ChangesRig } from '../backup/changes_rig.ts';
import { EXPIRY, HOST, RealRedis, range } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { eventually } from '../process/cluster.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { inHalfATransaction } from './half_a_transaction.ts';
import { sampleEvent } from './sample_event.ts';

function push(index: number, fields: Partial<KeyEvent> = {}): KeyEvent {
  const after = { index: index - 1, element: utf8(String(index)), end: 'right' };
  const members = [{ part: 'element', before: null, after }];
  return sampleEvent(index, { op: 'update', type: 'list', after: null, members, ...fields });
}

async function start(...config: string[]) {
  const redis = await RealRedis.start({ config });
  const directory = await openDirectory(null, 'Redis');
  onTestFinished(() => directory.close());
  const warnings: string[] = [];
  const context = {
    directory,
    clock: new NodeClock(),
    random: new NodeRandom(),
    signal: new AbortController().signal,
    onTrouble: (_error: Error | null): void => {},
    onProgress() {},
    warn: (line: string) => void warnings.push(line),
  };
  /** Each call is another run of the same stream. */
  const open = async (options: Partial<RedisOptions> = {}): Promise<RedisTarget> => {
    const place = { address: { host: HOST, port: redis.port }, seams: NODE_SEAMS, database: null };
    const target = await runToEnd(RedisTarget.open({ ...place, overwrites: false, ...options }, context));
    onTestFinished(() => target.close());
    return target;
  };
  return { redis, open, context, warnings };
}

/** A moment of a cluster without shards and functions. */
const PLAIN_MOMENT = {
  ...{ history: 'abc', progress: 0n, positions: new Map([[null, Infinity]]), lackingParts: [] },
  ...{ librariesVersion: '', earlyEvents: () => [] },
} as unknown as MomentView;

async function send(target: RedisTarget, ...events: KeyEvent[]): Promise<void> {
  await runToEnd(target.write(events));
  await runToEnd(target.onMoment(PLAIN_MOMENT));
}

/** Gives Redis the events since the last call, and the stream's moment. */
async function pass(changes: ChangesRig, target: RedisTarget): Promise<void> {
  await runToEnd(target.write(changes.events.splice(0)));
  await runToEnd(target.onMoment(changes.view()));
}

function following() {
  const rig = new ShardRig(1);
  const changes = new ChangesRig(rig).start();
  const client = rig.client();
  const write = (target: RedisTarget, ...commands: (string | string[])[]): Promise<void> => {
    client.pipeline(...commands);
    changes.take();
    return pass(changes, target);
  };
  return { rig, write };
}

describe.runIf(HAS_REDIS_8)('a Redis that is kept in step', () => {
  it('applies a repeated event once, also through a new connection', async () => {
    const { redis, open } = await start();
    await send(await open(), push(1), push(2));
    const target = await open();
    await redis.text('CLIENT', 'KILL', 'TYPE', 'normal');
    await send(target, push(1), push(2), push(3));
    expect(await redis.text('LRANGE', 'k', '0', '-1')).toBe('1 2 3');
  });

  it('shows no half of a transaction that came in several writes', async () => {
    const { redis, open } = await start();
    const target = await open();
    const large = { transaction: 'abc:', after: new Uint8Array(600_000) };
    for (const index of [1, 2, 3])
      await runToEnd(target.write([sampleEvent(index, { ...large, key: utf8(`${index}`) })]));
    expect(await redis.text('EXISTS', '1', '2', '3')).toBe('0');
    await runToEnd(target.write([sampleEvent(4)]));
    expect(await redis.text('EXISTS', '1', '2', '3', 'k')).toBe('3');
  });

  it('shows a transaction across shards whole and once, also if the stream restarts between its parts', async () => {
    const { redis, open } = await start();
    const { changes, keys } = inHalfATransaction();
    const lists = async () => [
      await redis.text('LRANGE', keys[0], '0', '-1'),
      await redis.text('LRANGE', keys[1], '0', '-1'),
    ];
    await pass(changes, await open());
    const whole = await lists();
    expect(whole).toEqual([whole[1], expect.stringMatching(/^1/)]);
    const next = await open();
    changes.take();
    await pass(changes, next);
    await runToEnd(next.finish());
    const [one, other] = await lists();
    expect([one, other]).toEqual([
      other,
      range(one.split(' ').length)
        .map((at) => at + 1)
        .join(' '),
    ]);
    expect(await redis.text('DBSIZE')).toBe('2');
  });

  it('shows the next transactions whole after a restart between the parts of one', async () => {
    const { redis, open } = await start();
    const { rig, changes, keys } = inHalfATransaction();
    const first = await open();
    await pass(changes, first);
    await runToEnd(first.confirm());
    rig.client().ask(`TXN THEN 3 RPUSH ${keys[0]} next 3 RPUSH ${keys[1]} next`);
    rig.run(1000);
    changes.take();
    const next = await open();
    await runToEnd(next.write(changes.events.splice(0)));
    const lastOf = (key: string) => redis.text('LINDEX', key, '-1');
    for (const wait of next.onMoment(changes.view())) {
      if (wait !== null) await promisify(wait)();
      expect(await lastOf(keys[0])).toBe(await lastOf(keys[1]));
    }
    expect(await lastOf(keys[0])).toBe('next');
  });

  it('says so while a transaction is too large for one MULTI', async () => {
    setTinySizes(['redis-multi-bytes']);
    onTestFinished(() => setTinySizes([]));
    const { open, warnings } = await start();
    const part = { transaction: 'abc:', after: new Uint8Array(1500) };
    await send(await open(), ...[1, 2, 3].map((index) => sampleEvent(index, part)));
    expect(warnings).toEqual([
      expect.stringMatching(/^a transaction is too large.*may show parts/),
      'Redis shows only whole transactions again',
    ]);
  });

  it('shows whole transactions while it works off more than fits into a MULTI, also through a restart', async () => {
    setTinySizes(['redis-multi-bytes']);
    onTestFinished(() => setTinySizes([]));
    const { redis, open } = await start();
    const rig = new ShardRig(1);
    rig.operate('SHARD SPLIT INTO 2');
    const [changes, client] = [new ChangesRig(rig).start(), rig.client()];
    const [one, other] = [keyIn(0, 2), keyIn(1, 2)];
    const [third, filler] = [`{${one}}third`, `{${one}}filler`];
    const transfer = (from: string, to: string) => `TXN THEN 2 DECR ${from} 2 INCR ${to}`;
    for (const at of range(20))
      client.pipeline(transfer(third, one), transfer(one, other), `SET ${filler} ${at}-${'x'.repeat(500)}`);
    rig.run(1000);
    changes.take();
    const byShard = Map.groupBy(changes.events.splice(0), ({ position }) => position.shard);
    const events = [...byShard.values()].flat();
    const amounts = async () =>
      (await redis.text('MGET', one, other, third)).split(' ').map((text) => Number(text) || 0);
    let target = await open();
    for (const [at, event] of events.entries()) {
      if (at === events.length >> 1) {
        target = await open();
        await runToEnd(target.write(events.slice(0, at)));
      }
      await runToEnd(target.write([event]));
      expect((await amounts()).reduce((sum, amount) => sum + amount)).toBe(0);
    }
    expect(await redis.text('EXISTS', filler)).toBe('1');
    await runToEnd(target.onMoment(changes.view()));
    expect(await amounts()).toEqual([0, 20, -20]);
  });

  it('says so while the keys of a backlog are too large to come together', async () => {
    setTinySizes(['redis-multi-bytes']);
    onTestFinished(() => setTinySizes([]));
    const { redis, open, warnings } = await start();
    const rig = new ShardRig(1);
    rig.operate('SHARD SPLIT INTO 2');
    const [changes, client] = [new ChangesRig(rig).start(), rig.client()];
    const value = 'x'.repeat(500);
    for (const at of range(10))
      client.ask(`MSET {${keyIn(0, 2)}}${at} ${value} {${keyIn(1, 2)}}${at} ${value}`);
    rig.run(1000);
    changes.take();
    await pass(changes, await open());
    expect(warnings).toEqual([
      expect.stringContaining('may show parts of transactions'),
      'Redis shows only whole transactions again',
    ]);
    expect(await redis.text('DBSIZE')).toBe('21');
  });

  it('expires keys by itself, and gets a collection anew that the cluster has prolonged meanwhile', async () => {
    const { redis, open } = await start();
    const { rig, write } = following();
    // The simulated clock is so far behind that Redis lets these expire at once.
    const soonMs = Math.floor(rig.machine(1).clock.wallMs()) + 60_000;
    expect(soonMs).toBeLessThan(Date.now());
    const keys = ['list', 'hash', 'text', 'gone'];
    const made = ['RPUSH list a b', 'HSET hash a 1', 'MSET text v gone v'];
    await write(await open(), ...made, ...keys.map((key) => `PEXPIREAT ${key} ${soonMs}`), 'RPUSH list c');
    expect(await redis.text('EXISTS', ...keys)).toBe('0');
    const target = await open();
    await write(
      target,
      'LPOP list',
      `PEXPIREAT list ${EXPIRY}`,
      'PERSIST hash',
      'HSET hash b 2',
      'PERSIST text',
    );
    await write(
      target,
      'RPUSH list d',
      `SET brief v PXAT ${Date.now() + 300}`,
      'SET far v PXAT 50000000000001',
    );
    await eventually('the expiry', 10_000, async () => (await redis.text('EXISTS', 'brief')) === '0' || null);
    const reads = [
      'LRANGE list 0 -1',
      'PEXPIRETIME list',
      'HGETALL hash',
      'PTTL hash',
      'MGET text',
      'PEXPIRETIME far',
    ];
    const found = [];
    for (const read of reads) found.push(await redis.text(...read.split(' ')));
    expect(found).toEqual(['b c d', EXPIRY, 'a 1 b 2', '-1', 'v', '50000000000001']);
    expect(target.omissions).toEqual([]);
  });

  it('has the libraries of functions', async () => {
    const { redis, open } = await start();
    const { write } = following();
    const library = (name: string, answer: number) => [
      ...['FUNCTION', 'LOAD', 'REPLACE'],
      `#!lua name=${name}\nredis.register_function('${name}', function() return ${answer} end)`,
    ];
    await write(await open(), library('one', 1), library('two', 2));
    expect(await redis.text('FCALL', 'two', '0')).toBe('2');
    await write(await open(), library('one', 11), 'FUNCTION DELETE two');
    expect(await redis.text('FCALL', 'one', '0')).toBe('11');
    expect(await redis.text('FUNCTION', 'LIST')).not.toContain('two');
  });

  it('loses the shift of the expiries that 2.0.0 has written, once', async () => {
    const { redis, open, context } = await start();
    const target = await open();
    await send(target, sampleEvent(1));
    await runToEnd(target.confirm());
    const { owed: _owed, ...asIn200 } = context.directory.state as { owed: unknown };
    await runToEnd(context.directory.save(asIn200));
    await redis.text('PEXPIREAT', 'k', String(5e13 + Number(EXPIRY)));
    await redis.text('HSET', 'hash', 'timed', '1', 'lasting', '2');
    await redis.text('HPEXPIREAT', 'hash', String(5e13 + Number(EXPIRY)), 'FIELDS', '1', 'timed');
    await send(await open(), sampleEvent(2, { key: utf8('far'), expiresAtMs: 5e13 + 1 }));
    expect(await redis.text('HPEXPIRETIME', 'hash', 'FIELDS', '2', 'timed', 'lasting')).toBe(`${EXPIRY} -1`);
    await runToEnd((await open()).finish());
    expect([await redis.text('PEXPIRETIME', 'k'), await redis.text('PEXPIRETIME', 'far')]).toEqual([
      EXPIRY,
      '50000000000001',
    ]);
    expect([await redis.text('DBSIZE'), RedisTarget.stageIn(context.directory)]).toEqual(['3', 'finished']);
  });

  it('loses that shift also where fields have no expiries, as in Valkey 8', async () => {
    const { redis, open, context } = await start('rename-command HPEXPIRETIME ""');
    const target = await open();
    await send(target, sampleEvent(1));
    await runToEnd(target.confirm());
    await runToEnd(context.directory.save({ ...(context.directory.state as object), owed: undefined }));
    await redis.text('HSET', 'hash', 'field', '1');
    await redis.text('PEXPIREAT', 'hash', String(5e13 + Number(EXPIRY)));
    await open();
    expect(await redis.text('PEXPIRETIME', 'hash')).toBe(EXPIRY);
  });

  it('is refused with keys, unless they may be overwritten', async () => {
    const { redis, open } = await start();
    await redis.link.ask([['MSET', 'k', 'old', 'other', 'stays']]);
    await expect(open()).rejects.toThrow('its database 0 is not empty');
    await send(await open({ overwrites: true }), sampleEvent(1));
    expect(await redis.text('MGET', 'k', 'other')).toBe('v stays');
  });

  it('gets no key into a database that somebody else has filled since the start', async () => {
    const { redis, open } = await start();
    const target = await open();
    await send(target, sampleEvent(1));
    await redis.link.ask([
      ['SELECT', '3'],
      ['SET', 'k', 'theirs'],
    ]);
    await expect(send(target, sampleEvent(2, { bucket: 'db3' }))).rejects.toThrow('database 3 is not empty');
    expect(await redis.text('GET', 'k')).toBe('theirs');
  });

  it.each([
    ['it has lost its data', 'FLUSHALL'],
    ['its database 3 has lost its data', 'FLUSHDB'],
  ])('is noticed when %s, idle or after a restart', async (why, verb) => {
    const { redis, open } = await start();
    const target = await open();
    await send(target, push(1, { bucket: 'db3' }));
    await runToEnd(target.confirm());
    await redis.link.ask([['SELECT', '3'], ['LPOP', 'k'], [verb]]);
    await expect(send(target)).rejects.toThrow(why);
    await expect(open({ overwrites: true })).rejects.toThrow(why);
  });

  it('is noticed when it goes back to an earlier state, and healed if nothing confirmed is lost', async () => {
    const { redis, open } = await start('enable-debug-command yes');
    const target = await open();
    await send(target, push(1));
    await runToEnd(target.confirm());
    await redis.save();
    await send(target, push(2));
    await redis.text('DEBUG', 'RELOAD', 'NOSAVE');
    await expect(send(target, push(3))).rejects.toThrow('Start again');
    const next = await open();
    await send(next, push(2), push(3));
    expect(await redis.text('LRANGE', 'k', '0', '-1')).toBe('1 2 3');
    await runToEnd(next.confirm());
    await redis.text('DEBUG', 'RELOAD', 'NOSAVE');
    await expect(open()).rejects.toThrow('begin again with a new --data');
  });

  it('is waited for while it is full', async () => {
    const { redis, open, context } = await start();
    const target = await open();
    await redis.text('CONFIG', 'SET', 'maxmemory', '1');
    context.onTrouble = (error) => error && void redis.text('CONFIG', 'SET', 'maxmemory', '0');
    await send(target, push(1));
    expect(await redis.text('LRANGE', 'k', '0', '-1')).toBe('1');
  });

  it('gets the other keys when it lacks a type, which is named in later runs too', async () => {
    const { redis, open, warnings } = await start('rename-command RPUSH ""');
    const target = await open();
    await send(target, push(1), sampleEvent(2, { key: utf8('other') }));
    await runToEnd(target.confirm());
    expect(await redis.text('GET', 'other')).toBe('v');
    expect(warnings).toEqual([expect.stringMatching(/the key 'k' in the bucket default, a list.*RPUSH/)]);
    expect((await open()).omissions).toEqual(warnings);
  });

  it.each([
    ['db16', 'DB index is out of range'],
    ['shop', 'no database has a number'],
  ])('gets no key of the bucket %s, which has no database there', async (bucket, why) => {
    const { redis, open } = await start();
    await expect(send(await open(), sampleEvent(1, { bucket }))).rejects.toThrow(why);
    expect(await redis.text('DBSIZE')).toBe('0');
  });

  it('is refused if it would evict keys', async () => {
    const { open } = await start('maxmemory 100mb', 'maxmemory-policy volatile-lru');
    await expect(open()).rejects.toThrow('noeviction');
  });
});
