/** What keeps a real Redis right when events repeat, and when Redis changes behind the stream's back. */
import { describe, expect, it, onTestFinished } from 'vitest';
import type { KeyEvent } from '../../src/backup/changes/event.ts';
import { type RedisOptions, RedisTarget } from '../../src/changes/redis/redis_target.ts';
import { StreamDirectory } from '../../src/changes/stream_directory.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { EXPIRY, HOST, RealRedis } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { sampleEvent } from './sample_event.ts';

function push(index: number, fields: Partial<KeyEvent> = {}): KeyEvent {
  const after = { index: index - 1, element: utf8(String(index)), end: 'right' };
  const members = [{ part: 'element', before: null, after }];
  return sampleEvent(index, { op: 'update', type: 'list', after: null, members, ...fields });
}

async function start(...config: string[]) {
  const redis = await RealRedis.start({ config });
  const directory = await StreamDirectory.open(null, 'Redis');
  onTestFinished(() => directory.close());
  const warnings: string[] = [];
  const context = {
    directory,
    signal: new AbortController().signal,
    onTrouble: (_error: Error | null): void => {},
    warn: (line: string) => void warnings.push(line),
  };
  /** Each call is another run of the same stream. */
  const open = async (options: Partial<RedisOptions> = {}): Promise<RedisTarget> => {
    const place = { address: { host: HOST, port: redis.port }, access: {}, database: null };
    const target = await RedisTarget.open({ ...place, overwrites: false, ...options }, context);
    onTestFinished(() => target.close());
    return target;
  };
  return { redis, open, context, warnings };
}

async function send(target: RedisTarget, ...events: KeyEvent[]): Promise<void> {
  await target.write(events);
  await target.flush();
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
    const large = { transaction: 'one', after: new Uint8Array(600_000) };
    for (const index of [1, 2, 3])
      await target.write([sampleEvent(index, { ...large, key: utf8(`${index}`) })]);
    expect(await redis.text('EXISTS', '1', '2', '3')).toBe('0');
    await target.write([sampleEvent(4)]);
    expect(await redis.text('EXISTS', '1', '2', '3', 'k')).toBe('3');
  });

  it('keeps a key past its expiry until the stream is finished', async () => {
    const { redis, open, context } = await start();
    const target = await open();
    await send(target, push(1, { expiresAtMs: 1 }), sampleEvent(2, { key: utf8('gone'), expiresAtMs: 1 }));
    await send(target, push(3, { expiresBeforeMs: 1, expiresAtMs: Number(EXPIRY) }));
    await target.finish(() => {});
    expect(await redis.text('LRANGE', 'k', '0', '-1')).toBe('1 3');
    expect([await redis.text('KEYS', '*'), await redis.text('PEXPIRETIME', 'k')]).toEqual(['k', EXPIRY]);
    expect(RedisTarget.stageIn(context.directory)).toBe('finished');
    // A client's own expiry may look like a held one.
    await redis.text('SET', 'far', 'v', 'PXAT', '50000000000001');
    await (await open()).finish(() => {});
    expect(await redis.text('PEXPIRETIME', 'far')).toBe('50000000000001');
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
    await target.confirm();
    await redis.link.ask([['SELECT', '3'], ['LPOP', 'k'], [verb]]);
    await expect(target.flush()).rejects.toThrow(why);
    await expect(open({ overwrites: true })).rejects.toThrow(why);
  });

  it('is noticed when it goes back to an earlier state, and healed if nothing confirmed is lost', async () => {
    const { redis, open } = await start('enable-debug-command yes');
    const target = await open();
    await send(target, push(1));
    await target.confirm();
    await redis.save();
    await send(target, push(2));
    await redis.text('DEBUG', 'RELOAD', 'NOSAVE');
    await expect(send(target, push(3))).rejects.toThrow('Start again');
    const next = await open();
    await send(next, push(2), push(3));
    expect(await redis.text('LRANGE', 'k', '0', '-1')).toBe('1 2 3');
    await next.confirm();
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
    await target.confirm();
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
