/** Hot keys, load by slot and big keys. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { slotOf } from '../../src/codec/slots.ts';
import { HotKeys } from '../../src/server/features/traffic/hot_keys.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { type ShardClient, ShardRig } from '../shards/rig.ts';
import { ask, command, get, put, RawDriver } from './driver/raw_driver.ts';

/** Sends the lines so many times, as text, and drops the replies. */
function repeat(client: ShardClient, count: number, ...lines: string[]): void {
  client.raw.ask(`${lines.join('\n')}\n`.repeat(count), 300);
}

describe('hot keys', () => {
  it('are counted at the node that was asked, whatever the period of the traffic', () => {
    const rig = new ShardRig(3);
    const [client, atLeader] = [rig.client((rig.leader() % 3) + 1), rig.client(rig.leader())];
    repeat(client, 6000, 'GET a', 'GET a', 'GET a', 'SET b 1');
    const seconds = rig.scheduler.nowUs / 1e6;
    const [a, b, ...others] = client.ask('TRAFFIC KEYS');
    expect([a, b, others]).toEqual([['default', 'a', a[2], 0], ['default', 'b', 0, b[3]], []]);
    expect(Math.abs((a[2] * seconds) / 18_000 - 1)).toBeLessThan(0.2);
    expect(Math.abs((b[3] * seconds) / 6000 - 1)).toBeLessThan(0.3);
    expect(atLeader.ask('TRAFFIC KEYS')).toEqual([]);
    const [hot, cold] = client.pipeline('OBJECT FREQ a', 'OBJECT FREQ c');
    expect([Math.round(hot / 9000), cold]).toEqual([2, 0]);
    const slots: number[] = client.ask('TRAFFIC SLOTS');
    expect([slots.length, slots.filter((total) => total > 0).length]).toEqual([128, 2]);
    expect(slots[slotOf(utf8('a')) >> 7]).toBe(hot);
  });

  it.each(['TRAFFIC KEYS', 'OBJECT FREQ a'])('are shown by an idle node of a split cluster: %s', (line) => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    rig.run(8000);
    for (const id of [1, 2, 3]) expect([[], 0]).toContainEqual(rig.client(id).ask(line));
  });

  it("include a driver's and a proxy's, once", () => {
    const rig = new ProxyRig();
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    for (let number = 1; number <= 500; number++) driver.call(put('put', 'v', once(0, number)));
    for (let count = 0; count < 1000; count++) driver.send(get('got'));
    repeat(rig.application(), 4000, 'INCR relayed');
    const sumOf = (key: string): number =>
      [1, 2, 3].reduce((sum, id) => sum + rig.client(id).ask(`OBJECT FREQ ${key}`), 0);
    expect([sumOf('put') > 0, sumOf('got') > 0, Math.round(sumOf('relayed') / 4000)]).toEqual([
      true,
      true,
      1,
    ]);
  });

  it('are forgotten after a minute', () => {
    const [keys, key] = [new HotKeys(0), { bucket: 'b', key: utf8('k') }];
    for (const nowMs of [0, 9999, 10_000, 10_000]) keys.add(key, 'reads', nowMs);
    const seen = [59_999, 60_000, 70_000].map((nowMs) => [keys.countOf(key, nowMs), keys.spanMs(nowMs)]);
    expect(seen).toEqual([
      [4, 59_999],
      [2, 50_000],
      [0, 50_000],
    ]);
  });

  it.each([
    [8, 5000, 1024],
    [60_000, 40, 10],
  ])('stand out among cold keys of %i bytes, of which few are kept', (length, count, keptMax) => {
    const keys = new HotKeys(0);
    for (let at = 0; at < count; at++) {
      const cold = { bucket: 'b', key: utf8(String(at).padEnd(length)) };
      for (const use of ['reads', 'writes'] as const) keys.add(cold, use, 0);
      if (at >= count / 2) keys.add({ bucket: 'é', key: Uint8Array.of(0, 255) }, 'reads', 0);
    }
    const [first, ...others] = keys.hottest(0);
    expect(first).toMatchObject({ bucket: 'é', key: Uint8Array.of(0, 255), writes: 0 });
    expect(first.reads).toBeGreaterThan(0.4 * count);
    expect(others.length).toBeLessThanOrEqual(keptMax);
  });
});

describe('big keys', () => {
  it('are found among many, in all buckets and types, and forgotten once deleted', () => {
    const rig = new ShardRig(1);
    const client = rig.client();
    const fields = Array.from({ length: 500 }, (_none, at) => `field${at} ${'v'.repeat(50)}`).join(' ');
    client.ask(`MSET ${Array.from({ length: 5000 }, (_none, at) => `k${at} v`).join(' ')}`);
    client.pipeline(`SET k4999 ${'v'.repeat(9000)}`, 'FLUSH', 'USE other', `HSET h ${fields}`);
    client.pipeline(
      `VADD v VALUES 300 ${'1 '.repeat(300)}e`,
      `ACL SETUSER ${'u'.repeat(60)} ~${'p'.repeat(200)}`,
    );
    expect(client.ask('TRAFFIC WALK')).toEqual(['running', 0, 'age-ms', null]);
    expect(client.ask('TRAFFIC BIGKEYS 4')).toEqual([
      ['other', 'h', 'hash', client.ask('MEMORY USAGE h')],
      ['default', 'k4999', 'string', 9005],
      ['other', 'v', 'vectorset', 1201],
      ['default', 'k1000', 'string', 6],
    ]);
    expect(client.ask('TRAFFIC WALK')).toEqual(['running', 0, 'age-ms', expect.any(Number)]);
    client.ask('DEL h');
    rig.run(3000);
    expect(client.ask('TRAFFIC BIGKEYS 1')).toEqual([['default', 'k4999', 'string', 9005]]);
    expect(client.ask('TRAFFIC BIGKEYS 1000')).toHaveLength(256);
    expect(client.ask('TRAFFIC BIGKEYS 0')).toMatch(/^-ERR count/);
  });

  it('include long strings that were changed in place, with their zeros', () => {
    const client = new ShardRig(1).client();
    client.pipeline('SETRANGE a 9000000 x', 'SETBIT b 8000000 1', `SETRANGE c 1 ${'v'.repeat(50_000)}`);
    expect(client.ask('TRAFFIC BIGKEYS')).toEqual([
      ['default', 'a', 'string', 9_000_002],
      ['default', 'b', 'string', 1_000_002],
      ['default', 'c', 'string', expect.toSatisfy((bytes) => bytes > 50_000)],
    ]);
  });

  it('are found in all shards, once each', () => {
    const rig = new ShardRig(3);
    const client = rig.client();
    client.pipeline('SET a 123', 'SET b 12', 'SHARD SPLIT 8192');
    rig.run(3000);
    expect(client.ask('TRAFFIC BIGKEYS')).toEqual([
      ['default', 'a', 'string', 4],
      ['default', 'b', 'string', 3],
    ]);
  });
});

it('shows a user only the keys that it may read', () => {
  const client = new ShardRig(1).client();
  repeat(client, 1500, 'MSET mine 1 secret 22222', 'USE other', 'SET mine 1', 'USE default');
  client.pipeline('ACL SETUSER ann on >pw +@all ~mine %W~secret resetbuckets bucket:default', 'AUTH ann pw');
  for (const command of ['TRAFFIC KEYS', 'TRAFFIC BIGKEYS'])
    expect(client.ask(command).map((row: string[]) => row.slice(0, 2))).toEqual([['default', 'mine']]);
  expect(client.ask('OBJECT FREQ secret')).toMatch(/^-NOPERM/);
});

it("counts a driver's OBJECT FREQ in the bucket of its call", () => {
  const rig = new ShardRig(1);
  repeat(rig.client(), 1500, 'GET k');
  const driver = new RawDriver(rig, 1);
  const words = ['OBJECT', 'FREQ', 'k'].map(utf8);
  const [here, there] = ['default', 'other'].map((bucket) => driver.call(ask('command', { words, bucket })));
  expect(there.reply).toEqual(driver.call(command('OBJECT FREQ cold')).reply);
  expect(here.reply).not.toEqual(there.reply);
});

it.each(['TRAFFIC KEYS', 'TRAFFIC BIGKEYS', 'OBJECT FREQ k'])(
  'refuses %s at a split node whose users may be outdated',
  (line) => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client(1);
    client.ask('SET k v');
    for (const id of [2, 3]) rig.kill(id);
    rig.run(10_000);
    expect(client.ask(line)).toMatch(/^-CLUSTERDOWN /);
  },
);
