/** What a continuous backup promises about its store, its listing and the nodes. The simulator checks its moments under faults. */
import { describe, expect, it } from 'vitest';
import { baseName, deletingName, logName } from '../../src/backup/history/names.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { HistoryRig } from './history_rig.ts';

const SMALL_LOG = { snapshots: { logTailEntries: 10, logBytesMax: 256 * 1024 } };

function following(...settings: Parameters<HistoryRig['start']>) {
  const rig = new ShardRig(3, SMALL_LOG);
  const history = new HistoryRig(rig);
  const client = rig.client();
  client.ask('SET first 1');
  const archiver = history.start(...settings);
  rig.run(3000);
  return { rig, history, client, archiver };
}

function keysOf(rig: ShardRig): string[] {
  return rig.client().ask('KEYS *').sort();
}

function fill(client: ReturnType<ShardRig['client']>, prefix: string, count: number, bytes: number): void {
  for (let at = 0; at < count; at++) client.ask(`SET ${prefix}${at} ${'x'.repeat(bytes)}`);
}

function ageMsOf(rig: ShardRig, id: number) {
  return rig.machine(id).node?.internals.features.consoleFields().backupAgeMs;
}

describe('a restore', () => {
  it('undoes a FLUSHALL at the listed time, and loses no write before it', () => {
    const { rig, history, client } = following();
    client.pipeline('SET second 2', 'HSET third a b', 'FLUSHALL', 'SET later 3');
    rig.run(2000);
    const drops = history.list().filter(({ type }) => type === 'drop');
    expect(drops).toMatchObject([{ bucket: null, isRestorable: true }]);
    expect(keysOf(history.restore(drops[0].timeMs, 3))).toEqual(['first', 'second', 'third']);
    expect(keysOf(history.restore())).toEqual(['later']);
  });

  it.each([
    ['FLUSHDB', ['FLUSHDB']],
    ['a transaction', ['MULTI', 'FLUSHDB', 'EXEC']],
    ['a script', [['EVAL', "return redis.call('FLUSHDB')", '0']]],
  ])('finds the moment before %s on shards, through two splits after the base', (_name, commands) => {
    const { rig, history, client } = following();
    const keys = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
    client.pipeline(...keys.slice(0, 2).map((key) => `SET ${key} 1`));
    rig.operate('SHARD SPLIT INTO 4');
    client.pipeline(...keys.slice(2).map((key) => `SET ${key} 1`));
    rig.run(2000);
    client.pipeline(...commands);
    rig.run(2000);
    const drops = history.list().filter(({ type }) => type === 'drop');
    expect(drops).toMatchObject([{ bucket: 'default' }]);
    expect(history.eventsOf('base')).toHaveLength(1);
    const restored = history.restore(drops[0].timeMs, 3);
    expect(keysOf(restored)).toEqual(['first', ...keys].sort());
    expect(restored.client().shards()).toHaveLength(4);
  });

  it('counts the keys and the hashes that have expired since the moment', () => {
    const { rig, history, client } = following();
    client.pipeline('SET soon 1 EX 5', 'SET late 1 EX 500', 'SET kept 1 EX 5', 'PERSIST kept');
    client.pipeline('HSET hash a 1 b 2', 'HEXPIRE hash 5 FIELDS 1 a');
    rig.run(2000);
    const atMs = history.nowMs;
    rig.run(6000);
    expect(history.fetch(atMs).expired).toEqual({ keys: new Map([['default', 1]]), hashes: 1 });
  });

  it('downloads nothing again after it has failed in the log', () => {
    const { rig, history, client } = following();
    client.ask('SET second 2');
    rig.run(2000);
    history.fetch();
    for (const name of history.store.names('pieces/')) history.store.objects.delete(name);
    expect(keysOf(history.restore())).toEqual(['first', 'second']);
  });

  it('names any missing object that it needs, and so does a verification', () => {
    const { rig, history, client, archiver } = following();
    for (let at = 0; at < 3; at++) {
      client.ask(`SET key${at} 1`);
      rig.run(1000);
    }
    archiver.crash();
    expect(history.verify()).toEqual([]);
    const { objects } = history.store;
    for (const name of [...history.store.names('pieces/'), ...history.store.names('log/').slice(-3, -1)]) {
      const bytes = objects.get(name) as Uint8Array;
      objects.delete(name);
      expect(() => history.fetch(), name).toThrow(`s3://simulated/${name} is missing`);
      expect(history.verify()).toContain(`s3://simulated/${name} is missing`);
      objects.set(name, bytes);
    }
  });

  it('begins a new history, beside that of the old cluster', () => {
    const { rig, history } = following();
    const before = new Map(history.store.objects);
    const restored = history.restore();
    restored.run(rig.scheduler.nowUs / 1000 - restored.scheduler.nowUs / 1000);
    restored.client().ask('SET new 1');
    const next = new HistoryRig(restored, history.store);
    next.start();
    restored.run(3000);
    const [[old], [own]] = [history.eventsOf('begun'), next.eventsOf('begun')];
    expect(own.history).not.toBe(old.history);
    for (const [name, bytes] of before) expect(history.store.objects.get(name)).toEqual(bytes);
    expect(keysOf(next.restore())).toEqual(['first', 'new']);
    // The old cluster runs on.
    rig.client().ask('SET old 1');
    rig.run(3000);
    expect(() => history.fetch()).toThrow(/several histories.* choose one with --history/);
    expect(history.fetch(undefined, old.history).timeMs).toBeGreaterThan(0);
  });
});

describe('a continuous backup', () => {
  it('makes two requests a minute while nothing is written, and stays young', () => {
    const { rig, history } = following();
    const { calls } = history.store;
    rig.run(121_000);
    expect(history.store.calls - calls).toBe(4);
    for (const id of [1, 2, 3]) expect(ageMsOf(rig, id)).toBeLessThan(1100);
    expect(history.list().filter(({ type }) => type !== 'base')).toMatchObject([{ type: 'span' }]);
    history.store.isDown = true;
    rig.run(60_000);
    expect(ageMsOf(rig, 1)).toBeGreaterThan(29_000);
  });

  it('goes on after its restart and the loss of the node that it was given, without another base', () => {
    const { rig, history, client, archiver } = following();
    archiver.crash();
    fill(client, 'down', 200, 500);
    history.start();
    rig.run(2000);
    rig.crash(1);
    rig.run(3000);
    rig.client().ask('SET after 1');
    rig.run(2000);
    expect([history.eventsOf('base').length, history.eventsOf('gap').length]).toEqual([1, 0]);
    expect(keysOf(history.restore())).toHaveLength(202);
  });

  it('keeps the moments of a short outage of the store', () => {
    const { rig, history, client } = following();
    history.store.isDown = true;
    client.ask('SET during 1');
    rig.run(2000);
    const atMs = history.nowMs;
    client.ask('SET later 1');
    rig.run(8000);
    history.store.isDown = false;
    rig.run(6000);
    expect(keysOf(history.restore(atMs))).toEqual(['during', 'first']);
  });

  it('lets the nodes delete their log in a long outage, and then lists a gap and takes a base', () => {
    const { rig, history, client } = following();
    history.store.isDown = true;
    client.ask('SET during 1');
    rig.run(2000);
    fill(client, 'key', 400, 4000);
    for (const { disk } of rig.machines) {
      const segments = disk.files().filter((path) => path.startsWith('/data/log/'));
      expect(segments.reduce((sum, path) => sum + disk.readRaw(path).length, 0)).toBeLessThan(600 * 1024);
    }
    rig.run(2000);
    history.store.isDown = false;
    rig.run(8000);
    expect(history.list().map(({ type }) => type)).toEqual(['span', 'base', 'gap', 'span', 'base']);
    expect(history.verify()).toEqual([]);
    expect(keysOf(history.restore())).toHaveLength(402);
    history.store.objects.delete(history.store.names('bases/')[1]);
    expect(history.list().at(-1)?.type).toBe('no-base');
    expect(() => history.fetch()).toThrow('has no base in bases/ for the log from');
  });

  it('has no gap where a busy shard makes the idle groups renew their last entries', () => {
    const { rig, history, client } = following();
    rig.operate('SHARD SPLIT INTO 4');
    for (let second = 0; second < 20; second++) {
      fill(client, '{one}', 10, 4000);
      rig.run(1000);
    }
    expect(history.eventsOf('gap')).toEqual([]);
  });

  it('uploads no table twice, even after a restart in the middle of a base', () => {
    const rig = new ShardRig(3);
    const history = new HistoryRig(rig);
    fill(rig.client(), 'key', 150, 2000);
    rig.run(5000);
    const archiver = history.start({ baseEveryMs: 20_000 });
    while (history.store.names('pieces/').length === 0) rig.run(1);
    archiver.crash();
    expect(history.eventsOf('base')).toEqual([]);
    history.start({ baseEveryMs: 20_000 });
    rig.run(40_000);
    const [first, second] = history.eventsOf('base');
    expect(first.uploadedBytes).toBeLessThan(first.bytes);
    expect(second).toMatchObject({ bytes: first.bytes, uploadedBytes: 0 });
  });

  it('keeps all moments of the set time and little more, also when two run', () => {
    const settings = { baseEveryMs: 5000, keepMs: 12_000, graceMs: 4000 };
    const { rig, history, client, archiver } = following(settings);
    const second = history.start(settings);
    const written: number[] = [];
    for (let at = 0; at < 40; at++) {
      client.ask(`MSET count ${at} filler ${String(at).repeat(20_000)}`);
      written.push(history.nowMs);
      rig.run(1000);
    }
    const nowMs = history.nowMs;
    const [oldest] = history.list();
    expect(nowMs - oldest.timeMs).toBeGreaterThanOrEqual(12_000);
    expect(nowMs - oldest.timeMs).toBeLessThan(30_000);
    expect(history.store.names('log/').length).toBeLessThan(2 * 30);
    expect(Number(history.restore(written[30]).client().ask('GET count'))).toBeGreaterThanOrEqual(28);
    const used = history.eventsOf('base').reduce((sum, { uploadedBytes }) => sum + uploadedBytes, 0);
    const stored = history.store.names('pieces/').map((name) => history.store.objects.get(name)?.length ?? 0);
    expect(stored.reduce((sum, bytes) => sum + bytes)).toBeLessThan(used);
    expect(history.ends).toEqual([]);
    for (const process of [archiver, second]) process.crash();
    expect(history.verify()).toEqual([]);
  });

  it('reports no missing object after a gap and a pruning that has deleted only the bases', () => {
    const { rig, history, client, archiver } = following({ baseEveryMs: 2000 });
    for (let at = 0; at < 8; at++) {
      client.ask(`SET count ${at}`);
      rig.run(1000);
    }
    archiver.crash();
    fill(client, 'key', 400, 4000);
    history.start();
    rig.run(5000);
    expect(history.eventsOf('gap')).toHaveLength(1);
    // An earlier pruning has deleted the first base and its log, and this one the second base.
    const [first, second] = history.eventsOf('base').map(({ base }) => base);
    const logs = history.store.names('log/').slice(0, second.firstSequence - 1);
    expect(logs).not.toEqual([]);
    for (const name of [baseName(first), ...logs, baseName(second)]) history.store.objects.delete(name);
    history.store.objects.set(deletingName(history.nowMs), new Uint8Array(0));
    expect(history.verify()).toEqual([]);
  });

  it('keeps the parts of a cut that is being stored, though they bear the old time of the moment before', () => {
    const { history, archiver } = following();
    archiver.crash();
    const [{ log }] = history.eventsOf('stored').slice(-1);
    const next = { timeMs: log.timeMs + 1, sequence: log.sequence + 1, previousWriter: log.writer };
    const part = logName({ ...log, ...next, isMoment: false });
    history.store.objects.set(part, new Uint8Array(0));
    history.prune(log.timeMs + 1000);
    expect(history.store.names('log/')).toContain(part);
  });

  it('takes its first base from another replica if one cannot open a table', () => {
    const rig = new ShardRig(3);
    rig.client().ask('SET first 1');
    for (const { id, disk } of rig.machines.filter(({ id }) => id !== rig.leader())) {
      rig.client(id).pipeline('GET first', 'FLUSH');
      rig.run(500);
      for (const path of disk.files()) if (path.includes('/tables/table-')) disk.loseName(path);
    }
    const history = new HistoryRig(rig);
    history.start();
    rig.run(3000);
    expect(history.ends).toEqual([]);
    expect(
      history
        .eventsOf('trouble')
        .map(({ error }) => error?.message)
        .join(),
    ).toContain('ENOENT');
    expect(keysOf(history.restore())).toEqual(['first']);
  });

  it('deletes nothing because its clock is a year ahead', () => {
    const { rig, history, archiver } = following();
    archiver.crash();
    const before = history.store.names();
    history.start({ baseEveryMs: 1000, keepMs: 60_000 }, 365 * 86_400_000);
    rig.run(5000);
    expect(history.eventsOf('pruned').length).toBeGreaterThan(0);
    expect(history.store.names()).toEqual(expect.arrayContaining(before));
  });

  it.each([3_600_000, -600_000])(
    "names its moments by the nodes' clock if its own is %i ms off",
    (offsetMs) => {
      const { rig, history, client, archiver } = following();
      archiver.crash();
      history.start({}, offsetMs);
      client.ask('SET second 2');
      rig.run(3000);
      const atMs = history.nowMs;
      client.ask('FLUSHALL');
      rig.run(2000);
      expect(history.eventsOf('clock')).toHaveLength(1);
      expect(keysOf(history.restore(atMs - 1))).toEqual(['first', 'second']);
      expect(keysOf(history.restore(history.nowMs))).toEqual([]);
    },
  );

  it('begins anew after all clocks were an hour ahead', () => {
    const { rig, history, client } = following();
    const jump = (ms: number): void => {
      for (const { clock } of rig.machines) clock.jumpWallMs(ms);
      client.ask(`SET after${ms} 1`);
      rig.run(3000);
    };
    jump(3_600_000);
    jump(-3_600_000);
    rig.run(2000);
    expect(history.eventsOf('gap')).toMatchObject([{ why: 'the clock has been set back' }]);
    expect(() => history.fetch()).toThrow(/several histories/);
    const [name] = history.names().filter((one) => history.fetch(undefined, one).timeMs < history.nowMs);
    expect(keysOf(history.restore(undefined, 'server', name))).toEqual([
      'after-3600000',
      'after3600000',
      'first',
    ]);
  });

  it.each(['', 'pieces/'])('finds that the objects below "%s" are gone, and takes another base', (folder) => {
    const { rig, history } = following();
    for (const name of history.store.names(folder)) history.store.objects.delete(name);
    rig.run(605_000);
    expect(history.eventsOf('gap')).toHaveLength(1);
    expect(keysOf(history.restore())).toEqual(['first']);
  });

  it('does not wait for the log of a replica that is cut off', () => {
    const { rig, history, archiver } = following();
    archiver.crash();
    const off = rig.leader() === 3 ? 2 : 3;
    for (const other of [1, 2, 3]) {
      rig.network.block(`node${off}`, `node${other}`);
      rig.network.block(`node${other}`, `node${off}`);
    }
    fill(rig.client(1), 'key', 200, 4000);
    history.start();
    rig.run(15_000);
    expect(history.eventsOf('base')).toHaveLength(2);
  });

  it('has a moment before each drop that it has missed', () => {
    const { rig, history, client, archiver } = following();
    archiver.crash();
    client.pipeline('DROP other', 'SET precious 1', 'FLUSHALL');
    history.start();
    rig.run(2000);
    const drop = history.list().findLast(({ type }) => type === 'drop');
    expect(keysOf(history.restore(drop?.timeMs))).toEqual(['first', 'precious']);
  });

  it('keeps up with a store that takes longer than the time between moments', () => {
    const { rig, history, client } = following();
    history.store.latencyMsMax = 3000;
    for (let at = 0; at < 120; at++) {
      client.ask(`SET count ${at}`);
      rig.run(1000);
    }
    expect(ageMsOf(rig, 1)).toBeLessThan(10_000);
  });

  it('keeps moments from all of a long outage of the store', () => {
    const { rig, history, client } = following({ intervalMs: 100 });
    const fromMs = history.nowMs;
    history.store.isDown = true;
    for (let at = 0; at < 1200; at++) {
      client.ask(`SET count ${at}`);
      rig.run(100);
    }
    history.store.isDown = false;
    rig.run(15_000);
    for (const atMs of [fromMs + 10_000, fromMs + 60_000])
      expect(atMs - history.fetch(atMs).timeMs).toBeLessThan(1500);
  });

  it('ends at once if its user may not read all keys', () => {
    const rig = new ShardRig(3);
    rig.client().ask('ACL SETUSER default resetkeys ~some*');
    rig.run(500);
    const history = new HistoryRig(rig);
    history.start();
    rig.run(500);
    expect(String(history.ends[0])).toContain('a user who may read all keys');
  });
});

it('a single backup of shards ends, and has what was acknowledged before it', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 4');
  fill(rig.client(), 'key', 20, 10);
  const history = new HistoryRig(rig);
  history.start(null);
  rig.run(3000);
  expect(history.ends).toEqual([null]);
  expect(keysOf(history.restore())).toHaveLength(20);
});
