/** What a standby promises its clients. */
import { describe, expect, it } from 'vitest';
import { SimClock } from '../../../sim/env/clock.ts';
import { SimProcess } from '../../../sim/env/process.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { silentLogger } from '../../../src/io/logger.ts';
import { bytesOf } from '../../../src/kv/requests/division.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { RedisProxy } from '../../../src/proxy/proxy.ts';
import { keyIn, ShardClient } from '../../shards/rig.ts';
import { command, get, put, RawDriver } from '../driver/raw_driver.ts';
import { hasHalfApplied, STANDBY, StandbyRig, started } from './rig.ts';

const READ_ONLY = "-READONLY You can't write against a read only replica.";
const [A, B] = [keyIn(0, 2), keyIn(1, 2)];
const SUM = "return redis.call('GET', ARGV[1]) + redis.call('GET', ARGV[2])";

describe('moments', () => {
  it('shows no half of a transaction and never goes back, also while the next moment is applied', () => {
    const { rig, primary, reader } = started(2, `MSET ${A} 0 ${B} 0`, 'FT.CREATE i SCHEMA n NUMERIC');
    const caching = rig.reader();
    caching.pipeline('HELLO 3', `CLIENT TRACKING ON BCAST PREFIX {${A}}`);
    rig.following.follower.useSource(rig.source({ intervalMs: 10 }));
    let [last, halves, sent] = [0, 0, 0];
    const transfer = () => {
      while (primary.poll() !== undefined) sent--;
      if (sent > 0) return;
      const name = `{${A}}${rig.scheduler.nowUs}`;
      primary.send('MULTI', `DECR ${A}`, `INCR ${B}`, `HSET ${name} n 1`, 'EXEC');
      sent = 5;
    };
    const check = () => {
      const [pair, sum, keys, , , , both] = reader.pipeline(
        ...[`MGET ${A} ${B}`, ['EVAL', SUM, '0', A, B], 'DBSIZE', 'MULTI', `GET ${A}`, `GET ${B}`, 'EXEC'],
      );
      expect([Number(pair[0]) + Number(pair[1]), sum, keys, both]).toEqual([0, 0, 2 + Number(pair[1]), pair]);
      expect(reader.ask('FT.SEARCH i * LIMIT 0 0')).toEqual([Number(pair[1])]);
      expect(Number(pair[1])).toBeGreaterThanOrEqual(last);
      last = Number(pair[1]);
      return pair;
    };
    for (let moments = 0; halves < 2; moments++) {
      expect(moments).toBeLessThan(300);
      const before = check();
      rig.following.run(rig.following.follower.next(60_000), transfer);
      expect(check()).toEqual(before);
      rig.following.run(rig.show());
      if (hasHalfApplied(rig)) halves++;
    }
    check();
    rig.run(50);
    // No later moment reports the keys of the open transaction.
    expect(new Set(caching.raw.take().match(/\}\d+/g)).size).toBe(last);
  });

  it('lets only the log expire a key, and counts its time to live from the moment', () => {
    const { rig, primary, reader } = started(1, 'SET k v PX 6000');
    rig.run(3000);
    rig.catchUp();
    expect(Math.abs(reader.ask('PTTL k') - primary.ask('PTTL k'))).toBeLessThan(1500);
    const { replay, moment } = rig.following.follower;
    if (replay && moment) rig.following.run(rig.standby.show(replay, { timeMs: moment.timeMs + 100_000 }));
    expect(reader.pipeline('GET k', 'PTTL k', ['EVAL', "return redis.call('GET', 'k')", '0'])).toEqual([
      'v',
      1,
      'v',
    ]);
    rig.run(3100);
    rig.catchUp();
    expect(reader.ask('GET k')).toBe(null);
  });

  it('follows a split, with WATCH and a feed from before it', () => {
    const { rig, primary, reader } = started(1, `SET ${A} 1`);
    const [since] = reader.ask('FEED $');
    expect(reader.ask(`WATCH ${A} ${B}`)).toBe('OK');
    rig.operate('SHARD SPLIT INTO 2');
    primary.pipeline(`SET ${B} 2`, `DEL ${B}`);
    rig.catchUp();
    expect(reader.pipeline('MULTI', `GET ${A}`, 'EXEC').at(-1)).toBe(null);
    expect(reader.pipeline(`WATCH ${A} ${B}`, 'MULTI', 'KEYS *', 'EXEC').at(-1)).toEqual([[A]]);
    expect(reader.ask(`FEED ${since}`)[1]).toEqual(primary.ask(`FEED ${since}`)[1]);
  });

  it('starts a running script again on a new copy', () => {
    const { rig, primary, reader } = started(2, 'SET k old');
    primary.ask('SET k new');
    const { follower } = rig.following;
    const results: Result[] = [];
    const loop = "local v for i = 1, 3000 do v = redis.call('GET', 'k') end return v";
    rig.following.run(
      follower.takeBase(function* () {
        const request = { type: 'script', bucket: 'default', keys: [], args: [], mode: 'read' } as const;
        rig.standby.route([{ ...request, source: utf8(loop) }], (all) => results.push(...all));
        expect(results).toEqual([]);
        yield* rig.show();
      }),
    );
    rig.run(100);
    expect([fromUtf8(bytesOf(results[0]) ?? utf8('')), reader.ask('GET k')]).toEqual(['new', 'new']);
  });

  it('meets the bounds of a stale read, or refuses it', () => {
    const { rig, primary, reader } = started(2);
    const [position] = primary.pipeline(`SET ${A} 1`, `READ STALE REV GET ${A}`)[1];
    reader.send(`READ STALE MINREV ${position} GET ${A}`);
    rig.catchUp();
    expect(reader.next()).toBe('1');
    primary.ask(`SET ${A} 2`);
    rig.run(2000);
    expect(
      reader.pipeline(`READ STALE MAXAGE 1500 GET ${A}`, `READ LINEARIZABLE GET ${A}`, `GET ${A}`),
    ).toEqual([
      expect.stringContaining('too stale: this standby lags by'),
      expect.stringContaining('no linearizable or lease reads'),
      '1',
    ]);
    // Export takes this error, unlike UNAVAILABLE, as a reason to leave the level out.
    expect(reader.pipeline('ERRORS CODES', `READ STALE MAXAGE 1 GET ${A}`)[1]).toMatch(/^-ERR /);
  });
});

describe('reads', () => {
  it('counts keys without a scan of each moment', () => {
    const { rig, primary, reader } = started(2, [
      'MSET',
      ...Array.from({ length: 6000 }, (_none, at) => `k${at}`),
    ]);
    expect(reader.ask('DBSIZE')).toBe(3000);
    primary.ask('SET one more');
    rig.catchUp();
    const steps = rig.standby.machines.map((machine) =>
      machine.walk({ type: 'count', bucket: 'default' }).step(1),
    );
    expect(steps).toMatchObject([{ type: 'count' }, { type: 'count' }]);
    expect(reader.ask('INFO keyspace')).toContain('db0:keys=3001,');
  });

  it('sends a long answer in pieces, all of the moment at which it began', () => {
    const value = 'x'.repeat(100_000);
    const { rig, primary, reader } = started(2, ...Array.from({ length: 12 }, () => `RPUSH list ${value}`));
    reader.raw.connection.pause();
    reader.send('LRANGE list 0 -1');
    rig.run(5);
    primary.ask('DEL list');
    rig.catchUp();
    reader.raw.connection.resume();
    expect(reader.next()).toHaveLength(12);
  });

  it('searches vectors through an index that follows the moments', () => {
    const add = (at: number) => [
      'VADD',
      'v',
      'VALUES',
      '2',
      `${Math.cos(at / 100)}`,
      `${Math.sin(at / 100)}`,
      `e${at}`,
      'SETATTR',
      '{"n":0}',
    ];
    const { rig, primary, reader } = started(2, ...Array.from({ length: 300 }, (_none, at) => add(at)));
    const filtered = ['VSIM', 'v', 'ELE', 'e0', 'FILTER', '.n == 1'];
    rig.run(1000);
    expect(reader.ask('VINFO v')).toEqual(primary.ask('VINFO v'));
    expect(rig.front.internals.vectorMemory.bytes).toBeGreaterThan(0);
    primary.pipeline('VREM v e1', 'VSETATTR v e200 {"n":1}');
    rig.following.catchUp();
    expect(reader.pipeline('VSIM v ELE e0 COUNT 2', filtered)).toEqual([['e0', 'e1'], []]);
    rig.catchUp();
    expect(reader.pipeline('VSIM v ELE e0 COUNT 2', filtered)).toEqual([['e0', 'e2'], ['e200']]);
  });

  it('names the keys that a vector index has skipped', () => {
    const { rig, primary, reader } = started(2, 'VINDEX CREATE i PREFIX k PATH $.v DIM 2');
    primary.ask('SET k text');
    rig.catchUp();
    expect(reader.ask('VINDEX INFO i')).toContain('"k": the value is not JSON\n');
  });

  it('continues the cursors of scans and aggregations over shards', () => {
    const { reader } = started(2, 'FT.CREATE i SCHEMA n NUMERIC', `HSET ${A} n 1`, `HSET ${B} n 2`);
    const [first, cursor] = reader.ask('FT.AGGREGATE i * LOAD 1 n SORTBY 1 @n WITHCURSOR COUNT 1');
    expect([first[1], reader.ask(`FT.CURSOR READ i ${cursor}`)[0][1]]).toEqual([
      ['n', '1'],
      ['n', '2'],
    ]);
    const [next, keys] = reader.ask('SCAN 0 COUNT 1');
    expect([...keys, ...reader.ask(`SCAN ${next}`)[1]].sort()).toEqual([A, B].sort());
  });

  it('wakes a blocked XREAD, invalidates caches and sends keyspace events with the moment', () => {
    const { rig, primary, reader } = started(2, 'CONFIG SET notify-keyspace-events KEA', `SET ${A} 1`);
    const [caching, listener] = [rig.reader(), rig.reader()];
    caching.pipeline('HELLO 3', 'CLIENT TRACKING ON', `GET ${A}`);
    listener.ask(`SUBSCRIBE __keyspace@0__:${A}`);
    reader.send('XREAD BLOCK 0 STREAMS s $');
    rig.run(50);
    primary.pipeline('XADD s 1-1 f v', `SET ${A} 2`);
    rig.catchUp();
    rig.run(50);
    expect(reader.poll()).toEqual([['s', [['1-1', ['f', 'v']]]]]);
    expect(caching.raw.take()).toContain(`invalidate\r\n*1\r\n$${A.length}\r\n${A}`);
    expect(listener.poll()).toEqual(['message', `__keyspace@0__:${A}`, 'set']);
  });
});

describe('refusals', () => {
  it('answers every write with READONLY, also in scripts and MULTI', () => {
    const library =
      "#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function() return redis.call('GET', 'k') end}";
    const { reader } = started(2, 'SET k 1', ['FUNCTION', 'LOAD', library]);
    const writes = [
      'SET k 2',
      'FLUSHALL',
      'BLPOP list 0',
      'FT.CREATE i SCHEMA n NUMERIC',
      'ACL SETUSER u on',
      'ACL DELUSER nobody',
      'FUNCTION FLUSH',
      'SHARD SPLIT INTO 4',
      'MEMBER ADD host:1',
      'MEMBER DRAIN 1',
      'CONFIG SET notify-keyspace-events KEA',
    ];
    expect(reader.pipeline(...writes)).toEqual(writes.map(() => READ_ONLY));
    expect(reader.ask(['EVAL', "return redis.call('SET', 'k', 2)", '0'])).toContain(READ_ONLY);
    expect(reader.pipeline('MULTI', 'GET k', 'SET k 2', 'EXEC')).toEqual([
      'OK',
      'QUEUED',
      READ_ONLY,
      expect.stringMatching(/^-EXECABORT/),
    ]);
    expect(reader.pipeline('GET k', 'FCALL_RO f 0')).toEqual(['1', '1']);
  });

  it('refuses what it could not serve truthfully', () => {
    const { reader } = started(1);
    for (const refused of [
      'BACKUP HOLD',
      'SUBSCRIBE news',
      'PUBLISH news 1',
      'WAIT 1 0',
      'SENTINEL MASTERS',
      ['EVAL', "redis.call('PUBLISH', 'news', 1)", '0'],
    ])
      expect(reader.ask(refused), String(refused)).toMatch(/^-ERR a standby .* primary$/);
  });

  it('serves drivers and the proxy, and tells them once that it takes no write', () => {
    const { rig } = started(2, `MSET ${A} 1 ${B} 2`);
    const driver = new RawDriver(rig, STANDBY);
    const once = driver.open();
    expect(driver.call(get(A)).result.value).toBe('1');
    expect(driver.call(put(A, '3', once(0, 1))).error).toMatchObject({
      message: READ_ONLY.slice(1),
      retryable: false,
      mayHaveApplied: false,
    });
    expect(driver.call(command('EVAL return(7) 0', once(0, 2))).error).toBeUndefined();
    const process = new SimProcess('proxy', rig.scheduler);
    new RedisProxy({
      nodes: [{ host: `node${STANDBY}`, port: 9000 }],
      listen: [{ host: 'proxy', port: 9000 }],
      network: rig.network.attach(process, 'proxy'),
      clock: new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: new SimRandom('proxy'),
      logger: silentLogger,
      onFailure: (error) => expect.fail(error.message),
    });
    const commands = [
      `GET ${A}`,
      `SET ${A} 3`,
      `MGET ${A} ${B}`,
      ['EVAL', SUM, '0', A, B],
      `WATCH ${A}`,
      'MULTI',
      `GET ${B}`,
      'DBSIZE',
      'EXEC',
      'BLPOP list 0',
      'ACL SETUSER u',
    ];
    expect(new ShardClient(rig, 'proxy').pipeline(...commands)).toEqual(rig.reader().pipeline(...commands));
  });
});

describe('access', () => {
  it('serves nobody before its first moment, and then has the users of the primary', () => {
    const rig = new StandbyRig();
    const [primary, early] = [rig.client(), rig.reader()];
    primary.pipeline('SET k 1', 'ACL SETUSER u on >pw ~k +get', 'ACL SETUSER default >admin', 'AUTH admin');
    for (const reply of early.pipeline('GET k', 'AUTH u pw', 'INFO', 'ACL LIST', 'SET k 1'))
      expect(reply).toMatch(/^-LOADING /);
    expect(rig.front.readiness().isReady).toBe(false);
    rig.following.follower.useSource(rig.source({ login: ['default', 'admin'] }));
    rig.catchUp();
    expect(rig.front.readiness().isReady).toBe(true);
    expect(early.pipeline('GET k', 'AUTH u pw', 'GET k', 'GET other')).toEqual([
      expect.stringMatching(/^-NOAUTH/),
      'OK',
      '1',
      expect.stringMatching(/^-NOPERM/),
    ]);
    primary.ask('ACL DELUSER u');
    rig.catchUp();
    rig.run(10);
    expect(early.raw.isClosed).toBe(true);
  });

  it('calls itself a replica', () => {
    const { reader } = started(1);
    expect(reader.ask('ROLE')).toEqual(['slave', 'node1', 9000, 'connected', expect.any(Number)]);
    expect(reader.ask('HELLO').join(' ')).toContain('role replica');
    expect(reader.fields('INFO replication')).toMatchObject({
      role: 'slave',
      master_link_status: 'up',
      standby_lag_ms: expect.stringMatching(/^\d+$/),
    });
  });
});
