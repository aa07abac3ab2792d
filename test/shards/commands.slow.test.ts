/** Commands in a cluster of several shards. */

import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { setRareProbe } from '../../src/base/rare.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { Peers } from '../../src/server/peers/peers.ts';
import { pretendUnionIsNew } from '../newest_request.ts';
import { keyIn, type ShardClient, ShardRig } from './rig.ts';

const [A, B, C, D] = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));

function split(nodes = 3, ...settings: string[]): ShardRig {
  const rig = new ShardRig(nodes);
  rig.operate(...settings, 'SHARD SPLIT INTO 4');
  return rig;
}

function drawCommand(random: SimRandom, isQueued: boolean): string {
  const key = () => `${random.pick(['a', 'b', 'c'])}${random.below(6)}`;
  const keys = () => Array.from({ length: random.between(1, 5) }, key).join(' ');
  const value = () => random.pick(['1', '7', 'x', '{"n":1}']);
  const pairs = () => Array.from({ length: random.between(1, 4) }, () => `${key()} ${value()}`).join(' ');
  const points = [
    `SET ${key()} ${value()}`,
    `SET ${key()} ${value()} PXAT 9000000000000`,
    `PEXPIRETIME ${key()}`,
    `GET ${key()}`,
    `INCR ${key()}`,
    `APPEND ${key()} y`,
    `JINCR ${key()} n 2`,
    `MSET ${pairs()}`,
    `MSETNX ${pairs()}`,
    `MGET ${keys()}`,
    `DEL ${keys()}`,
    `EXISTS ${keys()}`,
    `RENAME ${key()} ${key()}`,
    `RENAMENX ${key()} ${key()}`,
    `COPY ${key()} ${key()}${random.pick(['', ' REPLACE', ' DB 1'])}`,
  ];
  const others = [
    'KEYS *',
    'KEYS b[1-3]',
    'DBSIZE',
    'LIST BUCKETS',
    `RANGE ${random.pick(['-', key()])} ${random.pick(['+', key()])} LIMIT ${random.between(1, 6)}${random.pick(['', ' REVERSE'])}`,
    `SCAN 0 COUNT ${random.between(1, 8)}`,
    `SELECT ${random.below(2)}`,
    `TXN IF ABSENT ${key()} AND ABSENT ${key()} THEN 2 INCR ${key()} 3 SET ${key()} 1 ELSE 3 RENAME ${key()} ${key()} 2 GET ${key()}`,
    random.chance(200) ? random.pick(['FLUSHDB', 'FLUSHALL']) : 'DBSIZE',
  ];
  return random.pick(isQueued || random.chance(700) ? points : others);
}

describe('a cluster of several shards', () => {
  it.each([1, 2, 3])('answers random pipelines exactly as a single group does, seed %i', (seed) => {
    const random = new SimRandom(`shards${seed}`);
    setTinySizes(seed === 1 ? [] : ['shards-read-at-once']);
    onTestFinished(() => setTinySizes([]));
    const [single, sharded] = [new ShardRig(1).client(), split(4, 'SHARD SET REPLICAS 2').client(seed)];
    for (let round = 0; round < 120; round++) {
      const commands = Array.from({ length: random.between(1, 6) }, () =>
        random.chance(250)
          ? [
              'MULTI',
              ...Array.from({ length: random.between(1, 5) }, () => drawCommand(random, true)),
              'EXEC',
            ]
          : [drawCommand(random, false)],
      ).flat();
      expect(sharded.pipeline(...commands), commands.join('; ')).toEqual(single.pipeline(...commands));
    }
  });

  it('reads a page of keys without reading a page from each shard', () => {
    const rig = new ShardRig(1);
    rig.operate('SHARD SPLIT INTO 16');
    const client = rig.client();
    const keys = Array.from({ length: 2000 }, (_none, at) => `key${10_000 + at}`);
    client.pipeline(...keys.map((key) => `SET ${key} 1`));
    let records = 0;
    setTinySizes(['shards-read-at-once']);
    setRareProbe({ sometimes: () => {}, maybe: () => false, touches: () => records++ });
    onTestFinished(() => {
      setTinySizes([]);
      setRareProbe(null);
    });
    const keysOf = (command: string) => client.ask(command)[1].filter((word: string) => word !== '1');
    expect(keysOf('SCAN 0 COUNT 100')).toEqual(keys.slice(0, 100));
    expect(keysOf('RANGE - + LIMIT 100 REVERSE')).toEqual(keys.slice(-100).reverse());
    expect(records).toBeGreaterThan(2 * 100);
    // Each shard has 125 keys, so whole pages from all would be more than 3,200 records.
    expect(records).toBeLessThan(2000);
  });
});

describe('commands over several shards', () => {
  let rig: ShardRig;
  let client: ShardClient;
  beforeAll(() => {
    rig = split(5, 'SHARD SET REPLICAS 3');
    client = rig.client(1);
  });

  it('abort an EXEC whose watched key in another shard has changed', () => {
    expect(client.ask(`WATCH ${A} ${B}`)).toBe('OK');
    rig.client(2).ask(`SET ${B} changed`);
    expect(client.pipeline('MULTI', `SET ${C} never`, 'EXEC', `GET ${C}`).slice(2)).toEqual([null, null]);
  });

  it('leave no lock, intent or decision behind', () => {
    client.pipeline(`MSET ${A} 1 ${B} 2 ${C} 3`, `MGET ${A} ${D}`, `RENAME ${A} ${D}`, 'FLUSHALL');
    rig.run(1500);
    for (const { id } of rig.machines) {
      for (const { state } of rig.shardsOf(id).map.all)
        expect((state?.intents.size ?? 0) + (state?.decisions.size ?? 0)).toBe(0);
    }
  });

  it('make a write wait that arrives while their lock is proposed but not applied', () => {
    const { leader } = client.shards()[0];
    const [locker, writer] = [rig.client(leader), rig.client(leader)];
    const key = keyIn(0, client.shards().length);
    for (let round = 0; round < 20; round++) {
      locker.send(`MSET ${key} locker ${D} locker`);
      expect(writer.ask(`SET ${key} writer`)).toBe('OK');
      expect(locker.next()).toBe('OK');
    }
    client.ask(`DEL ${key} ${D}`);
  });

  it('all succeed when many clients contend for the same keys', () => {
    client.ask(`MSET ${A} 0 ${B} 0 ${C} 0`);
    const clients = Array.from({ length: 15 }, (_none, at) => rig.client(1 + (at % 5)));
    const orders = [
      [A, B, C],
      [C, A, B],
      [B, C, A],
    ];
    for (const [at, one] of clients.entries()) {
      for (let round = 0; round < 4; round++)
        one.send('MULTI', ...orders[at % 3].map((key) => `INCR ${key}`), 'EXEC', 'DBSIZE');
    }
    for (const one of clients) {
      for (let round = 0; round < 4; round++) {
        const [counts, size] = Array.from({ length: 6 }, () => one.next()).slice(4);
        expect(counts).toEqual(Array(3).fill(counts[0]));
        expect(size).toBe(3);
      }
    }
    expect(client.ask(`MGET ${A} ${B} ${C}`)).toEqual(['60', '60', '60']);
  });

  it('execute a write of a session once, at any node and after a further split', () => {
    const own = split();
    const [one, other] = [own.client(1), own.client(2)];
    const session = one.ask('SESSION OPEN');
    const writes = [
      `SESSION DO ${session} 1 INCR ${A}`,
      'MULTI',
      `INCR ${A}`,
      `INCR ${D}`,
      `SESSION DO ${session} 2 EXEC`,
    ];
    const answers = one.pipeline(...writes);
    expect([answers[0], answers[4]]).toEqual([1, [2, 1]]);
    expect(other.pipeline(...writes)).toEqual(answers);
    own.operate('SHARD SPLIT INTO 16');
    expect(other.pipeline(...writes)).toEqual(answers);
    expect(one.ask(`MGET ${A} ${D}`)).toEqual(['2', '1']);
    expect(one.pipeline(`SESSION CLOSE ${session}`, `SESSION DO ${session} 3 INCR ${B}`)[1]).toMatch(
      /is not open/,
    );
  });

  it('keep a session alive by use in any shard, and never revive an expired one', () => {
    const session = client.ask('SESSION OPEN PX 2000');
    client.ask(`DEL ${A} ${B}`);
    expect(client.ask(`SESSION DO ${session} 1 INCR ${A}`)).toBe(1);
    for (let number = 2; number < 8; number++) {
      rig.run(1800);
      expect(client.ask(`SESSION DO ${session} ${number} INCR ${B}`)).toBe(number - 1);
    }
    expect(rig.client(3).ask(`SESSION DO ${session} 1 INCR ${A}`)).toBe(1);
    rig.run(6000);
    for (const { id } of rig.machines) {
      expect(rig.client(id).ask(`SESSION DO ${session} 1 INCR ${A}`)).toMatch(/is not open/);
      for (const { hosted } of rig.shardsOf(id).map.all)
        expect(hosted?.stateMachine.session(session) ?? null).toBeNull();
    }
  });

  it('feed every change from a position, also across splits', () => {
    const own = new ShardRig(3);
    const reader = own.client(1);
    let [position] = reader.ask('FEED $');
    const seen = new Map<string, string>();
    const written = new Map<string, string>();
    for (const count of [2, 4, 8]) {
      for (let at = 0; at < 40; at++) written.set(`key${at * count}`, `${count}`);
      reader.pipeline(...Array.from({ length: 40 }, (_none, at) => `SET key${at * count} ${count}`));
      own.operate(`SHARD SPLIT INTO ${count}`);
      for (let changes = [0]; changes.length > 0;) {
        [position, changes] = reader.ask(`FEED ${position} LIMIT 7`);
        for (const [, , key, value] of changes as unknown as string[][]) seen.set(key, value);
      }
      expect(seen).toEqual(written);
    }
    reader.send(`FEED ${position} WAIT 5000`);
    own.run(1000);
    own.client(2).ask('SET late 1');
    expect(reader.next()[1].map((change: string[]) => change[2])).toEqual(['late']);
    expect(reader.ask('FEED 999')).toMatch(/^-ERR/);
    reader.ask('FLUSHDB');
    expect(reader.ask(`FEED ${position}`)).toMatch(/not kept any more.*read the keys anew/);
  });

  it('serve stale reads at any node, from the position that one has answered', () => {
    client.ask(`SET ${C} fresh`);
    const [position, value] = client.ask(`READ STALE MAXAGE 1 REV GET ${C}`);
    expect([position, value]).toEqual([expect.stringMatching(/^8192-12287@\d+$/), 'fresh']);
    for (const { id } of rig.machines)
      expect(rig.client(id).ask(`READ STALE MINREV ${position} MGET ${C} missing`)).toEqual(['fresh', null]);
  });

  it('search a vector index in all shards, also while they hold keys of the other half', () => {
    const [single, own] = [new ShardRig(1), new ShardRig(3)];
    const clients = [single.client(), own.client()];
    const documents = Array.from(
      { length: 60 },
      (_none, at) => `SET doc${at} {"v":[${at},${(at * 7) % 13}]}`,
    );
    for (const one of clients)
      one.pipeline('VINDEX CREATE old ON default PREFIX doc PATH v DIM 2 METRIC l2', ...documents);
    own.operate('SHARD SPLIT INTO 4');
    for (const one of clients)
      expect(one.ask('VINDEX CREATE new ON default PREFIX doc PATH v DIM 2 METRIC ip')).toBe('OK');
    for (const rig of [single, own]) rig.run(1000);
    for (const command of [
      'VSEARCH old K 5 VECTOR VALUES 2 20.3 4.1',
      'VSEARCH new K 5 VECTOR VALUES 2 1 0.01 NOCONTENT',
      'VINDEX LIST',
    ]) {
      const [expected, found] = clients.map((one) => one.ask(command));
      expect(expected.length).toBeLessThanOrEqual(5);
      expect(found).toEqual(expected);
    }
    const info = clients[1].ask('VINDEX INFO old');
    expect(info[info.indexOf('size') + 1]).toBe(60);
  });

  it('copy a vector set within its shard only, also in a transaction over shards', () => {
    client.pipeline(`DEL ${A} ${B}`, `VADD ${A} VALUES 1 1 a`);
    expect(client.ask(`COPY ${A} ${B}`)).toMatch(/^-CROSSSLOT/);
    expect(client.pipeline('MULTI', `COPY ${A} {${A}}copy`, `SET ${B} 1`, 'EXEC').at(-1)).toEqual([1, 'OK']);
    expect(client.pipeline(`DEL ${A} ${B}`, `VCARD {${A}}copy`, `DEL {${A}}copy`)).toEqual([2, 1, 1]);
  });

  it('redirect only a connection that has asked for the slots', () => {
    const smart = rig.client(1);
    const slots = smart.ask('CLUSTER SLOTS');
    expect([slots[0][0], slots.at(-1)[1]]).toEqual([0, 16_383]);
    const at = client.shards().findIndex(({ leader }) => leader !== 1);
    const key = [A, B, C, D][at];
    expect(smart.ask(`SET ${key} 1`)).toMatch(
      new RegExp(`^-MOVED \\d+ node${client.shards()[at].leader}:9000$`),
    );
    expect(client.ask(`SET ${key} 1`)).toBe('OK');
    expect(smart.ask(`MSET ${A} 1 ${D} 2`)).toBe('OK');
  });

  it('obey the users on every node', () => {
    client.ask(`MSET ${A} 1 ${B} 2 secret 3`);
    expect(client.ask('ACL SETUSER app on >password ~k* +@all -@admin')).toBe('OK');
    for (const { id } of rig.machines) {
      const app = rig.client(id);
      expect(app.ask('AUTH app password')).toBe('OK');
      expect(app.ask(`MGET ${A} secret`)).toMatch(/^-NOPERM/);
      expect(app.ask('KEYS *')).not.toContain('secret');
      expect(app.ask('SHARD SPLIT INTO 8')).toMatch(/^-NOPERM/);
    }
  });
});

it('a transaction over shards is refused if a member does not know one of its commands', () => {
  using _ = pretendUnionIsNew();
  const client = split().client(1);
  const earliest = vi
    .spyOn(Peers.prototype, 'earliestMember')
    .mockReturnValue({ id: 3, revision: OLDEST_PEER_REVISION });
  onTestFinished(() => earliest.mockRestore());
  const run = () =>
    client.pipeline('MULTI', `SET ${B} 1`, `ZUNIONSTORE ${A} 1 ${A} AGGREGATE COUNT`, 'EXEC').at(-1);
  expect(run()).toMatch(/upgrade all nodes first/);
  expect(client.ask(`EXISTS ${B}`)).toBe(0);
  earliest.mockRestore();
  expect(run()).toHaveLength(2);
});

it("no command overtakes a session's write that a shard refuses for want of a later proof", () => {
  const rig = split();
  const client = rig.client(1);
  const session = client.ask('SESSION OPEN');
  const { first, map, sessions } = rig.shardsOf(1);
  client.ask(`SESSION DO ${session} 1 SET ${A} 1`);
  rig.run(100);
  const closedIndex = first.store.appliedIndex + 1;
  map.all[2].router.route([{ type: 'sessions-forget', sessions: [], closedIndex }], () => {});
  rig.run(20);
  const doubt = vi.spyOn(sessions, 'doubt');
  const commands = [
    `SESSION DO ${session} 2 APPEND ${C} a`,
    `SESSION DO ${session} 3 APPEND ${C} b`,
    `APPEND ${C} c`,
    `GET ${C}`,
  ];
  client.raw.send(`${commands.join('\n')}\n`);
  expect(commands.map(() => client.next())).toEqual([1, 2, 3, 'abc']);
  expect(doubt).toHaveBeenCalled();
});
