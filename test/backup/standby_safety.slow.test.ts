/** Neither a standby nor a retired primary shows what its clients must no longer see. */
import { assert, describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import { readSystemKey } from '../../src/server/cluster/system_keys.ts';
import { storedStandbys } from '../../src/server/features/backup/follower_status.ts';
import { lineageOf } from '../../src/server/frontends/driver/lineage.ts';
import { standbyOf } from '../../src/standby/views/open_front.ts';
import { ShardClient, type ShardRig } from '../shards/rig.ts';
import { toolMachine } from '../shards/tool_rig.ts';
import { A, B, LOST, primary } from './standby_load.ts';
import { addressOf, StandbyRig } from './standby_rig.ts';

const LOCKED_OUT = /the primary has refused the login of this standby/;

describe('a change of password', () => {
  function locked() {
    const rig = primary(3);
    expect(rig.client().ask('ACL SETUSER default >old')).toBe('OK');
    const standby = new StandbyRig(rig, 'server');
    standby.login = ['default', 'old'];
    const rotate = () =>
      expect(rig.client().pipeline('AUTH old', 'ACL SETUSER default <old >new')).toEqual(['OK', 'OK']);
    return { rig, standby: standby.startAll().catchUp(), machine: standby.machines[0], rotate };
  }

  it('reaches a standby that had no login, which then serves nobody', () => {
    const rig = primary(3);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.client().pipeline(`INCR ${B}`, 'ACL SETUSER default >first');
    rig.run(2000);
    expect(standby.client().pipeline(`GET ${B}`, 'AUTH first', `GET ${B}`)).toEqual([
      expect.stringMatching(/^-NOAUTH/),
      'OK',
      '1',
    ]);
    rig.run(6000);
    expect(standby.client().pipeline('AUTH first', `GET ${B}`)[1]).toMatch(LOCKED_OUT);
    expect(standby.machines[0].node?.readiness()).toEqual({ isReady: false, text: 'locked out' });
  });

  it('holds over a restart without the primary, and through a promotion', () => {
    const { rig, standby, machine, rotate } = locked();
    rotate();
    rig.run(8000);
    for (const { id } of rig.machines) rig.kill(id);
    standby.crash(machine);
    standby.start(machine);
    rig.run(3000);
    const replies = standby.client().pipeline('AUTH old', 'AUTH new', `GET ${A}`);
    expect(replies).toEqual([expect.stringMatching(/^-WRONGPASS/), 'OK', expect.stringMatching(LOCKED_OUT)]);
    const lost = { ...LOST, login: ['default', 'new'] } as const;
    expect(() => standby.promote(lost)).toThrow(/a replaced password may still work/);
    standby.promote({ ...lost, takesOldUsers: true });
    expect(standby.client().pipeline('AUTH new', `GET ${A}`)).toEqual(['OK', '0']);
  });

  it('closes a standby that was down, from its start until its password is renewed', () => {
    const { rig, standby, machine, rotate } = locked();
    standby.crash(machine);
    rotate();
    standby.start(machine);
    const seen = new Set<string>();
    for (let ms = 0; ms < 1000; ms += 5, rig.run(5))
      if (machine.node !== null) seen.add(standby.client().pipeline('AUTH old', `GET ${A}`)[1]);
    expect([...seen].filter((reply) => reply[0] !== '-')).toEqual([]);
    expect([...seen].at(-1)).toMatch(LOCKED_OUT);
    for (const { id } of rig.machines) rig.network.block('tool', `node${id}`);
    expect(() => standby.promote({ ...LOST, takesOldUsers: true, login: ['default', 'old'] })).toThrow(
      /the primary runs, and refuses/,
    );
    standby.login = ['default', 'new'];
    rig.run(8000);
    expect(standby.client().pipeline('AUTH new', `GET ${A}`)).toEqual(['OK', '0']);
  });

  it.each([3_600_000, -3_600_000])(
    'holds over a restart, and ends, with a clock that is %i ms ahead',
    (aheadMs) => {
      const { rig, standby, machine, rotate } = locked();
      rotate();
      rig.run(8000);
      for (const { id } of rig.machines) rig.network.block('standby1', `node${id}`);
      standby.crash(machine);
      standby.aheadMs = aheadMs;
      standby.start(machine);
      rig.run(3000);
      expect(machine.node?.readiness().text).toBe('locked out');
      standby.login = ['default', 'new'];
      rig.network.healAll();
      rig.run(8000);
      expect(machine.node?.readiness().text).toBe('ok');
    },
  );

  it('closes a distant standby that has missed it', () => {
    const { rig, machine, rotate } = locked();
    for (const { id } of rig.machines) rig.network.block('standby1', `node${id}`);
    rotate();
    rig.run(10_000);
    rig.network.setFaults({ latencyUs: { min: 250_000, max: 250_000 } });
    rig.network.healAll();
    rig.run(10_000);
    expect(machine.node?.readiness().text).toBe('locked out');
  });

  it('leaves a follower only the log, and only for seconds', () => {
    const { rig, rotate } = locked();
    const client = rig.client();
    const ask = (line: string): string => client.raw.ask(`${line}\r\n`);
    for (const line of ['AUTH old', 'BACKUP MARK 0']) ask(line);
    rotate();
    rig.run(100);
    expect(ask('BACKUP MARK 0')).toContain('history');
    for (const line of ['BACKUP HOLD', `GET ${A}`, 'ACL LIST']) expect(ask(line)).toMatch(/^-NOAUTH/);
    rig.run(5000);
    expect(client.raw.isClosed).toBe(true);
  });
});

describe('a retired primary', () => {
  it('is not ready, and sends each kind of client on', () => {
    const rig = primary(3);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const [subscriber, caching, ofSentinel, ofCluster, plain] = [1, 2, 3, 1, 2].map((id) => rig.client(id));
    subscriber.ask('SUBSCRIBE news');
    caching.pipeline('HELLO 3', 'CLIENT TRACKING ON', `GET ${A}`);
    ofSentinel.ask('SUBSCRIBE +switch-master');
    ofCluster.ask('CLUSTER SLOTS');
    standby.promote();
    rig.run(500);
    expect([subscriber.raw.isClosed, caching.raw.isClosed]).toEqual([true, true]);
    expect(ofSentinel.next()[2]).toMatch(/ standby1 9000$/);
    expect(ofCluster.ask(`GET ${A}`)).toMatch(/^-MOVED \d+ standby1:9000$/);
    for (const line of [`READ LINEARIZABLE GET ${A}`, 'PUBLISH news x', 'SUBSCRIBE news', 'CLUSTER SLOTS'])
      expect(plain.ask(line), line).toMatch(/^-READONLY .* in favour of standby1:9000$/);
    expect(plain.ask('ROLE').slice(0, 3)).toEqual(['slave', 'standby1', 9000]);
    expect(plain.ask('SENTINEL GET-MASTER-ADDR-BY-NAME mymaster')).toEqual(['standby1', '9000']);
    for (const { node } of rig.machines)
      expect(node?.readiness()).toEqual({ isReady: false, text: 'retired' });
  });

  it('leaves a scan that begins again at the successor', () => {
    const rig = primary(1, 1);
    rig.client().ask('MSET long-key-1 x long-key-2 x long-key-3 x');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const [cursor] = rig.client().ask('SCAN 0 COUNT 3');
    standby.promote();
    expect(standby.client().ask(`SCAN ${cursor}`)).toEqual(standby.client().ask('SCAN 0'));
    rig.run(600_000);
    expect(standby.client().ask(`SCAN ${cursor}`)).toMatch(/is not known here/);
  });

  it('gives its old users no base while the successor runs, and the log for only ten minutes', () => {
    const rig = primary();
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    standby.promote();
    const keep = (): string => rig.client().raw.ask('BACKUP KEEP - 1\r\n');
    rig.run(30_000);
    expect(keep()).toMatch(/this cluster has retired/);
    const { log } = rig.shardsOf(1).first;
    const entry = `${readSystemKey(rig.shardsOf(1), 'history')} 1 ${log.lastIndex} ${log.lastIndex}`;
    const hasLog = (): boolean => !rig.client().raw.ask(`BACKUP LOG ${entry}\r\n`).includes('gone');
    expect(hasLog()).toBe(true);
    rig.run(600_000);
    expect(hasLog()).toBe(false);
    standby.crash(standby.machines[0]);
    rig.run(11_000);
    expect([keep(), hasLog()]).toEqual([expect.stringContaining('tables'), true]);
  });

  it('shows nothing through a node that has not heard of it', () => {
    const rig = primary(3);
    new StandbyRig(rig, 'server').startAll().catchUp().promote();
    rig.run(500);
    for (const { id } of rig.machines) rig.shardsOf(id).retirement = null;
    const script = (...keys: string[]) => [
      'EVAL',
      "return redis.call('MGET', unpack(KEYS))",
      `${keys.length}`,
      ...keys,
    ];
    const client = rig.client(2);
    for (const read of [`GET ${A}`, `MGET ${A} ${B}`, 'KEYS *', 'DBSIZE', script(A), script(A, B)])
      expect(client.ask(read), String(read)).toMatch(/has retired/);
    for (const keys of [[A], [A, B]])
      expect(client.pipeline('MULTI', ...keys.map((key) => `GET ${key}`), 'EXEC').at(-1)).toMatch(
        /has retired/,
      );
  });
});

describe('a second standby', () => {
  it('is not promoted beside the successor, once the old primary is stopped', () => {
    const rig = primary();
    const [first, second] = ['first', 'second'].map((name) =>
      new StandbyRig(rig, 'server', 'node1', name).startAll().catchUp(),
    );
    rig.network.block('second1', 'first1');
    first.promote();
    rig.run(2000);
    rig.kill(1);
    expect(() => second.promote(LOST)).toThrow(/in favour of first1:9000, which still answers/);
  });

  it('does not call its data fresh after the switch, and follows the successor, also after a restart', () => {
    const rig = primary(3);
    const [first, second] = ['first', 'second'].map((name) =>
      new StandbyRig(rig, 'server', 'node1', name).startAll().catchUp(),
    );
    rig.network.block('second1', 'first1');
    first.promote();
    expect(first.client().ask(`INCR ${A}`)).toBe(1);
    rig.run(3000);
    const read = `READ STALE MAXAGE 2000 GET ${A}`;
    expect(second.client().ask(read)).toMatch(/too stale/);
    rig.network.healAll();
    rig.run(8000);
    expect(second.client().ask(read)).toBe('1');
    second.crash(second.machines[0]);
    expect(first.client().ask(`INCR ${A}`)).toBe(2);
    second.startAll().catchUp();
    expect(second.client().ask(read)).toBe('2');
  });
});

describe('a standby whose named node is down', () => {
  it('follows the others after a restart, and is not promoted while they run', () => {
    const rig = primary(3);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.kill(1);
    standby.crash(standby.machines[0]);
    rig.run(3000);
    expect(rig.client().ask(`INCR ${A}`)).toBe(1);
    expect(standby.startAll().catchUp().client().ask(`GET ${A}`)).toBe('1');
    for (const cutOff of ['standby1', 'tool']) {
      rig.network.healAll();
      rig.run(5000);
      for (const id of [2, 3]) rig.network.block(cutOff, `node${id}`);
      rig.run(3000);
      expect(() => standby.promote(LOST), cutOff).toThrow(/still answers/);
    }
  });
});

describe('a standby without its primary', () => {
  it.each([1, 2])('hides what expires on %i shards, also after a restart', (shards) => {
    const rig = primary(1, shards);
    const client = rig.client();
    client.pipeline(
      'FT.CREATE i PREFIX 1 doc SCHEMA f TAG',
      'SET session x EX 5',
      'HSET doc f x',
      'EXPIRE doc 5',
    );
    client.pipeline('HSET hash g 1 h 2', 'HEXPIRE hash 5 FIELDS 1 g', 'SET later x EX 100');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.kill(1);
    const reads = ['GET session', 'HKEYS hash', 'FT.SEARCH i * NOCONTENT', 'KEYS [sl]*'];
    expect(
      standby
        .client()
        .pipeline(...reads)
        .slice(0, 3),
    ).toEqual(['x', ['g', 'h'], [1, 'doc']]);
    for (const waitMs of [9000, 3000]) {
      rig.run(waitMs);
      expect(standby.client().pipeline(...reads)).toEqual([null, ['h'], [0], ['later']]);
      standby.crash(standby.machines[0]);
      standby.startAll();
    }
  });
});

describe('a standby', () => {
  it('reports a damaged table, and replaces it', () => {
    const rig = primary(1, 1);
    const keys = Array.from({ length: 300 }, (_none, at) => `key${at}`);
    rig.client().pipeline(...keys.map((key) => `SET ${key} ${key.repeat(20)}`), 'FLUSH');
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    const [{ disk }] = standby.machines;
    rig.network.block('standby1', 'node1');
    const tables = disk.files().filter((path) => /live\/tables\/table-/.test(path));
    const [path] = tables.sort((a, b) => disk.readRaw(b).length - disk.readRaw(a).length);
    disk.flipByte(path, disk.readRaw(path).length >> 2);
    const unreadable = () =>
      standby
        .client()
        .pipeline(...keys.map((key) => `GET ${key}`))
        .filter((reply) => reply[0] === '-');
    const damaged = () => standby.client().fields('INFO envelopedb').damaged_tables;
    expect([unreadable().length > 0, damaged()]).toEqual([true, '1']);
    rig.network.healAll();
    rig.run(10_000);
    expect([unreadable(), damaged()]).toEqual([[], '0']);
  });

  it('counts the round trips of a cut as lag', () => {
    const rig = primary(1, 1);
    const [{ node }] = new StandbyRig(rig, 'server').startAll().catchUp().machines;
    rig.network.delay('node1', 'standby1', 400_000);
    const client = rig.client();
    const lagsMs = Array.from({ length: 100 }, () => {
      client.ask(`INCR ${A}`);
      rig.run(50);
      return node?.standby?.following.status().lagMs ?? 0;
    });
    // The answers to MARK, CONFIRM and LOG.
    expect(Math.min(...lagsMs.slice(50))).toBeGreaterThanOrEqual(3 * 400);
  });

  it('has the lag of the moment on show, until it shows the next', () => {
    const rig = primary(1, 1);
    const [{ node }] = new StandbyRig(rig, 'server').startAll().catchUp().machines;
    assert(node);
    const front = standbyOf(node);
    rig.network.block('standby1', 'node1');
    rig.client().ask(`INCR ${A}`);
    rig.run(5000);
    const show = front.show.bind(front);
    const lagsMs: unknown[] = [];
    // Reads go on while a view is prepared.
    front.show = (copy, moment) => {
      lagsMs.push(front.following.status().lagMs);
      return show(copy, moment);
    };
    rig.network.healAll();
    rig.run(2000);
    expect(lagsMs[0]).toBeGreaterThan(5000);
  });

  it('gets a value that takes longer than a reply may, and says its true lag meanwhile', () => {
    const rig = primary(1, 1);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.network.block('standby1', 'node1');
    expect(rig.client().ask(['SET', 'long', 'x'.repeat(1_000_000)])).toBe('OK');
    rig.network.setFaults({ bytesPerMs: 30, windowBytes: 8192 });
    rig.network.healAll();
    rig.run(25_000);
    const { standby_lag_ms, standby_progress } = standby.client().fields('INFO replication');
    expect(Number(standby_lag_ms)).toBeGreaterThan(24_000);
    expect(standby_progress).toMatch(/ 2\d s behind$/);
    rig.run(20_000);
    expect(standby.client().ask('STRLEN long')).toBe(1_000_000);
  });
});

describe('a lost primary that returns', () => {
  function lost(nodes: number, rules?: string) {
    const rig = primary(nodes);
    const firewall = { refuses: (_from: string, _to: string): boolean => false };
    const attach = rig.network.attach.bind(rig.network);
    rig.network.attach = (process, host) => {
      const network = attach(process, host);
      const connect = network.connect.bind(network);
      network.connect = (to, handler) =>
        connect(firewall.refuses(host, to.host) ? { ...to, port: 1 } : to, handler);
      return network;
    };
    const standby = new StandbyRig(rig, 'server');
    if (rules !== undefined) {
      expect(rig.client().ask(`ACL SETUSER copier on >secret ${rules}`)).toBe('OK');
      standby.login = ['copier', 'secret'];
    }
    standby.startAll().catchUp();
    rig.run(2500);
    return { rig, standby, firewall, ids: rig.machines.map(({ id }) => id) };
  }

  /** Starts the nodes, and sends each a write as soon as it listens. */
  function writeAtStart(rig: ShardRig, ids: number[]): unknown[] {
    for (const id of ids) rig.boot(id);
    while (ids.some((id) => !rig.machine(id).node)) rig.run(1);
    const clients = ids.map((id) => rig.client(id));
    for (const client of clients) client.send(`INCR ${A}`);
    return clients.map((client) => client.next());
  }

  it.each([
    ['the primary', 3],
    ['the successor', 3],
    ['the successor', 1],
  ])('takes no write if only %s can dial, with %i nodes', (dialler, nodes) => {
    const { rig, standby, firewall, ids } = lost(nodes, '~* +backup +standby');
    for (const id of ids) rig.crash(id);
    standby.promote(LOST);
    rig.run(70_000);
    firewall.refuses = (from, to) => (dialler === 'the successor' ? to : from) === 'standby1';
    const refusal = dialler === 'the successor' ? /in favour of standby1:9000/ : /in favour of its standby/;
    for (const reply of writeAtStart(rig, ids)) expect(reply).toMatch(refusal);
    rig.run(3000);
    // The news is in its log by now.
    standby.crash(standby.machines[0]);
    for (const id of ids) rig.crash(id);
    for (const reply of writeAtStart(rig, ids)) expect(reply).toMatch(/has retired/);
    rig.run(3000);
    expect(rig.client().ask(`GET ${A}`)).toMatch(refusal);
  });

  it('stops when a partition ends', () => {
    const { rig, standby } = lost(1);
    for (const host of ['standby1', 'tool']) rig.network.block(host, 'node1');
    rig.network.block('node1', 'standby1');
    rig.run(3000);
    standby.promote(LOST);
    rig.network.healAll();
    rig.run(3000);
    expect(rig.client().ask(`INCR ${A}`)).toMatch(/^-READONLY .* standby1:9000$/);
  });

  it('is only stopped by a standby whose user may not promote, until BACKUP FORGET', () => {
    const { rig, standby } = lost(1, '%R~* +backup +standby');
    expect(rig.shardsOf(1).standbys).toEqual([]);
    rig.crash(1);
    standby.promote(LOST);
    expect(writeAtStart(rig, [1])[0]).toMatch(/retired in favour of its standby/);
    expect(rig.client().ask('BACKUP FORGET standby1')).toBe('OK');
    rig.run(3000);
    expect(rig.client().ask(`INCR ${A}`)).toBe(1);
  });

  it('is not the new cluster itself, when a repeat promotes its last node', () => {
    const rig = primary(1, 1);
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    rig.run(2500);
    rig.crash(1);
    const [, , last] = standby.machines;
    const stage = (): string => `${Buffer.from(last.disk.readRaw('/data/standby/STAGE'))}`;
    const cutOff = (): void => void (stage().includes('prepared') && rig.network.block('tool', last.host));
    expect(() => standby.promote(LOST, cutOff)).toThrow();
    rig.run(15_000);
    rig.network.healAll();
    standby.promote(LOST);
    rig.run(15_000);
    expect(standby.client().ask(`INCR ${A}`)).toBe(1);
    expect(standby.client().fields('INFO replication').follower_1).toBeUndefined();
  });

  /** Returns how to start a copy of the primary's directory at another address. */
  function copied() {
    const rig = primary(1, 1);
    const standby = new StandbyRig(rig, 'server').startAll().catchUp();
    rig.run(2500);
    rig.kill(1);
    const { disk, process } = toolMachine(rig);
    const [from, to] = [rig.machine(1).disk, disk.attach(process)];
    for (const path of from.files().filter((one) => one.startsWith('/data/'))) {
      to.makeDirectory(path.slice(0, path.lastIndexOf('/')));
      const file = to.create(path);
      file.append(from.readRaw(path));
      file.close();
    }
    const clock = new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    const place = {
      disk: to,
      clock,
      network: rig.network.attach(process, 'copy'),
      listen: addressOf('copy'),
    };
    rig.bootWith(1, place);
    rig.run(100);
    const shards = rig.shardsOf(1);
    rig.boot(1);
    return { rig, standby, shards, ask: (line: string) => new ShardClient(rig, 'copy').ask(line) };
  }

  it('is not a copy of the primary that has seen the standby follow the original', () => {
    const { rig, standby, ask } = copied();
    rig.run(25_000);
    standby.promote();
    rig.run(10_000);
    expect(ask(`INCR ${A}`)).toBe(1);
  });

  it("may be a fresh copy, which stops until BACKUP FORGET, and leads no client to the original's successor", () => {
    const { rig, standby, shards, ask } = copied();
    rig.run(2000);
    expect([lineageOf(rig.shardsOf(1)).standbys, lineageOf(shards).standbys]).toEqual([
      ['standby1:9000'],
      [],
    ]);
    standby.promote();
    rig.run(10_000);
    expect(ask(`INCR ${A}`)).toMatch(/in favour of its standby$/);
    // By its history, clients of the successor know that they must not use it.
    expect(lineageOf(shards)).toMatchObject({ history: lineageOf(rig.shardsOf(1)).history, standbys: [] });
    expect(ask('BACKUP FORGET standby1')).toBe('OK');
    rig.run(1000);
    expect(ask(`INCR ${A}`)).toBe(1);
  });

  it('waits only seconds for a standby that is down, and believes no stranger', () => {
    const { rig, standby } = lost(1);
    standby.crash(standby.machines[0]);
    rig.crash(1);
    expect(writeAtStart(rig, [1])).toEqual([1]);
    const [{ digest }] = storedStandbys(rig.shardsOf(1)) ?? [];
    expect(rig.client().pipeline(`SUCCESSION TELL ${digest}`, `INCR ${A}`)).toEqual(['UNKNOWN', 2]);
  });
});
