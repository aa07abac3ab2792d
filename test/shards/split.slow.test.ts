import { describe, expect, it } from 'vitest';
import { keysIn } from '../../src/kv/records/collections.ts';
import { userRange } from '../../src/kv/records/key_space.ts';
import { keyIn, ShardRig } from './rig.ts';

const KEYS = Array.from({ length: 300 }, (_none, at) => `key${at}`);

function filled(nodes = 3, options = {}): ShardRig {
  const rig = new ShardRig(nodes, options);
  rig.client().pipeline(...KEYS.map((key) => `SET ${key} v-${key}`));
  return rig;
}

function expectAllKeys(rig: ShardRig): void {
  for (const { id } of rig.machines.filter(({ node }) => node !== null)) {
    const client = rig.client(id);
    expect(client.pipeline(...KEYS.map((key) => `GET ${key}`))).toEqual(KEYS.map((key) => `v-${key}`));
    expect(client.ask('KEYS key*')).toEqual(KEYS.toSorted());
  }
}

function replicasByNode(rig: ShardRig): number[] {
  return rig.machines.map(
    ({ node }) => node?.internals.shards.map.all.filter(({ hosted }) => hosted !== null).length ?? 0,
  );
}

describe('a split', () => {
  it('keeps every key, and then stores each in one shard only', () => {
    const rig = filled();
    rig.operate('SHARD SPLIT INTO 4');
    expect(
      rig
        .client()
        .shards()
        .map(({ slots }) => slots),
    ).toEqual(['0-4095', '4096-8191', '8192-12287', '12288-16383']);
    expectAllKeys(rig);
    rig.run(500);
    for (const { node } of rig.machines) {
      const stored = [...(node?.groups.values() ?? [])].map(({ store }) => keysIn(store, userRange).length);
      // The first group keeps only the settings.
      expect(stored[0]).toBe(1);
      expect(stored.slice(1).reduce((sum, count) => sum + count)).toBe(KEYS.length);
    }
  });

  it('works on a standalone node', () => {
    const rig = filled(1);
    rig.operate('SHARD SPLIT INTO 3');
    expectAllKeys(rig);
  });

  it('survives a power cut of all nodes at any moment', () => {
    for (let afterMs = 400; afterMs < 900; afterMs += 23) {
      const rig = filled();
      expect(rig.client().ask('SHARD SPLIT INTO 3')).toBe('OK');
      rig.run(afterMs);
      for (const { id } of rig.machines) rig.crash(id);
      for (const { id } of rig.machines) rig.boot(id);
      rig.leader();
      rig.settle();
      expect(rig.client().shards()).toHaveLength(3);
      expectAllKeys(rig);
    }
  });

  it('keeps revisions, expiry and a WATCH from before it', () => {
    const rig = filled();
    const [client, watcher] = [rig.client(1), rig.client(2)];
    const [low, high] = [keyIn(0, 2), keyIn(1, 2)];
    client.pipeline(`SET ${low} a PX 20000`, `SET ${high} b PX 20000`);
    const revisions = client.pipeline(`GETREV ${low}`, `GETREV ${high}`);
    watcher.ask(`WATCH ${high}`);
    rig.operate('SHARD SPLIT INTO 2');
    expect(client.pipeline(`GETREV ${low}`, `GETREV ${high}`)).toEqual(revisions);
    expect(watcher.pipeline('MULTI', `APPEND ${high} c`, 'EXEC')[2]).toEqual([2]);
    expect(client.ask(`GETREV ${high}`)[0]).toBeGreaterThan(revisions[1][0]);
    rig.run(20_000);
    expect(client.ask(`MGET ${low} ${high}`)).toEqual([null, null]);
  });

  it('does not abort a transaction with a scan, whose watched key it has just moved', () => {
    const rig = filled();
    // The first step of a split gives all keys to one shard.
    rig.shardsOf(1).first.router.route([{ type: 'shard-split', at: 0 }], () => {});
    rig.run(2000);
    const leaders = [rig.leader(), rig.client().shards()[0].leader];
    const [id] = [1, 2, 3].filter((node) => !leaders.includes(node));
    const [watcher, high] = [rig.client(id), keyIn(1, 2)];
    watcher.pipeline(`SET ${high} a`, `WATCH ${high}`, 'MULTI', `KEYS ${high}`, `APPEND ${high} b`);
    // The node misses the split, so it sends the transaction to the shard that had all keys.
    rig.machine(id).process.pause();
    watcher.send('EXEC');
    expect(rig.client(leaders[0]).ask('SHARD SPLIT INTO 2')).toBe('OK');
    rig.run(2000);
    expect(rig.shardsOf(leaders[1]).map.all[0].state).toMatchObject({ end: 8192, sweepFrom: null });
    rig.machine(id).process.resume();
    expect(watcher.next()).toEqual([[high], 2]);
  });

  it.each([
    ['its log', {}],
    ['snapshots', { snapshots: { logTailEntries: 0 } }],
  ])('reaches a node that was down meanwhile, by %s', (_how, options) => {
    const rig = filled(3, options);
    rig.crash(3);
    rig.leader();
    rig.operate('SHARD SPLIT INTO 4');
    for (const id of [1, 2]) rig.client(id).pipeline('SHARD SET DEAD-MS 0', 'FLUSH');
    rig.run(500);
    rig.boot(3);
    rig.run(5000);
    expect(replicasByNode(rig)).toEqual([4, 4, 4]);
    rig.crash(1);
    rig.run(2000);
    expect(rig.client(3).ask('MSET a 1 b 2 c 3 d 4')).toBe('OK');
    expectAllKeys(rig);
  });

  it('is preceded by a count of the scripts that it might break', () => {
    const client = new ShardRig(1).client();
    const run = (body: string, ...keys: string[]) => client.ask(['EVAL', body, `${keys.length}`, ...keys]);
    run("return redis.call('MGET', KEYS[1], '{t}other')", '{t}one');
    expect(client.fields('INFO').cross_slot_scripts).toBe('0');
    run('return 1', 'a', 'b');
    run("return redis.call('GET', 'undeclared')");
    run("return redis.call('KEYS', '*')", 'a');
    expect(client.fields('INFO').cross_slot_scripts).toBe('3');
  });

  it('happens by itself above a size, and stops once the shards are below it', () => {
    const rig = filled(3, { store: { memtableBytes: 1 << 14, blockBytes: 512 } });
    const client = rig.client();
    client.pipeline(...KEYS.map((key) => `SET big-${key} ${'x'.repeat(1000)}`), 'FLUSH');
    expect(client.ask('SHARD SET SPLIT-BYTES 100000')).toBe('OK');
    rig.run(30_000);
    const shards = client.shards();
    expect(shards.length).toBeGreaterThanOrEqual(4);
    expect(shards.length).toBeLessThanOrEqual(8);
    expectAllKeys(rig);
  });
});

describe('the balancer', () => {
  it('spreads replicas and leaders, fills a new node and empties a drained one', () => {
    const rig = filled(5);
    rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 10');
    rig.run(3000);
    expect(replicasByNode(rig)).toEqual([6, 6, 6, 6, 6]);
    const leaders = rig
      .client()
      .shards()
      .map(({ leader }) => leader);
    for (const id of [1, 2, 3, 4, 5])
      expect(leaders.filter((leader) => leader === id).length).toBeLessThanOrEqual(3);
    rig.addNode();
    rig.settle();
    rig.run(3000);
    expect(replicasByNode(rig)).toEqual([5, 5, 5, 5, 5, 5]);
    expect(rig.client().ask('MEMBER REMOVE 2')).toMatch(/drain it first/);
    rig.operate('MEMBER DRAIN 2');
    rig.run(3000);
    expect(replicasByNode(rig)[1]).toBe(0);
    expect(
      rig
        .machine(2)
        .disk.files()
        .filter((path) => /shard-\d+\/tables/.test(path)),
    ).toEqual([]);
    expectAllKeys(rig);
    expect(rig.client().ask('MEMBER REMOVE 2')).toBe(2);
  });

  it('moves a replica away and back', () => {
    const rig = filled(4);
    rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 2');
    const { voters } = rig.client().shards()[1];
    const [from, to] = [voters[0], [1, 2, 3, 4].find((id) => !voters.includes(id))];
    for (const [one, other] of [
      [from, to],
      [to, from],
    ]) {
      rig.operate(`SHARD MOVE 8192 ${one} ${other}`);
      rig.run(3000);
      expect(rig.client().shards()[1].voters.toSorted()).toEqual([...voters.slice(1), other].sort());
      expect(rig.shardsOf(one as number).map.all[1].hosted).toBeNull();
      expectAllKeys(rig);
    }
  });

  it('rebuilds the replicas of a node that stays dead', () => {
    const rig = filled(4);
    rig.operate('SHARD SET REPLICAS 3', 'SHARD SET DEAD-MS 5000', 'SHARD SPLIT INTO 4');
    rig.crash(4);
    rig.run(3000);
    expect(
      rig
        .client()
        .shards()
        .some(({ state }) => state === 'degraded'),
    ).toBe(true);
    rig.run(8000);
    expect(
      rig
        .client()
        .shards()
        .map(({ voters }) => voters.toSorted()),
    ).toEqual(Array(4).fill([1, 2, 3]));
    rig.boot(4);
    rig.run(5000);
    expect(replicasByNode(rig)[3]).toBe(0);
    expectAllKeys(rig);
  });
});

describe('idle shards', () => {
  it('send nothing of their own, and elect new leaders within a second of a crash', () => {
    const rig = filled();
    rig.operate('SHARD SPLIT INTO 12');
    rig.run(3000);
    for (const { id } of rig.machines)
      expect(rig.shardsOf(id).map.all.every(({ hosted }) => hosted?.replica.isAsleep)).toBe(true);
    const terms = () => rig.shardsOf(1).map.all.map(({ hosted }) => hosted?.replica.raft.term);
    const before = terms();
    rig.run(30_000);
    expect(terms()).toEqual(before);
    rig.crash(3);
    rig.run(1000);
    for (const { leader } of rig.shardsOf(1).map.all) expect([1, 2]).toContain(leader);
    expectAllKeys(rig);
  });

  it('elect new leaders when the old one restarts faster than anybody notices', () => {
    const rig = filled();
    rig.operate('SHARD SPLIT INTO 6');
    rig.run(3000);
    rig.kill(3);
    rig.boot(3);
    rig.run(2000);
    const led = rig.machines.flatMap(({ id }) => rig.shardsOf(id).map.all.filter(({ isLeader }) => isLeader));
    expect(led).toHaveLength(6);
  });

  it('do not keep the log from shrinking', () => {
    const rig = filled(4, { snapshots: { logBytesMax: 1 << 18 } });
    rig.operate('SHARD SET REPLICAS 2', 'SHARD SPLIT INTO 8');
    const client = rig.client();
    // The leader of group 1 gets none of the writes, so its own log gives it no reason to append.
    const hot = rig.shardsOf(1).map.ofKey(Buffer.from('hot')).report?.voters;
    expect(client.ask(`MEMBER TRANSFER ${[1, 2, 3].find((id) => !hot?.includes(id))}`)).toBe('OK');
    for (let round = 0; round < 300; round++) {
      client.ask(`SET hot ${'x'.repeat(7000)}`);
      rig.run(20);
    }
    rig.run(3000);
    for (const { node } of rig.machines) expect(node?.groupLog.storedBytes).toBeLessThan(1 << 19);
  });
});

describe('a shard without a majority', () => {
  it('takes only its own keys down, and says which', () => {
    const rig = filled(7);
    rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 2');
    const [low, high] = rig.client().shards();
    const victims = high.voters.filter((id) => !low.voters.includes(id)).slice(0, 2);
    for (const id of victims) rig.crash(id);
    rig.run(3000);
    const client = rig.client();
    expect(client.ask(`SET ${keyIn(0, 2)} 1`)).toBe('OK');
    expect(client.ask(`SET ${keyIn(1, 2)} 1`)).toMatch(/no leader in shard 8192 \(slots 8192-16383\)/);
    expect(client.fields('INFO')).toMatchObject({ ready: 'yes', shards_without_leader: '8192' });
  });
});
