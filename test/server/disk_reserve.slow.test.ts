/** Nodes on small disks: when those are full, deletions still pass, their space comes back, and writes resume. */
import { describe, expect, it } from 'vitest';
import { builtBytes } from '../../src/kv/evaluation/built_bytes.ts';
import { stagedKey } from '../../src/kv/records/shard_state.ts';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';
import { command, put, RawDriver } from './driver/raw_driver.ts';

const DISK_BYTES = 2 << 20;
const FULL = /^-(OOM|EXECABORT) .*has no space/;

/** Restarts the nodes with the default settings, on disks of these sizes. */
function onSmallDisks(sizes: readonly number[], options: Partial<NodeOptions> = {}): ShardRig {
  const rig = new ShardRig(sizes.length, { store: {}, log: { preallocate: 'never' } });
  for (const { id } of rig.machines) rig.kill(id);
  for (const { id, disk } of rig.machines) disk.setCapacity(sizes[id - 1]);
  for (const { id } of rig.machines) boot(rig, id, options);
  rig.leader();
  rig.run(1000);
  return rig;
}

function boot(rig: ShardRig, id: number, options: Partial<NodeOptions> = {}): void {
  const { disk } = rig.machine(id);
  rig.bootWith(id, { log: {}, diskSpace: () => disk.space(), ...options });
}

/** Writes until a write is refused after a pause too. Returns the number of commands that were taken. */
function fill(rig: ShardRig, client: ShardClient, command: (at: number) => string): number {
  for (let [count, refusals] = [0, 0]; ;) {
    const reply = client.ask(command(count));
    if (!String(reply).startsWith('-')) [count, refusals] = [count + 1, 0];
    else {
      expect(reply).toMatch(FULL);
      if (++refusals === 3) return count;
      rig.run(2000);
    }
  }
}

function expectWritesToResume(rig: ShardRig, client: ShardClient): void {
  for (let seconds = 0; seconds < 20 && client.ask('SET after 1') !== 'OK'; seconds++) rig.run(1000);
  rig.run(5000);
  for (let at = 0; at < 10; at++) expect(client.ask(`SET after${at} ${value(4000)}`)).toBe('OK');
  for (const { node } of rig.machines)
    expect(node?.status()).toMatchObject({ out_of_space: 'no', ready: 'yes' });
  rig.expectNoFailure();
}

const value = (bytes: number) => 'v'.repeat(bytes);
/** Consecutive keys lie far apart, so that compactions rewrite tables. */
const keyOf = (at: number) => `key${(at * 7919) % 10_007}`;
const setKey = (bytes: number) => (at: number) => `SET ${keyOf(at)} ${value(bytes)}`;
const everyFifth = (count: number) =>
  Array.from({ length: Math.floor(count / 5) }, (_none, at) => keyOf(5 * at));

describe('a write that stores more than its log entry', () => {
  const loop = "local s = ('x'):rep(1000) for i = 1, 2500 do redis.call('SET', 'k' .. i, s) end";
  it.each([
    ['copies', Array.from({ length: 30 }, (_none, at) => `COPY k0 k${at + 1}`)],
    ['SETRANGE', Array.from({ length: 190 }, (_none, at) => `SETRANGE k${at + 1} 16000 x`)],
    ['SETBIT', Array.from({ length: 190 }, (_none, at) => `SETBIT k${at + 1} 128000 1`)],
    ['BITFIELD', Array.from({ length: 190 }, (_none, at) => `BITFIELD k${at + 1} SET u8 128000 1`)],
    ['BITOP NOT', ['SETBIT sparse 24000000 1', 'GETBIT sparse 0', 'BITOP NOT k1 sparse']],
    ['a long script', [['EVAL', loop, '0']]],
  ])('does not use up the reserve: %s', (_name, commands) => {
    const rig = onSmallDisks([DISK_BYTES]);
    const client = rig.client();
    client.ask(`SET k0 ${value(100_000)}`);
    expect(client.pipeline(...commands).at(-1)).toMatch(FULL);
    rig.run(5000);
    expect(client.ask('FLUSHALL')).toBe('OK');
    expectWritesToResume(rig, client);
  });

  it('does not use up the reserve in a transaction across shards', () => {
    const rig = onSmallDisks([DISK_BYTES]);
    rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client();
    const [tag, other] = [`{${keyIn(0, 2)}}`, keyIn(1, 2)];
    client.ask(`SETBIT ${tag}sparse 24000000 1`);
    const commands = [`BITOP NOT ${tag}dense ${tag}sparse`, `SET ${other} 1`];
    expect(client.pipeline('MULTI', ...commands, 'EXEC').at(-1)).toMatch(FULL);
    expectWritesToResume(rig, client);
  });

  it('assumes the largest result where the sources are too many to look up', () => {
    const { machine } = loneMachine();
    const [few, many] = [4000, 5000].map((length) => {
      const keys = Array.from({ length }, () => Uint8Array.of(1));
      return builtBytes({ type: 'set-store', bucket: 'default', keys, combination: 'union' }, machine);
    });
    expect([few, many]).toEqual([0, 128 * 1024 * 1024]);
  });

  it('counts the staged pieces of a bitmap once more when it is built', () => {
    const { store, machine } = loneMachine();
    store.beginEntry(1);
    for (const step of [0, 1, 2]) store.put(stagedKey('t', step), new Uint8Array(1000));
    const place = { bucket: 'default', key: Uint8Array.of(1), expiry: { type: 'never' } } as const;
    const build = { type: 'bitmap-build', ...place, length: 2 ** 29, txn: 't', first: 1, end: 3 } as const;
    expect(builtBytes({ type: 'txn-continue', txn: 't', earlier: 'kept', points: [build] }, machine)).toBe(
      2000,
    );
  });
});

describe('a cluster whose disks are all full', () => {
  it('refuses a MERGE that does not fit, and frees space without it', () => {
    const rig = onSmallDisks([DISK_BYTES]);
    const client = rig.client();
    const count = fill(rig, client, setKey(4000));
    expect(client.ask('MERGE')).toMatch(/no space to merge/);
    client.ask(['DEL', ...everyFifth(count)]);
    expectWritesToResume(rig, client);
  });

  it.each([
    ['one group', 1, 4000],
    ['one group with large values', 1, 9000],
    ['eight shards', 8, 4000],
  ])('takes writes again after a fifth of the keys is deleted: %s', (_name, shards, bytes) => {
    const rig = onSmallDisks([DISK_BYTES, DISK_BYTES, DISK_BYTES]);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const client = rig.client((rig.leader() % 3) + 1);
    const count = fill(rig, client, setKey(bytes));
    expect(count * bytes).toBeGreaterThan(0.6 * DISK_BYTES);
    for (const { node } of rig.machines) {
      expect(node?.groupLog.storedBytes).toBeLessThan(DISK_BYTES / 8);
      expect(node?.readiness().isReady).toBe(true);
    }
    expect(client.ask(['MSET', 'a', '1', 'b', '2'])).toMatch(FULL);
    const [first, second, third, ...rest] = everyFifth(count);
    const driver = new RawDriver(rig, 1);
    const once = driver.open();
    expect(driver.call(put('a', '1', once(0, 1))).error).toMatchObject({
      code: 'OVERLOADED',
      mayHaveApplied: false,
    });
    expect(driver.call(command(`DEL ${third}`, once(0, 2))).error).toBeUndefined();
    expect(client.pipeline('MULTI', `DEL ${first}`, `UNLINK ${second}`, 'EXEC').at(-1)).toEqual([1, 1]);
    expect(client.ask(['DEL', ...rest])).toBe(rest.length);
    expectWritesToResume(rig, client);
    expect(client.ask(`STRLEN ${keyOf(count - 1)}`)).toBe(bytes);
    expect(client.ask('DBSIZE')).toBe(count - rest.length - 3 + 11);
  });

  it('takes FLUSHALL after its leader has died', () => {
    const rig = onSmallDisks([DISK_BYTES, DISK_BYTES, DISK_BYTES]);
    const leader = rig.leader();
    const client = rig.client((leader % 3) + 1);
    fill(rig, client, setKey(9000));
    rig.crash(leader);
    rig.run(3000);
    expect(client.ask('FLUSHALL')).toBe('OK');
    boot(rig, leader);
    expectWritesToResume(rig, client);
  });
});

it('a leader with space keeps the reserves of a majority that has none', () => {
  const rig = onSmallDisks([16 * DISK_BYTES, DISK_BYTES, DISK_BYTES]);
  const client = rig.client(1);
  client.ask('MEMBER TRANSFER 1');
  rig.run(1000);
  const count = fill(rig, client, setKey(4000));
  expect(client.ask(['DEL', ...everyFifth(count)])).toBe(everyFifth(count).length);
  expectWritesToResume(rig, client);
});

describe('a standalone node with a full disk', () => {
  it('takes every command that frees space, and refuses only the others of a pipeline', () => {
    const rig = onSmallDisks([DISK_BYTES]);
    const client = rig.client();
    client.pipeline(
      ...['MSET a 1 b 1 c 1 d 1 e 1', 'HSET h f 1 g 1', 'SADD s 1 2 3', 'RPUSH l 1 2 3 4 5 6 7 8'],
      ...[
        'ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h 9 i',
        'XADD x 1-1 f 1',
        'XADD x 2-1 f 1',
        'XGROUP CREATE x g 0',
      ],
      ...['JSET j a 1', 'VADD v VALUES 2 1 2 one'],
    );
    client.ask(['RPUSH', 'jobs', ...Array(100).fill('j')]);
    rig.machine(1).disk.fill(DISK_BYTES / 10);
    rig.run(3000);
    const freeing = `DEL a, UNLINK b, GETDEL c, EXPIRE d 100, GETEX d PX 1, HDEL h f, SREM s 1, SPOP s, LPOP l, RPOP l,
      BLPOP l 1, LMPOP 1 l LEFT, LREM l 0 4, LTRIM l 0 0, ZREM z a, ZPOPMIN z, BZPOPMAX z 1, ZMPOP 1 z MIN,
      ZREMRANGEBYSCORE z 4 4, ZREMRANGEBYRANK z 0 0, XREADGROUP GROUP g c STREAMS x >, XACK x g 1-1, XCLAIM x g d 0 2-1,
      XAUTOCLAIM x g c 0 0, XDEL x 1-1, XTRIM x MAXLEN 0, XTRIM x MAXLEN ~ 0, XGROUP DELCONSUMER x g c, XGROUP DESTROY x g,
      JDEL j a, VREM v one, DROP BUCKET other, ACL SETUSER ann on`;
    for (const command of freeing.split(/,\s+/))
      expect(String(client.ask(command)), command).not.toMatch(/^-/);
    expect(client.ask(['EVAL', "return redis.call('DEL', KEYS[1])", '1', 'e'])).toBe(1);
    expect(client.ask(['EVAL', "return redis.call('SET', KEYS[1], 1)", '1', 'e'])).toMatch(FULL);
    const script = (body: string) =>
      client.ask(['EVAL', `for n = 1, 100 do ${body} end redis.call('INCR', 'runs') return 1`, '0']);
    expect(script("redis.call('LPOP', 'jobs')")).toBe(1);
    expect(script("redis.call('SET', 'job' .. n, 1)")).toMatch(FULL);
    expect(client.pipeline('MULTI', 'DEL h', 'INCR n', 'EXEC').at(-1)).toMatch(FULL);
    const refused = expect.stringMatching(FULL);
    expect(client.pipeline('SET n 1', 'HSET h a 1', 'DEL h', 'RPUSH l 1', 'DEL l')).toEqual([
      refused,
      refused,
      1,
      refused,
      1,
    ]);
    expect(client.pipeline('SET n 1', 'GET n', 'DEL s', 'SADD s 1', 'EXISTS s')).toEqual([
      refused,
      null,
      1,
      refused,
      0,
    ]);
    expect(client.fields('INFO').out_of_space).toMatch(/reserve/);
  });

  it.each<[string, (at: number) => string, (count: number) => string[]]>([
    ['keys expire', (at) => `${setKey(4000)(at)} EX 120`, () => []],
    ['a list is popped', () => `RPUSH list ${value(4000)}`, (count) => Array(count >> 2).fill('LPOP list')],
    [
      'a stream is trimmed',
      () => `XADD stream * f ${value(4000)}`,
      (count) => [`XTRIM stream MAXLEN ${count >> 1}`],
    ],
    ['a hash is deleted', (at) => `HSET hash ${at} ${value(4000)}`, () => ['DEL hash']],
  ])('takes writes again after %s', (_name, command, freeing) => {
    const rig = onSmallDisks([DISK_BYTES]);
    const client = rig.client();
    const commands = freeing(fill(rig, client, command));
    for (const reply of client.pipeline(...commands)) expect(String(reply)).not.toMatch(/^-/);
    if (commands.length === 0) rig.run(120_000);
    expectWritesToResume(rig, client);
  });

  it('frees space after another program has taken every byte', () => {
    const rig = onSmallDisks([DISK_BYTES]);
    const client = rig.client();
    for (let at = 0; at < 200; at++) client.ask(setKey(4000)(at));
    // Like dd, it goes on until a write fails.
    const { disk } = rig.machine(1);
    do {
      disk.fill(Math.max(0, disk.space().freeBytes - 20_000));
      rig.run(100);
    } while (disk.space().freeBytes > 4096);
    expect(client.ask(['DEL', ...Array.from({ length: 150 }, (_none, at) => keyOf(at))])).toBe(150);
    expectWritesToResume(rig, client);
  });

  it('refuses a value that would take the reserve, and goes on with smaller ones', () => {
    const client = onSmallDisks([DISK_BYTES]).client();
    expect(client.pipeline(`SET a ${value(1 << 20)}`, 'SET b 1')).toEqual([
      expect.stringMatching(FULL),
      'OK',
    ]);
  });
});
