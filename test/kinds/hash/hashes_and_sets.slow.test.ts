/** What a comparison with Redis cannot check: order, random choices, limits, shards, and the generic commands on large keys. */
import { describe, expect, it, vi } from 'vitest';
import { keysIn, memberRange } from '../../../src/kv/records/collections.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { IS_LONG } from '../../long.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';

const NAMES = Array.from({ length: 600 }, (_none, at) => `member-${at}`);
const TYPES = [
  {
    type: 'hash',
    fill: (key: string) => ['HSET', key, ...NAMES.flatMap((name) => [name, 'v'])],
    size: 'HLEN',
  },
  { type: 'set', fill: (key: string) => ['SADD', key, ...NAMES], size: 'SCARD' },
];

function start(nodes = 1) {
  const applied = vi.spyOn(StateMachine.prototype, 'applyNothing');
  const rig = new ShardRig(nodes);
  const [machine] = applied.mock.contexts as StateMachine[];
  applied.mockRestore();
  return { rig, client: rig.client(), records: () => memberRecords(machine) };
}

function memberRecords(machine: StateMachine): number {
  const { view } = machine.reading();
  const { length } = keysIn(view, { gte: memberRange(0).gte, lt: memberRange(1000).lt });
  view.release();
  return length;
}

describe.each(TYPES)('a large $type', ({ type, fill, size }) => {
  it('works with the generic commands, and leaves no records behind', () => {
    const { rig, client, records } = start();
    for (const end of ['DEL b', 'PEXPIRE b 50', 'SET b 1', 'FLUSHDB']) {
      expect(client.pipeline(fill('a'), 'COPY a c', 'RENAME c b', 'DEL a')).toEqual([600, 1, 'OK', 1]);
      const described = client.pipeline(`${size} b`, 'TYPE b', 'OBJECT ENCODING b', `SCAN 0 TYPE ${type}`);
      expect(described).toEqual([600, type, 'hashtable', ['0', ['b']]]);
      expect(client.ask('MEMORY USAGE b')).toBeGreaterThan(NAMES.join('').length);
      expect(records()).toBeGreaterThan(10);
      client.ask(end);
      rig.run(2000);
      expect(records(), end).toBe(0);
    }
  });

  it('shows changes to WATCH and FEED, and keeps its expiry', () => {
    const { rig, client } = start();
    const remove = (name: string) => rig.client().ask([type === 'hash' ? 'HDEL' : 'SREM', 'a', name]);
    client.pipeline(fill('a'), 'EXPIRE a 1000');
    const [revision] = client.ask('FEED $');
    for (const name of ['absent', NAMES[0]]) {
      client.ask('WATCH a');
      const removed = remove(name);
      expect(client.pipeline('MULTI', `${size} a`, 'EXEC')[2]).toEqual(removed ? null : [600]);
      expect(client.ask(`FEED ${revision}`)[1]).toHaveLength(removed);
    }
    expect(client.ask('TTL a')).toBeGreaterThan(900);
  });

  it('is scanned completely while members come and go', () => {
    const { client } = start();
    client.ask(fill('a'));
    const [scan, add, remove] = type === 'hash' ? ['HSCAN', 'HSET', 'HDEL'] : ['SSCAN', 'SADD', 'SREM'];
    const seen: string[] = [];
    let cursor = '0';
    do {
      const [next, page] = client.ask(`${scan} a ${cursor} COUNT 50 MATCH member*`);
      seen.push(...page.filter((item: string) => item !== 'v'));
      client.pipeline(`${add} a new${next} v`, `${remove} a new${cursor}`);
      cursor = next;
    } while (cursor !== '0');
    expect(seen.sort()).toEqual(NAMES.toSorted());
  });
});

it('lists a small hash in the order of insertion, and a small set sorted', () => {
  const { client } = start();
  client.pipeline(
    TYPES[0].fill('h'),
    ['HDEL', 'h', ...NAMES.slice(3)],
    'HDEL h member-0',
    'HSET h member-0 a member-1 b',
  );
  expect(client.ask('HGETALL h')).toEqual(['member-1', 'b', 'member-2', 'v', 'member-0', 'a']);
  expect(client.pipeline('SADD s 10 -2 9 -10', 'SMEMBERS s')[1]).toEqual(['-10', '-2', '9', '10']);
  expect(client.pipeline('SADD s 01', 'SMEMBERS s')[1]).toEqual(['-10', '-2', '01', '10', '9']);
});

it('pops each member once, and the same ones on every replica', () => {
  const { rig, client } = start(3);
  client.ask(TYPES[1].fill('s'));
  const popped = client.pipeline('SPOP s 250', 'SPOP s', 'SPOP s').flat();
  rig.run(300);
  for (const id of [1, 2, 3])
    expect([...popped, ...rig.client(id).ask('READ STALE SMEMBERS s')].sort()).toEqual(NAMES.toSorted());
  const drawn = client.ask('SRANDMEMBER s 300');
  expect(new Set(drawn).size).toBe(300);
  expect(client.ask(['SMISMEMBER', 's', ...drawn])).toEqual(Array(300).fill(1));
  expect(client.ask('SRANDMEMBER s 300')).not.toEqual(drawn);
});

it('stores the combination of sets only for a user who may read them', () => {
  const { client } = start();
  client.pipeline('SADD secret a', 'ACL SETUSER ann on nopass ~own +@all', 'AUTH ann any');
  expect(client.ask('SUNIONSTORE own secret')).toMatch(/^-NOPERM/);
});

it('refuses a member or an answer beyond the limits', () => {
  const { client } = start();
  const long = 'm'.repeat(1024 * 1024);
  expect(client.ask(['HSET', 'h', `${long}m`, 'v'])).toContain('max member bytes');
  expect(client.ask(['SADD', 's', long])).toBe(1);
  expect(client.ask('SRANDMEMBER s -9223372036854775807')).toContain('max answer bytes');
});

if (IS_LONG)
  it('holds a value of the greatest length', () => {
    const { client } = start();
    const length = 16 * 1024 * 1024;
    expect(client.pipeline(['HSET', 'h', 'f', 'v'.repeat(length)], 'HSTRLEN h f')).toEqual([1, length]);
  });

it('keeps collections through a split, and combines, moves and copies them across shards', () => {
  const { rig, client } = start();
  const [a, b, hash, copy, text] = [
    keyIn(0, 2),
    keyIn(1, 2),
    keyIn(0, 2, 'h'),
    keyIn(1, 2, 'c'),
    keyIn(1, 2, 't'),
  ];
  client.pipeline(
    TYPES[1].fill(a),
    ['SADD', b, 'x', ...NAMES.slice(500)],
    TYPES[0].fill(hash),
    `SET ${text} 1`,
  );
  const applied = vi.spyOn(StateMachine.prototype, 'applyNothing');
  rig.operate('SHARD SPLIT INTO 2');
  const machines = [...new Set(applied.mock.contexts as StateMachine[])];
  applied.mockRestore();
  const replies = client.pipeline(
    `SINTERCARD 2 ${a} ${b}`,
    `SDIFF ${b} ${a}`,
    `SUNIONSTORE ${copy} ${a} ${b}`,
    `COPY ${hash} ${copy} REPLACE`,
    `HLEN ${copy}`,
    `SMOVE ${b} ${a} x`,
    `SMOVE ${b} ${a} x`,
    `SMOVE ${a} ${text} x`,
    `SMOVE ${a} ${text} absent`,
    `SISMEMBER ${a} x`,
  );
  const wrongType = expect.stringMatching(/^-WRONGTYPE/);
  expect(replies).toEqual([100, ['x'], 601, 1, 600, 1, 0, wrongType, wrongType, 1]);
  expect(machines.filter((machine) => memberRecords(machine) > 0).length).toBeGreaterThanOrEqual(2);
  client.ask(`DEL ${a} ${b} ${hash} ${copy}`);
  rig.run(2000);
  expect(machines.filter((machine) => memberRecords(machine) > 0)).toEqual([]);
});
