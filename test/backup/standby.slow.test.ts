import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { removeTree } from '../../src/directory/paths.ts';
import { cancelPromotion } from '../../src/standby/promotion/promote.ts';
import { PromotionLink } from '../../src/standby/promotion/promotion_link.ts';
import { listUnfollowed } from '../../src/standby/promotion/unfollowed.ts';
import { formatJson } from '../../src/tools/exchange/json_format.ts';
import { readWrites } from '../../src/tools/exchange/read_writes.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { ShardRig } from '../shards/rig.ts';
import { QUIET, runTool } from '../shards/tool_rig.ts';
import { A, B, LOST, primary, Transfers } from './standby_load.ts';
import { addressOf, DIRECTORY, StandbyRig } from './standby_rig.ts';

/** For each key, its writes and the reads that show it. */
const LOST_WRITES = {
  hash: [
    ['HSET hash a 1 b 2', 'HPEXPIREAT hash 4102444800000 FIELDS 1 a'],
    ['HGETALL hash', 'HPEXPIRETIME hash FIELDS 2 a b'],
  ],
  list: [
    ['RPUSH list a b', 'PEXPIREAT list 4102444800000'],
    ['LRANGE list 0 -1', 'PEXPIRETIME list'],
  ],
  ranks: [['ZADD ranks 1.5 a'], ['ZRANGE ranks 0 -1 WITHSCORES']],
  stream: [['XADD stream 1-1 a b'], ['XRANGE stream - +']],
  json: [['JSON.SET json $ [1,2]'], ['JSON.GET json']],
  series: [['TS.ADD series 1 2'], ['TS.RANGE series - +']],
  points: [['VADD points VALUES 2 1 0 east'], ['VEMB points east']],
};

describe('a planned switch', () => {
  it("loses no transfer across shards, and the proxy's clients only pause", () => {
    const rig = new ProxyRig(2);
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    const [proxied, direct] = [new Transfers(rig.application()), new Transfers(rig.client(2))];
    const [worker, reader] = [rig.application(), rig.application()];
    const subscriber = rig.application();
    subscriber.ask('SUBSCRIBE news');
    worker.send('BLPOP queue 0');
    expect(reader.ask('GET after')).toBeNull();
    let turns = 0;
    const both = (): void => {
      if (turns++ % 10 > 0) return;
      proxied.step();
      direct.step();
    };
    const { plan, unannounced } = standby.promote({}, both);
    expect([plan.retired, unannounced]).toEqual([['node1:9000', 'node2:9000', 'node3:9000'], null]);
    direct.finish();
    const before = proxied.acknowledged;
    for (let ms = 0; ms < 700; ms += 20, rig.run(20)) proxied.step();
    proxied.finish();
    expect(proxied.acknowledged).toBeGreaterThan(before);
    expect(proxied.failures).toEqual([]);
    expect(new Set(direct.failures)).toEqual(new Set([expect.stringMatching(/^-READONLY .*standby1:9000/)]));
    const total = proxied.acknowledged + direct.acknowledged;
    for (const at of [0, 1, 2])
      expect(standby.client(at).ask(`MGET ${A} ${B}`)).toEqual([`${-total}`, `${total}`]);
    expect(standby.client().pipeline('SET after 1', 'RPUSH queue job')).toEqual(['OK', 1]);
    expect([reader.ask('GET after'), worker.next()]).toEqual(['1', ['queue', 'job']]);
    // It must get the message, or learn that it may have missed some.
    standby.client().ask('PUBLISH news hello');
    rig.run(100);
    expect(subscriber.raw.isClosed || subscriber.poll()?.[2] === 'hello').toBe(true);
  });

  it('waits for no timeout', () => {
    const rig = primary(3);
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    let fromUs = 0;
    const onProgress = (text: string): void => {
      if (text === 'retiring the primary') fromUs = rig.scheduler.nowUs;
    };
    standby.promote({ onProgress });
    // The disks and the first handshakes take this long. An election timeout would add 400 ms.
    expect((rig.scheduler.nowUs - fromUs) / 1000).toBeLessThan(550);
  });

  it('can be made back, with the same settings at every start', () => {
    const rig = primary(1);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    standby.promote();
    rig.run(100);
    rig.crash(1);
    standby.crash(standby.machines[0]);
    standby.startAll();
    const old = new StandbyRig(rig, rig.machines, 'standby1').startAll().catchUp();
    expect(standby.client().ask(`INCR ${A}`)).toBe(1);
    old.promote();
    expect(old.client().ask(`INCR ${A}`)).toBe(2);
    rig.run(100);
    standby.crash(standby.machines[0]);
    standby.startAll().catchUp();
    expect(standby.client().pipeline(`GET ${A}`, `INCR ${A}`)).toEqual([
      '2',
      expect.stringMatching(/^-READONLY/),
    ]);
  });

  it('lets a second standby take over only from a successor that is gone, with all writes of the primary', () => {
    const rig = primary();
    const [first, second] = ['first', 'second'].map((name) =>
      new StandbyRig(rig, 'server', 'node1', name).startAll().catchUp(),
    );
    const announced = [addressOf('first1')];
    second.crash(second.machines[0]);
    expect(rig.client().ask(`INCR ${A}`)).toBe(1);
    first.promote();
    rig.network.block('second1', 'first1');
    second.startAll();
    expect(() => second.promote({ announced })).toThrow(/retired in favour of first1:9000\. If/);
    expect(() => second.promote(LOST)).toThrow(/which still answers/);
    first.crash(first.machines[0]);
    expect(second.promote(LOST)).toMatchObject({ plan: { retired: ['node1:9000'] }, unannounced: null });
    expect([second.client().ask(`INCR ${A}`), rig.client().ask(`INCR ${A}`)]).toEqual([
      2,
      expect.stringMatching(/second1/),
    ]);

    // It retires in favour of a third, so its left-over source is outdated.
    new StandbyRig(rig, 'server', 'second1', 'third').startAll().catchUp().promote();
    rig.run(100);
    second.crash(second.machines[0]);
    second.startAll();
    rig.run(500);
    expect(second.client().ask(`INCR ${A}`)).toMatch(/third1/);
  });

  it('goes on without the only node that had the last writes', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 2).startAll().catchUp();
    const onProgress = (text: string): void => {
      if (text === 'retiring the primary') rig.network.block('standby1', 'node1');
      if (text === 'preparing the nodes') throw new Error('killed');
    };
    expect(() => standby.promote({ onProgress })).toThrow('killed');
    standby.crash(standby.machines[1]);
    rig.network.healAll();
    expect(standby.promote({ without: [addressOf('standby2')] }).plan.retired).toEqual(['node1:9000']);
  });

  it('changes nothing unless all nodes of the standby get the writes of that primary', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 2).startAll().catchUp();
    expect(() => standby.promote(LOST)).toThrow(/still answers/);
    const [{ disk, process }] = standby.machines;
    disk.attach(process).makeDirectory(`${DIRECTORY}/tables/link.new/in the way`);
    expect(() => standby.promote()).toThrow(/would have to be copied/);
    removeTree(disk.attach(process), `${DIRECTORY}/tables`);
    expect(() => standby.promote({ primary: [addressOf('standby2')] })).toThrow(
      /not the primary of this standby/,
    );
    rig.network.block('standby2', 'node1');
    expect(() => standby.promote({ waitMs: 1000 })).toThrow(/has not reached standby2:9000/);
    standby.crash(standby.machines[1]);
    expect(() => standby.promote()).toThrow(/--without standby2:9000/);
    expect(rig.client().ask(`INCR ${A}`)).toBe(1);
    expect(standby.promote({ without: [addressOf('standby2')] }).plan.members).toEqual(['standby1:9000']);
    expect(standby.client().ask(`INCR ${A}`)).toBe(2);
  });
});

describe('a promotion without the primary', () => {
  it('brings every node to the last moment of any, with search and vectors', () => {
    const rig = primary(1, 1);
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    standby.crash(standby.machines[0]);
    rig.operate('SHARD SPLIT INTO 2');
    const client = rig.client();
    client.pipeline('FT.CREATE idx SCHEMA name TEXT', 'HSET doc name ada', 'VADD points VALUES 2 1 0 east');
    expect(client.ask(['SET', 'long', 'x'.repeat(700_000)])).toBe('OK');
    standby.catchUp();
    const revision = client.pipeline('SET unseen 1', 'GETREV unseen')[1][0];
    rig.crash(1);
    standby.start(standby.machines[0]);
    expect(() => standby.promote()).toThrow(/--primary-is-lost/);
    expect(standby.promote(LOST).plan.retired).toBeNull();
    rig.run(500);
    const first = standby.client(0);
    first.ask('CONSISTENCY STALE');
    expect(first.pipeline('STRLEN long', 'FT.SEARCH idx ada NOCONTENT', 'VSIM points VALUES 2 1 0')).toEqual([
      700_000,
      [1, 'doc'],
      ['east'],
    ]);
    expect(standby.client(1).pipeline('SET unseen 2', 'GETREV unseen')[1][0]).toBeGreaterThan(
      revision + 1000,
    );
  });

  it('does not take a primary that refuses the tool for a lost one', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.network.block('standby1', 'node1');
    rig.client().ask('ACL SETUSER default -standby');
    expect(() => standby.promote(LOST)).toThrow(/NOPERM.*may take writes/);
  });

  it('goes on if the tool has ended when only one node was a member, which has no leader', () => {
    const rig = primary();
    expect(rig.client().ask('ACL SETUSER admin on >secret +@all ~* &*')).toBe('OK');
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    rig.kill(1);
    const others = standby.machines.slice(1);
    const onProgress = (text: string): void => {
      if (text === 'starting the cluster') for (const machine of others) standby.crash(machine);
    };
    expect(() => standby.promote({ ...LOST, onProgress, waitMs: 2000 })).toThrow();
    for (const machine of others) standby.start(machine);
    rig.run(1000);
    expect(standby.machines.map(({ events }) => events.includes('promoted'))).toEqual([true, false, false]);
    expect(() => standby.promote({ ...LOST, login: ['admin', 'wrong'] })).toThrow('WRONGPASS');
    standby.promote({ ...LOST, login: ['admin', 'secret'] });
    expect(standby.client(2).ask(`INCR ${A}`)).toBe(1);
  });

  it('can be cancelled until a node has committed', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 2).startAll().catchUp();
    rig.kill(1);
    const onProgress = (text: string): void => {
      if (text === 'starting the cluster') throw new Error('killed');
    };
    expect(() => standby.promote({ ...LOST, onProgress })).toThrow('killed');
    standby.crash(standby.machines[0]);
    standby.start(standby.machines[0]);
    rig.boot(1);
    rig.run(1000);
    expect(rig.client().ask(`INCR ${A}`)).toBe(1);
    rig.run(2000);
    expect(standby.client().ask(`GET ${A}`)).toBe('0');
    standby.run(cancelPromotion);
    expect(standby.catchUp().client().ask(`GET ${A}`)).toBe('1');
    standby.promote();
    expect(() => standby.run(cancelPromotion)).toThrow(/promoted already/);
  });

  it('leaves the old primary its data, and lists what only that has, with the values', async () => {
    const rig = primary();
    rig.client().ask('MSET kept 1 removed 1 changed 1');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.network.block('standby1', 'node1');
    rig.client().pipeline('DEL removed', 'INCR changed', 'SADD added x', 'ACL SETUSER eve');
    rig.client().pipeline(...Object.values(LOST_WRITES).flatMap(([writes]) => writes));
    const reads = [
      'MGET kept removed changed',
      'SMEMBERS added',
      ...Object.values(LOST_WRITES).flatMap(([, read]) => read),
    ];
    const lost = rig.client().pipeline(...reads);
    rig.operate('SHARD SPLIT INTO 4');
    rig.crash(1);
    rig.network.healAll();
    standby.promote(LOST);
    standby.client().ask('SET fresh 1');

    const old = new StandbyRig(rig, rig.machines, 'standby1').startAll();
    rig.run(100);
    expect(old.machines[0].failure?.message).toMatch(/has not retired.*--set-aside/);
    old.setAside = 'monday';
    expect(old.startAll().catchUp().client().ask('MGET removed added fresh')).toEqual(['1', null, '1']);
    const found: string[] = [];
    const lines: Buffer[] = [];
    const unknown = runTool(rig, old.machines[0], ({ disk, clock }) => {
      const network = rig.network.attach(old.machines[0].process, 'tool');
      const link = new PromotionLink([addressOf('standby1')], { ...QUIET, network, clock }, 5000);
      return listUnfollowed({
        ...{ ...QUIET, disk, clock, link, directory: `${DIRECTORY}/set-aside-1`, scratch: '/scratch' },
        values: {
          onRecord: (_bucket, record) => lines.push(formatJson(record)),
          onWarning: (text) => found.push(text),
        },
        *onFound(one) {
          yield null;
          found.push(one.change === 'setting' ? one.name : `${one.change} ${fromUtf8(one.key)}`);
        },
      });
    });
    expect([found.sort(), unknown]).toEqual([
      [
        'deleted removed',
        'users',
        ...['added', 'changed', ...Object.keys(LOST_WRITES)].map((key) => `written ${key}`),
      ].sort(),
      // It has never retired, so another replica might be ahead.
      [{ first: 0, end: 16384 }],
    ]);
    for await (const { words } of readWrites(Readable.from(lines), null))
      expect(String(standby.client().ask(words))).not.toMatch(/^-/);
    expect(standby.client().pipeline(...reads)).toEqual(lost);

    // The word has acted, so a later promotion is safe from it.
    old.promote();
    old.crash(old.machines[0]);
    old.startAll();
    rig.run(500);
    expect(old.client().ask('INCR fresh')).toBe(2);
  });
});

describe('a standby', () => {
  it('shows all its nodes, and which of them is dead', () => {
    const rig = primary(1, 1);
    rig.client().ask('ACL SETUSER default >secret');
    const standby = new StandbyRig(rig, 3);
    standby.login = ['default', 'secret'];
    standby.startAll().catchUp();
    standby.crash(standby.machines[2]);
    rig.run(6000);
    expect(standby.machines[1].node?.status()).toMatchObject({
      ...{ node: 2, nodes: 3, role: 'standby', leader: 'none', unreachable: '3' },
      addresses: '1=standby1:9000 2=standby2:9000 3=standby3:9000',
      standby_nodes: expect.stringMatching(/^1=following,\d+ 2=following,\d+ 3=unreachable,-1$/),
    });
  });

  it('serves its last moment on a full disk, and goes on by itself', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const [{ disk, events }] = standby.machines;
    disk.setCapacity(0);
    expect(rig.client().ask(`MSET ${A} 1 ${B} 1`)).toBe('OK');
    rig.run(5000);
    expect(events).toContain('standby-stalled');
    expect(standby.client().ask(`MGET ${A} ${B}`)).toEqual(['0', '0']);
    disk.setCapacity(Number.POSITIVE_INFINITY);
    expect(standby.catchUp().client().ask(`MGET ${A} ${B}`)).toEqual(['1', '1']);
    rig.run(2000);
    expect(events.at(-1)).toBe('standby-resumed');
  });

  it('answers from its copy while it is stopping', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const [client, replies] = [standby.client(), new Set<unknown>()];
    client.ask('PING');
    standby.machines[0].node?.stop(() => {});
    for (let ms = 0; ms < 300; ms++) {
      client.send(`GET ${A}`);
      rig.run(1);
      replies.add(client.poll());
    }
    expect(replies).toContain('0');
    expect([...replies].join()).not.toContain('LOADING');
  });

  it('goes on, or ends to be started again, whichever sync of a directory fails', () => {
    const rig = new ShardRig(1);
    for (let after = 10; after <= 40; after += 3) {
      const standby = new StandbyRig(rig, 'server', 'node1', `standby${after}-`);
      const [machine] = standby.machines;
      machine.disk.failSync({ after, kind: 'other', seen: 'at-crash' });
      standby.startAll();
      rig.run(500);
      if (machine.failure !== null) {
        standby.crash(machine);
        standby.start(machine);
      }
      expect(standby.catchUp().client().ask('DBSIZE')).toBe(0);
      standby.crash(machine);
    }
  });

  it('takes a new base after a gap, and serves the old state meanwhile', () => {
    const rig = new ShardRig(1, { snapshots: { logBytesMax: 1 << 17, logTailEntries: 0 } });
    rig.client().ask('SET a 0');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.network.block('standby1', 'node1');
    const writer = rig.client();
    for (let n = 0; n < 100; n++) writer.ask(['SET', `filler${n}`, 'x'.repeat(10_000)]);
    writer.ask('SET a 1');
    rig.run(2000);
    rig.network.healAll();
    const [reader, seen] = [standby.client(), new Set<unknown>()];
    for (let turns = 0; !seen.has('1') && turns < 3000; turns++, rig.run(10)) seen.add(reader.ask('GET a'));
    expect([[...seen], standby.machines[0].events]).toEqual([
      ['0', '1'],
      expect.arrayContaining(['standby-gap']),
    ]);
  });

  it('does not begin again on a lost disk once the others are promoted', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 3);
    for (const machine of standby.machines.slice(0, 2)) standby.start(machine);
    standby.catchUp().promote({ without: [addressOf('standby3')] });
    standby.start(standby.machines[2]);
    rig.run(500);
    expect(standby.machines[2].events).toEqual(['standby-of-ignored']);
  });

  it.each([true, false])(
    'that a promotion has left out gives up its copy, if it may join (%s)',
    (mayJoin) => {
      const rig = primary();
      const standby = new StandbyRig(rig, 3);
      standby.mayJoin = mayJoin;
      const [, , last] = standby.startAll().catchUp().machines;
      // An earlier run of the tool has stopped it.
      standby.run((options) =>
        new PromotionLink([addressOf(last.host)], options, 1000).ask({ type: 'hold' }, 0),
      );
      standby.promote({ without: [addressOf(last.host)] });
      rig.run(8000);
      expect(standby.client().fields('INFO replication').follower_1 === undefined).toBe(mayJoin);
      expect([last.events.includes('standby-joins'), last.node === null]).toEqual([mayJoin, mayJoin]);
      expect(last.disk.files().some((path) => path.includes('/standby/'))).toBe(!mayJoin);
    },
  );
});
