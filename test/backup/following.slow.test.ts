/** The follower, on a simulated cluster. The simulator's world has it amid all faults. */
import { describe, expect, it, vi } from 'vitest';
import { readCheckpoint } from '../../src/backup/follower/checkpoint.ts';
import type { FollowerEvent } from '../../src/backup/follower/follower.ts';
import { parseLogName } from '../../src/backup/history/names.ts';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { unpackEntries } from '../../src/wire/backup/history_transfer.ts';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';
import { FollowerRig } from './follower_rig.ts';
import { HistoryRig } from './history_rig.ts';

const SHORT_LOG = { snapshots: { logBytesMax: 200_000, logTailEntries: 10 } };

function fill(client: ShardClient, prefix: string, count: number, bytes: number): void {
  for (let at = 0; at < count; at++) expect(client.ask(`SET ${prefix}${at} ${'x'.repeat(bytes)}`)).toBe('OK');
}

/** Stores the first log object again, as a backup would whose clock is years ahead. */
function copyToFuture({ store }: HistoryRig): void {
  const [old] = store.names('log/');
  const future = old
    .replace(/^log\/0\d/, 'log/09')
    .replaceAll(parseLogName(old)?.writer ?? '', 'f'.repeat(12));
  store.objects.set(future, store.objects.get(old) ?? new Uint8Array());
}

function prepared(kind: 'cluster' | 'history', options: Partial<NodeOptions> = SHORT_LOG) {
  const rig = new ShardRig(3, options);
  const client = rig.client(1);
  client.ask('SET first 1');
  const history = new HistoryRig(rig);
  const archiver = kind === 'history' ? history.start() : null;
  if (archiver !== null) rig.run(3000);
  const side = new FollowerRig(rig);
  const source = () => (kind === 'cluster' ? side.cluster() : side.history(history.store));
  side.run(side.open(source()).takeBase());
  return { rig, client, history, archiver, side, source };
}

describe.each(['cluster', 'history'] as const)('a follower of a %s', (kind) => {
  it('goes on through a split and a failover, and leaves nothing open', () => {
    const { rig, client, side } = prepared(kind);
    expect(side.get('first')).toBe('1');
    rig.operate('SHARD SPLIT INTO 3');
    client.ask('MSET a 1 b 2 c 3');
    rig.crash(2);
    rig.run(3000);
    client.ask('SET a 4');
    expect(side.catchUp()).toBe('current');
    expect(['a', 'b', 'c', 'first'].map((key) => side.get(key))).toEqual(['4', '2', '3', '1']);
    side.run(side.follower.checkpoint());
    side.follower.close();
    rig.run(1000);
    expect(side.machine.process.holdings).toMatchObject({ files: 0, connections: 0, timers: 0 });
  });

  it('reopens at its checkpoint after a power cut, and reaches its last moment without the source', () => {
    const { rig, client, history, side, source } = prepared(kind);
    client.ask('SET a 1');
    side.catchUp();
    side.run(side.follower.checkpoint());
    rig.operate('SHARD SPLIT INTO 2');
    fill(client, 'key', 30, 4000);
    client.ask('SET a 2');
    side.catchUp();
    const { positions } = side.follower.moment ?? {};
    side.crash();
    for (const { id } of rig.machines) rig.crash(id);
    history.store.isDown = true;
    const follower = side.open(source());
    expect([side.get('a'), follower.replay?.groups.size]).toEqual(['1', 1]);
    while (follower.hasStoredMoments) side.run(follower.next());
    expect([side.get('a'), follower.moment?.positions]).toEqual(['2', positions]);
    const { group, index } = positions?.at(-1) ?? { group: 0, index: 0 };
    const run = side.run(follower.readLog(group, index - 3));
    expect(run && unpackEntries(run.entries, run.firstIndex).at(3)?.index).toBe(index);
    expect(side.run(follower.readLog(group, index + 1))).toBeNull();
    expect(side.run(follower.next(10_000))).toBe('none');
    expect(follower.status().lagMs).toBeGreaterThan(10_000);
    expect(follower.status().trouble).not.toBeNull();
  });

  it('reports a gap, and keeps its old copy until a new base is complete', () => {
    const { rig, client, history, archiver, side, source } = prepared(kind);
    side.crash();
    archiver?.crash();
    fill(client, 'key', 200, 4000);
    if (archiver !== null) history.start();
    rig.run(5000);
    const follower = side.open(source());
    expect(side.catchUp()).toBe('gap');
    const old = follower.replay;
    side.run(follower.takeBase(), () => {
      if (follower.replay === old) expect([side.get('first'), side.get('key199')]).toEqual(['1', null]);
    });
    expect(side.get('key199')).toHaveLength(4000);
    expect(side.machine.disk.files().filter((path) => path.includes('copy-1'))).toEqual([]);
    client.ask('SET after 1');
    side.catchUp();
    expect(side.get('after')).toBe('1');
  });

  it('stops for a full disk, and goes on once there is space', () => {
    const { client, side } = prepared(kind);
    side.machine.disk.fill(0);
    fill(client, 'key', 10, 4000);
    expect(() => side.catchUp()).toThrow('ENOSPC');
    side.machine.disk.restoreSpace();
    side.wait(6000);
    side.catchUp();
    expect(side.get('key9')).toHaveLength(4000);
  });
});

describe('a follower', () => {
  it('changes between a cluster and its history without a new base', () => {
    const { client, history, side } = prepared('history');
    for (const [at, source] of [() => side.cluster(), () => side.history(history.store)].entries()) {
      client.ask(`SET a ${at}`);
      side.follower.useSource(source());
      expect([side.catchUp(), side.get('a')]).toEqual(['current', `${at}`]);
    }
  });

  it('changes to the chain of another backup when its own has stopped', () => {
    const rig = new ShardRig(3);
    const [client, history, side] = [rig.client(), new HistoryRig(rig), new FollowerRig(rig)];
    const archivers = [history.start(), history.start()];
    rig.run(3000);
    side.run(side.open(side.history(history.store)).takeBase());
    for (const [at, archiver] of archivers.entries()) {
      archiver.crash();
      client.ask(`SET a ${at}`);
      expect([side.catchUp(), side.get('a')]).toEqual(['current', `${at}`]);
      history.start();
      rig.run(3000);
    }
  });

  it.each(['no', 'an old'])('finds a chain of clocks that were set back, with %s later name', (later) => {
    const { rig, client, history, archiver, side } = prepared('history');
    archiver?.crash();
    rig.run(1000);
    if (later !== 'no') copyToFuture(history);
    client.ask('SET a 1');
    for (const { clock } of rig.machines) clock.jumpWallMs(-3_600_000);
    history.start({}, -3_600_000);
    expect(() => side.catchUp(100_000)).toThrow('several histories of this cluster');
  });

  it('asks for a history, and does not wait for a base, if another line has later names', () => {
    const { rig, client, history, archiver, side, source } = prepared('history');
    side.crash();
    archiver?.crash();
    for (const stepMs of [-3_600_000, 3_600_000]) {
      rig.run(1000);
      fill(client, 'key', 100, 4000);
      for (const { clock } of rig.machines) clock.jumpWallMs(stepMs);
      const next = history.start({}, Math.min(stepMs, 0));
      rig.run(3000);
      next.crash();
    }
    side.open(source());
    expect(() => side.catchUp(20_000)).toThrow('several histories of this cluster');
  });

  it('does not take itself for current if the object with the latest name is an old one', () => {
    const { rig, client, history, archiver, side, source } = prepared('history');
    side.crash();
    archiver?.crash();
    copyToFuture(history);
    fill(client, 'key', 100, 4000);
    rig.run(1000);
    history.start();
    rig.run(3000);
    side.open(source());
    expect(side.catchUp(20_000)).toBe('gap');
  });

  it('begins at a moment of the past, and then has each later one', () => {
    const { rig, client, history, side } = prepared('history');
    const times = ['1', '2', '3'].map((value) => {
      client.ask(`SET a ${value}`);
      rig.run(2000);
      return history.nowMs;
    });
    const follower = side.open(side.history(history.store, times[0]), { directory: '/other' });
    side.run(follower.takeBase());
    const seen = new Set([side.get('a')]);
    while (side.run(follower.next(1000)) === 'moment') seen.add(side.get('a'));
    expect([...seen]).toEqual(['1', '2', '3']);
  });

  it('takes no object for lost that was stored behind a running listing', () => {
    const { rig, client, history, side } = prepared('history');
    for (const value of ['1', '2', '3']) {
      client.ask(`SET a ${value}`);
      rig.run(1500);
    }
    const { store, nowMs } = history;
    const late = store.names('log/').at(-2);
    const names = store.names.bind(store);
    store.pageNames = 1000;
    let isPassed = false;
    vi.spyOn(store, 'names').mockImplementation((folder) => {
      const isHidden = folder === 'log/' && !isPassed;
      isPassed ||= isHidden;
      return names(folder).filter((name) => !isHidden || name !== late);
    });
    side.follower.close();
    side.run(side.open(side.history(store, nowMs), { directory: '/other' }).takeBase());
    expect([isPassed, side.get('a')]).toEqual([true, '3']);
  });

  it('names a missing object, and applies nothing after it', () => {
    const { rig, client, history, side, source } = prepared('history');
    side.crash();
    for (const value of ['1', '2', '3']) {
      client.ask(`SET a ${value}`);
      rig.run(1500);
    }
    history.store.objects.delete(history.store.names('log/').at(-2) ?? '');
    side.open(source());
    expect(() => side.catchUp()).toThrow(/log\/.* is missing/);
    expect(side.get('a')).toBe('1');
  });

  it('waits for the end of a moment that is stored in parts', () => {
    const { rig, client, history, archiver, side, source } = prepared('history');
    side.crash();
    client.ask('SET a 1');
    rig.run(1500);
    archiver?.crash();
    const name = history.store.names('log/').at(-1) ?? '';
    history.store.objects.set(`${name}.part`, history.store.objects.get(name) ?? new Uint8Array());
    history.store.objects.delete(name);
    const follower = side.open(source());
    expect([side.run(follower.next(10_000)), follower.status().trouble]).toEqual(['none', null]);
  });

  it('applies a long log while it fetches the rest, and shows its progress', () => {
    const { rig, client, side, source } = prepared('cluster', {});
    side.crash();
    fill(client, 'key', 8, 500_000);
    rig.run(6000);
    const shares: number[] = [];
    const onEvent = (event: FollowerEvent) => event.type === 'progress' && shares.push(event.done / event.of);
    const follower = side.open(source(), { onEvent });
    side.run(follower.next());
    expect([side.get('key0')?.length, side.get('key7')]).toEqual([500_000, null]);
    side.catchUp();
    expect([shares.some((share) => share > 0), follower.status().progress]).toEqual([true, null]);
  });

  it.each([
    ['waits at its start for the base after a gap', 'runs', 4000],
    ['begins before a gap whose backup has ended without a base', 'ends', undefined],
  ])('%s', (_name, backup, bytes) => {
    const { rig, client, history, archiver, side, source } = prepared('history');
    side.crash();
    archiver?.crash();
    fill(client, 'key', 100, 4000);
    rig.run(10_000);
    const second = history.start();
    rig.run(5000);
    if (backup === 'ends') second.crash();
    const name = history.store.names('bases/')[1];
    const base = history.store.objects.get(name) ?? new Uint8Array();
    history.store.objects.delete(name);
    if (backup === 'ends') rig.run(76_000);
    const follower = side.open(source(), { directory: '/other' });
    side.run(follower.takeBase(), () => {
      if (follower.status().trouble?.error.message.includes('has no base'))
        history.store.objects.set(name, base);
    });
    expect([side.get('first'), side.get('key99')?.length]).toEqual(['1', bytes]);
  });

  it('takes its base from another replica if a table is damaged', () => {
    const { rig, client, side, source } = prepared('cluster', { store: { scrubBytesPerSecond: 0 } });
    fill(client, 'key', 20, 4000);
    client.ask('FLUSH');
    // A new source knows only this node.
    const { disk } = rig.machine(1);
    for (const path of disk.files().filter((name) => name.includes('/table-')))
      disk.flipByte(path, disk.sizeOf(path) >> 1);
    side.run(side.open(source(), { directory: '/other' }).takeBase());
    for (let at = 0; at < 20; at++) expect(side.get(`key${at}`)).toHaveLength(4000);
  });

  it('fetches only once after a new base has failed', () => {
    const { rig, side } = prepared('cluster');
    side.machine.disk.failRead({ after: 1 });
    expect(() => side.run(side.follower.takeBase())).toThrow('CHECKPOINT');
    side.follower.close();
    rig.run(1000);
    expect(side.machine.process.holdings).toMatchObject({ files: 0, connections: 0, timers: 0 });
  });

  it('applies later moments during a checkpoint, which has none of them', () => {
    const { rig, client, side, source } = prepared('cluster', {});
    rig.operate('SHARD SPLIT INTO 2');
    client.ask('MSET a 1 b 1');
    side.catchUp();
    const { positions } = side.follower.moment ?? {};
    // These fill more than one memtable.
    fill(client, 'key', 40, 4000);
    client.ask('MSET a 2 b 2');
    side.wait(1000);
    side.machine.disk.setSlowness(100);
    side.run(side.follower.beginCheckpoint());
    side.run(side.follower.next(0));
    const files = side.machine.disk.attach(side.machine.process);
    expect(side.follower.moment?.positions).not.toEqual(positions);
    expect(readCheckpoint(files, '/follower')?.moment.positions).not.toEqual(positions);
    side.catchUp();
    side.wait(20_000);
    side.crash();
    expect(side.open(source()).moment?.positions).toEqual(positions);
    expect(['a', 'b', 'key0'].map((key) => side.get(key))).toEqual(['1', '1', null]);
  });

  it('reports a checkpoint that has failed in the background, and waits for the next', () => {
    const { client, side, source } = prepared('cluster');
    client.ask('SET a 1');
    side.catchUp();
    side.machine.disk.fill(0);
    side.run(side.follower.beginCheckpoint());
    side.wait(5000);
    expect(() => side.run(side.follower.next(0))).toThrow('ENOSPC');
    expect(() => side.run(side.follower.beginCheckpoint())).toThrow('ENOSPC');
    side.machine.disk.restoreSpace();
    side.wait(6000);
    side.run(side.follower.beginCheckpoint());
    side.crash();
    side.open(source());
    expect(side.get('a')).toBe('1');
  });

  it('keeps its checkpoint if it is closed before the next', () => {
    const { side, source } = prepared('cluster');
    side.follower.close();
    expect(() => side.run(side.follower.checkpoint())).toThrow('closed');
    side.open(source());
    expect(side.get('first')).toBe('1');
  });

  it('keeps up with busy shards from 300 ms away, and hardly delays their writes', () => {
    const { rig, side } = prepared('cluster', {});
    rig.operate('SHARD SPLIT INTO 8');
    for (const { id } of rig.machines) {
      rig.network.delay('follower', `node${id}`, 150_000);
      rig.network.delay(`node${id}`, 'follower', 150_000);
    }
    side.catchUp();
    const writers = Array.from({ length: 4 }, (_none, at) => ({
      client: rig.client(1 + (at % 3)),
      waitedMs: 0,
    }));
    for (const [at, { client }] of writers.entries()) client.send(`INCR key${at}`);
    let longestMs = 0;
    const write = (): void => {
      for (const [at, writer] of writers.entries()) {
        longestMs = Math.max(longestMs, ++writer.waitedMs);
        if (writer.client.poll() === undefined) continue;
        writer.waitedMs = 0;
        writer.client.send(`INCR key${at}`);
      }
    };
    for (let moments = 0; moments < 2; moments++)
      expect(side.run(side.follower.next(4000), write)).toBe('moment');
    expect(side.follower.status().lagMs).toBeLessThan(1500);
    expect(longestMs).toBeLessThan(40);
  });

  it('puts off the commits of busy shards at most once a second', () => {
    const { rig, client, side } = prepared('cluster', {});
    rig.operate('SHARD SPLIT INTO 3');
    // The other two nodes commit while a cut waits for the third, so writes overtake every cut.
    for (const near of ['node1', 'node2']) rig.network.delay('node3', near, 8000);
    const shard = client.shards().findIndex(({ leader }) => leader === 1);
    const { hosted } = rig.shardsOf(1).map.all[shard];
    if (hosted === null) throw new Error('a leader hosts its shard');
    const limits = vi.spyOn(hosted.replica, 'limitCommit');
    const beganMs = side.clock.wallMs();
    for (let step = 0; step < 1500; step++) {
      client.send(`SET ${keyIn(shard, 3)} ${step}`);
      rig.run(2);
    }
    while (side.follower.hasStoredMoments) side.run(side.follower.next());
    expect(limits.mock.calls.filter(([index]) => index !== null).length).toBeOneOf([2, 3]);
    expect(side.follower.moment?.timeMs).toBeGreaterThan(beganMs + 1500);
  });

  it('finds a new member that leads, though the node that it was given is gone', () => {
    const { rig, side } = prepared('cluster', {});
    for (const { id } of rig.machines) rig.network.block('follower', `node${id}`);
    const added = rig.addNode();
    rig.crash(1);
    rig.run(3000);
    const client = rig.client(added);
    expect([client.ask(`MEMBER TRANSFER ${added}`), client.ask('SET a 1')]).toEqual(['OK', 'OK']);
    for (const { id } of rig.machines) rig.network.unblock('follower', `node${id}`);
    side.catchUp();
    expect(side.get('a')).toBe('1');
  });

  it('refuses the history of another cluster', () => {
    const { side } = prepared('cluster');
    const other = new ShardRig(1);
    other.run(1234);
    const history = new HistoryRig(other);
    history.start();
    other.run(3000);
    side.crash();
    side.open(side.history(history.store));
    expect(() => side.catchUp()).toThrow('belongs to another cluster');
  });
});
