/** Once a majority's wall clocks are right, so are points in time. Durations stay accurate, and a minority moves nothing. */
import { describe, expect, it } from 'vitest';
import { PeerRevision } from '../../src/base/peer_revision.ts';
import { isRestoring } from '../../src/kv/expiry/restore_deadlines.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { ask, operationOn, RawDriver } from './driver/raw_driver.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WRONG_MS = 9 * HOUR_MS;

class ClockRig extends ShardRig {
  readonly #originMs = this.machine(1).clock.wallMs() - this.scheduler.nowUs / 1000;

  readonly #aheadMs = new Map<number, number>();

  get trueMs(): number {
    return Math.floor(this.#originMs + this.scheduler.nowUs / 1000);
  }

  get ids(): number[] {
    return this.machines.map(({ id }) => id);
  }

  /** Sets these clocks so far ahead of the true time. */
  setClocks(aheadMs: number, ids = this.ids): void {
    for (const id of ids) {
      const { clock } = this.machine(id);
      this.#aheadMs.set(id, aheadMs);
      clock.jumpWallMs(Math.round(this.trueMs + aheadMs - clock.wallMs()));
    }
  }

  restart(meanwhile: () => void): void {
    for (const id of this.ids) this.kill(id);
    meanwhile();
    for (const id of this.ids) this.boot(id);
    // Each boot has a new clock.
    for (const [id, aheadMs] of this.#aheadMs) this.setClocks(aheadMs, [id]);
    while (this.machines.some(({ node }) => node === null)) this.run(1);
  }

  ask(...commands: (string | string[])[]) {
    const client = this.client();
    const replies = client.pipeline(...commands);
    client.raw.end();
    return replies;
  }

  expectTrue(ms: number): void {
    expect(Math.abs(ms - this.trueMs)).toBeLessThan(1000);
  }

  /** Names and reads points in time in each way. */
  expectRightTimes(key = 'k'): void {
    const [hash, stream, copy] = ['h', 's', 'c'].map((name) => `{${key}}${name}${this.trueMs}`);
    const atMs = this.trueMs + HOUR_MS;
    const [, at, ttl, , fieldAt, fieldTtl, id, time, restored] = this.ask(
      `SET ${key} v PXAT ${atMs}`,
      `PEXPIRETIME ${key}`,
      `PTTL ${key}`,
      `HSETEX ${hash} PXAT ${atMs} FIELDS 1 f v`,
      `HPEXPIRETIME ${hash} FIELDS 1 f`,
      `HPTTL ${hash} FIELDS 1 f`,
      `XADD ${stream} * f v`,
      ['EVAL', "return redis.call('TIME')[1]", '1', key],
      [
        'EVAL',
        `redis.call('RESTORE', KEYS[2], ${atMs}, redis.call('DUMP', KEYS[1]), 'ABSTTL') return redis.call('PTTL', KEYS[2])`,
        '2',
        key,
        copy,
      ],
    );
    expect([at, fieldAt]).toEqual([atMs, [atMs]]);
    for (const leftMs of [ttl, fieldTtl[0], restored]) this.expectTrue(atMs - leftMs);
    for (const ms of [Number.parseInt(id, 10), 1000 * Number(time) + 500]) this.expectTrue(ms);
    expect(this.ask(`PEXPIREAT ${key} ${this.trueMs - 3000}`, `EXISTS ${key}`)).toEqual([1, 0]);
  }
}

describe.each([1, 3])('%i nodes', (nodes) => {
  it('are right from the first command after a start that was nine hours ahead', () => {
    const rig = new ClockRig(nodes);
    rig.restart(() => rig.setClocks(WRONG_MS));
    const [, , first] = rig.ask('SET gone v PX 10', 'SET lock v PX 60000', 'XADD s * f v');
    rig.run(100);
    expect(rig.ask('GET gone')).toEqual([null]);
    rig.restart(() => rig.setClocks(0));
    rig.expectRightTimes();
    const [gone, leftMs, second] = rig.ask('GET gone', 'PTTL lock', 'XADD s * f v');
    expect([gone, second]).toEqual([null, first.replace('-0', '-1')]);
    expect(leftMs).toBeLessThan(60_000);

    // The offset is only in the log so far, and the time of the stop counts.
    rig.restart(() => rig.run(61_000));
    expect(rig.ask('GET lock')).toEqual([null]);
    rig.expectRightTimes();
  });

  it.each([
    ['with a restart', (rig: ClockRig) => rig.restart(() => rig.setClocks(0))],
    ['while they run', (rig: ClockRig) => rig.setClocks(0)],
  ])('have the deadlines from before a wrong start again once clocks are corrected %s', (_how, correct) => {
    const rig = new ClockRig(nodes);
    const atMs = rig.trueMs + DAY_MS;
    const old = ['plain', 'counter', 'list', 'renamed', 'copied', 'hash'];
    rig.ask(
      ...['plain', 'counter', 'source', 'given'].map((key) => `SET ${key} 1 PXAT ${atMs}`),
      'RPUSH list a',
      `HSETEX hash PXAT ${atMs - 1} FIELDS 1 first v`,
      `HSETEX hash PXAT ${atMs} FIELDS 2 old v given v`,
      `HSETEX hash PX ${HOUR_MS} FIELDS 1 gone v`,
      ...['list', 'hash'].map((key) => `PEXPIREAT ${key} ${atMs}`),
      `SET gone v PX ${HOUR_MS}`,
    );
    rig.restart(() => rig.setClocks(WRONG_MS));
    const endsAtMs = rig.trueMs + HOUR_MS;
    rig.ask(
      `SET lock v PX ${HOUR_MS}`,
      `PEXPIRE given ${HOUR_MS}`,
      `HPEXPIRE hash ${HOUR_MS} FIELDS 1 given`,
    );
    rig.ask('INCR counter', 'RPUSH list b', 'RENAME source renamed', 'COPY plain copied', 'HDEL hash first');
    rig.restart(() => {});
    correct(rig);
    rig.run(500);

    expect(rig.ask(...old.map((key) => `PEXPIRETIME ${key}`))).toEqual(old.map(() => atMs));
    const [[oldAtMs, givenAtMs, gone], ...others] = rig.ask(
      'HPEXPIRETIME hash FIELDS 3 old given gone',
      'PEXPIRETIME lock',
      'PEXPIRETIME given',
    );
    expect([oldAtMs, gone, ...rig.ask('EXISTS gone')]).toEqual([atMs, -2, 0]);
    for (const ms of [givenAtMs, ...others]) expect(Math.abs(ms - endsAtMs)).toBeLessThan(5000);
  });

  it('lose no key to a start that was nine hours behind', () => {
    const rig = new ClockRig(nodes);
    const atMs = rig.trueMs + HOUR_MS;
    rig.ask(`SET old v PXAT ${atMs}`);
    rig.restart(() => rig.setClocks(-WRONG_MS));
    rig.ask('SET other v');
    rig.restart(() => rig.setClocks(0));
    rig.expectRightTimes();
    expect(rig.ask('PEXPIRETIME old')).toEqual([atMs]);
  });

  it.each([WRONG_MS, -WRONG_MS])(
    'keep durations and deadlines while clocks are %i ms off for a while',
    (ms) => {
      const rig = new ClockRig(nodes, { clockSettlingMs: 0 });
      const atMs = rig.trueMs + HOUR_MS;
      rig.ask(`SET old v PXAT ${atMs}`, `SET lock v PX ${HOUR_MS}`);
      for (const aheadMs of [ms, 0]) {
        rig.setClocks(aheadMs);
        rig.run(500);
        rig.expectTrue(atMs - rig.ask('PTTL lock')[0]);
      }
      rig.expectRightTimes();
      expect(rig.ask('PEXPIRETIME old')).toEqual([atMs]);
    },
  );

  it('follow clocks that were behind from the start, and keep durations', () => {
    const rig = new ClockRig(nodes, { clockSettlingMs: 0 });
    rig.setClocks(-WRONG_MS);
    rig.run(500);
    rig.restart(() => {});
    const atMs = rig.trueMs + HOUR_MS;
    rig.ask(`SET lock v PX ${HOUR_MS}`);
    rig.setClocks(0);
    rig.run(500);
    rig.expectRightTimes();
    rig.expectTrue(atMs - rig.ask('PTTL lock')[0] + 500);
  });
});

it.each([WRONG_MS, -WRONG_MS])('ignores a leader whose clock is %i ms off, also at a start', (ms) => {
  const rig = new ClockRig(3);
  const atMs = rig.trueMs + HOUR_MS;
  rig.ask(`SET old v PXAT ${atMs}`);
  const wrong = rig.leader();
  rig.setClocks(ms, [wrong]);
  rig.run(500);
  rig.expectRightTimes();
  rig.restart(() => {});
  rig.run(100);
  rig.machine(wrong).node?.replica.campaign();
  expect(rig.leader()).toBe(wrong);
  rig.run(500);
  rig.expectRightTimes();
  expect(rig.ask('PEXPIRETIME old')).toEqual([atMs]);
});

it('corrects sleeping shards, and moves values between shards whose offsets differ', () => {
  const rig = new ClockRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [ahead, right] = [keyIn(0, 2), keyIn(1, 2)];
  rig.restart(() => rig.setClocks(WRONG_MS));
  rig.ask(`SET ${ahead} v PX 1000`);
  rig.restart(() => rig.setClocks(0));
  for (const key of [ahead, right]) rig.expectRightTimes(key);

  const atMs = rig.trueMs + HOUR_MS;
  const fills = [
    [`SET ${ahead} v`],
    [`HSETEX ${ahead} PXAT ${atMs - 1} FIELDS 2 f v g v`],
    [`XADD ${ahead} 1-1 f v`, `XGROUP CREATE ${ahead} g 0`, `XREADGROUP GROUP g c STREAMS ${ahead} >`],
  ];
  for (const [at, fill] of fills.entries()) {
    rig.ask(`DEL ${ahead}`, ...fill, `PEXPIREAT ${ahead} ${atMs}`);
    for (const [from, to] of [
      [ahead, right],
      [right, ahead],
    ]) {
      expect(rig.ask(`RENAME ${from} ${to}`, `PEXPIRETIME ${to}`)).toEqual(['OK', atMs]);
      if (at === 1) expect(rig.ask(`HPEXPIRETIME ${to} FIELDS 2 f g`)).toEqual([[atMs - 1, atMs - 1]]);
      if (at === 2) expect(rig.ask(`XPENDING ${to} g - + 1`)[0][0][2]).toBeLessThan(1000);
    }
  }
  const script = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 1) return redis.call('TIME')[1]";
  rig.expectTrue(1000 * Number(rig.ask(['EVAL', script, '2', ahead, right])[0]) + 500);

  rig.setClocks(-WRONG_MS);
  rig.run(6000);
  expect(rig.shardsOf(1).map.all.map(({ hosted }) => hosted?.replica.isAsleep)).toEqual([true, true]);
  rig.setClocks(0);
  rig.run(1000);
  for (const key of [ahead, right]) rig.expectRightTimes(key);
  rig.expectNoFailure();
});

it('restores each of many deadlines once, through a crash and corrections in two steps', () => {
  const rig = new ClockRig(3);
  const atMs = rig.trueMs + DAY_MS;
  const names = Array.from({ length: 600 }, (_none, at) => `n${at}`);
  const fields = `FIELDS ${names.length} ${names.join(' ')}`.split(' ');
  rig.ask(
    ['HSET', 'hash', ...names.flatMap((name) => [name, 'v'])],
    ['HPEXPIREAT', 'hash', `${atMs}`, ...fields],
  );
  rig.ask(...names.map((name) => `SET ${name} v PXAT ${atMs}`));
  rig.restart(() => rig.setClocks(4 * HOUR_MS));
  rig.ask('SET other v');
  rig.restart(() => rig.setClocks(WRONG_MS));
  rig.ask('SET other v');
  const { stateMachine } = rig.shardsOf(rig.leader()).first;
  rig.setClocks(HOUR_MS);
  for (let steps = 0; steps < 5000 && !isRestoring(stateMachine.state); steps++) rig.run(0.1);
  expect(isRestoring(stateMachine.state)).toBe(true);
  rig.restart(() => {});
  for (const aheadMs of [HOUR_MS, 0]) {
    rig.setClocks(aheadMs);
    rig.run(1500);
    const times = rig.ask(['HPEXPIRETIME', 'hash', ...fields], ...names.map((name) => `PEXPIRETIME ${name}`));
    expect(new Set(times.flat())).toEqual(new Set([atMs]));
  }
  rig.expectNoFailure();
});

describe.each([1, 2])('points in time on %i shards', (shards) => {
  const LONG = 'v'.repeat(200_000);
  /** Each gives the key `k` that deadline, and then keeps or copies it. `t` is in the other shard. */
  const ways = (ms: number, k: string, t: string): (string | string[])[][] => [
    [`SET ${k} 1 PXAT ${ms}`],
    [`SET ${k} 1 EXAT ${ms / 1000}`, `SET ${k} 2 KEEPTTL`, `INCR ${k}`],
    [`SET ${k} 1`, `SET ${k} 2 IFNE 3 PXAT ${ms}`],
    [`SET ${k} 1`, `GETEX ${k} PXAT ${ms}`],
    [`MSETEX 2 ${k} 1 ${t} 1 PXAT ${ms}`],
    [`RPUSH ${k} a`, `EXPIREAT ${k} ${ms / 1000}`, `RPUSH ${k} b`],
    [`SET ${t} 1 PXAT ${ms}`, `RENAME ${t} ${k}`],
    [`SADD ${t} a`, `PEXPIREAT ${t} ${ms}`, `COPY ${t} ${k}`],
    [`SETBIT ${t} 200000000 1`, `PEXPIREAT ${t} ${ms}`, `RENAME ${t} ${k}`],
    ['SELECT 1', `SET ${k} 1 PXAT ${ms}`, `MOVE ${k} 0`],
    ...['v', LONG].map((value) => [
      ['SET', t, value],
      ['EVAL', `redis.call('RESTORE', KEYS[2], '${ms}', redis.call('DUMP', KEYS[1]), 'ABSTTL')`, '2', t, k],
    ]),
  ];
  const fieldWays = (ms: number, k: string, t: string): string[][] => [
    [`HSETEX ${k} PXAT ${ms} FIELDS 1 f v`, `HSETEX ${k} KEEPTTL FIELDS 1 f w`],
    [`HSET ${k} f v`, `HGETEX ${k} EXAT ${ms / 1000} FIELDS 1 f`],
    [`HSET ${t} f v`, `HPEXPIREAT ${t} ${ms} FIELDS 1 f`, `RENAME ${t} ${k}`],
  ];
  const keysAt = (name: string) => [keyIn(0, 2, `${name}-`), keyIn(1, 2, `${name}-`)] as const;

  /** Returns a function that reads all the deadlines. */
  function give(rig: ClockRig, ms: number): () => Set<number> {
    const reads = [
      ...ways(ms, '', '').map((_way, at) => {
        const [key, other] = keysAt(`key${at}`);
        expect(rig.ask(...ways(ms, key, other)[at]).join()).not.toContain('-ERR');
        return `PEXPIRETIME ${key}`;
      }),
      ...fieldWays(ms, '', '').map((_way, at) => {
        const [key, other] = keysAt(`hash${at}`);
        rig.ask(...fieldWays(ms, key, other)[at]);
        return `HPEXPIRETIME ${key} FIELDS 1 f`;
      }),
    ];
    return () => new Set(rig.ask(...reads).flat());
  }

  function start(): ClockRig {
    const rig = new ClockRig(1, { clockSettlingMs: 0 });
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    return rig;
  }

  function setClocks(rig: ClockRig, aheadMs: number): void {
    rig.setClocks(aheadMs);
    rig.run(1500);
  }

  it.each([HOUR_MS, -HOUR_MS])('stay when they were given under a clock that was %i ms off', (offMs) => {
    const rig = start();
    setClocks(rig, offMs);
    const atMs = 1000 * Math.floor((rig.trueMs + 2 * HOUR_MS) / 1000);
    const read = give(rig, atMs);
    const endsAtMs = rig.trueMs + HOUR_MS;
    rig.ask(`SET lock v PX ${HOUR_MS}`);
    for (const aheadMs of [0, offMs, 0]) {
      setClocks(rig, aheadMs);
      expect(read()).toEqual(new Set([atMs]));
      rig.expectTrue(endsAtMs - rig.ask('PTTL lock')[0]);
    }
    rig.expectTrue(atMs - rig.ask(`PTTL ${keysAt('key0')[0]}`)[0]);
    rig.expectNoFailure();
  });

  it('may be the end of the year 9999', () => {
    const rig = start();
    const read = give(rig, 253_402_300_799_000);
    for (const aheadMs of [0, -HOUR_MS]) {
      setClocks(rig, aheadMs);
      expect(read()).toEqual(new Set([253_402_300_799_000]));
    }
  });
});

it('ends a key or field whose point in time a correction has passed', () => {
  const rig = new ClockRig(3, { clockSettlingMs: 0 });
  rig.setClocks(-HOUR_MS);
  rig.run(500);
  const atMs = rig.trueMs + 1000;
  // The first such deadline of a group is kept within its own entry too.
  rig.ask('MULTI', `SET k 1 PXAT ${atMs}`, 'INCR k', `HSETEX h PXAT ${atMs} FIELDS 1 f v`, 'EXEC');
  rig.run(2000);
  expect(rig.ask('EXISTS k h')).toEqual([2]);
  rig.setClocks(0);
  rig.run(500);
  expect(rig.ask('EXISTS k h', 'DBSIZE')).toEqual([0, 0]);
  rig.expectNoFailure();
});

it('keeps the point in time of a key that is renamed behind the walk', () => {
  const rig = new ClockRig(1, { clockSettlingMs: 0 });
  const atMs = rig.trueMs + DAY_MS;
  const pairs = Array.from({ length: 3000 }, (_none, at) => [`n${at}`, 'v']).flat();
  rig.ask(['MSETEX', '3001', ...pairs, 'z', 'v', 'PXAT', `${atMs}`]);
  const [client, { stateMachine }] = [rig.client(), rig.shardsOf(1).first];
  client.ask('PING');
  rig.setClocks(HOUR_MS);
  while (!isRestoring(stateMachine.state)) rig.run(0.1);
  expect(client.pipeline('PEXPIRETIME z', 'RENAME z a')).toEqual([atMs, 'OK']);
  expect(stateMachine.state.catalogue.jumps?.isRepeated).toBe(true);
  rig.run(1000);
  expect(rig.ask('PEXPIRETIME a')).toEqual([atMs]);
});

it('takes every time that Redis takes for a key', () => {
  const rig = new ClockRig(1);
  const latest = Number.MAX_SAFE_INTEGER;
  for (const seconds of [2 ** 31 - 1, 1e10, 1e11, 1e12])
    expect(rig.ask(`SET k v EX ${seconds}`, 'TTL k')).toEqual(['OK', seconds]);
  const farthest = [`PEXPIREAT k ${latest}`, `PEXPIRE k ${latest}`, 'PEXPIREAT k 9223372036854775807'];
  for (const command of [...farthest, 'EXPIRE k 9223370000000000', `PSETEX k ${latest} v`])
    expect(rig.ask('SET k v', command, 'PEXPIRETIME k')[2], command).toBe(latest);
  for (const command of ['EXPIREAT k 9223372036854776', 'PEXPIRE k 9223372036854770000'])
    expect(rig.ask(command)[0]).toContain('invalid expire time');
  new RawDriver(rig, 1).call(ask('operation', operationOn('d', 'put', { ttlMs: BigInt(latest) })));
  expect(rig.ask('PEXPIRETIME d')).toEqual([latest]);
  expect(rig.ask('PEXPIRE k -9223372036854775808', 'EXISTS k')).toEqual([1, 0]);
});

it('finds a document with a far deadline', () => {
  const rig = new ClockRig(1);
  rig.ask('FT.CREATE i SCHEMA t TAG');
  for (const [key, ms] of Object.entries({ a: 2 ** 48 + 1, b: Number.MAX_SAFE_INTEGER }))
    expect(rig.ask(`HSET ${key} t x`, `PEXPIREAT ${key} ${ms}`)).toEqual([1, 1]);
  expect(rig.ask('FT.SEARCH i @t:{x} NOCONTENT')[0][0]).toBe(2);
});

it('fixes no deadline, and takes no far one, while a member has the last release', () => {
  const rig = new ClockRig(1, { peerRevision: PeerRevision.FixedDeadlines - 1 });
  const [set, far] = rig.ask(`SET k v PXAT ${rig.trueMs + DAY_MS}`, 'EXPIREAT k 253402300799');
  expect([set, far]).toEqual(['OK', expect.stringContaining('invalid expire time')]);
  expect(rig.shardsOf(1).first.stateMachine.state.catalogue.hasFixedDeadlines).toBeUndefined();
});

it('does not count a restored deadline as a write', () => {
  const rig = new ClockRig(1);
  const atMs = rig.trueMs + DAY_MS;
  rig.ask(`SET k v PXAT ${atMs}`);
  rig.restart(() => rig.setClocks(WRONG_MS));
  const client = rig.client();
  client.pipeline('WATCH k');
  rig.setClocks(0);
  rig.run(500);
  expect(client.pipeline('MULTI', 'PEXPIRETIME k', 'EXEC').at(-1)).toEqual([atMs]);
});

it('gives no real stop back when clocks return from a step ahead', () => {
  const rig = new ClockRig(1, { clockSettlingMs: 1000 });
  const atMs = rig.trueMs + DAY_MS;
  rig.ask(`SET k v PX ${DAY_MS}`);
  rig.restart(() => rig.run(HOUR_MS));
  for (const aheadMs of [0, WRONG_MS, 0]) {
    rig.setClocks(aheadMs);
    rig.run(2000);
    rig.expectTrue(atMs - rig.ask('PTTL k')[0]);
  }
});

it('restores deadlines on shards, also of values that have moved between them', () => {
  const rig = new ClockRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [low, high] = [keyIn(0, 2), keyIn(1, 2)];
  const atMs = rig.trueMs + DAY_MS;
  rig.ask(
    `SET ${low} v PXAT ${atMs}`,
    `HSETEX {${low}}h PXAT ${atMs} FIELDS 1 f v`,
    `PEXPIREAT {${low}}h ${atMs}`,
  );
  rig.run(3000);
  rig.ask(`SET ${high} v PXAT ${atMs}`);
  rig.restart(() => rig.setClocks(WRONG_MS));
  const endsAtMs = rig.trueMs + HOUR_MS;
  rig.ask(`SET {${high}}lock v PX ${HOUR_MS}`);
  rig.ask(`RENAME {${low}}h {${high}}h`, `RENAME {${high}}lock {${low}}lock`);
  rig.run(6000);
  rig.setClocks(0);
  rig.run(1000);
  const reads = [low, high, `{${high}}h`].map((key) => `PEXPIRETIME ${key}`);
  expect(rig.ask(...reads, `HPEXPIRETIME {${high}}h FIELDS 1 f`).flat()).toEqual([atMs, atMs, atMs, atMs]);
  expect(Math.abs(rig.ask(`PEXPIRETIME {${low}}lock`)[0] - endsAtMs)).toBeLessThan(5000);
  rig.expectNoFailure();
});
