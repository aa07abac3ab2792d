/** At its cluster port a node answers as one master of a Redis Cluster, and at its first port for the whole cluster. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { keyIn, ShardClient, ShardRig } from './rig.ts';

const CLUSTER_PORT = 10_000;
const NODES = [1, 2, 3];
const KEYS = Array.from({ length: 60 }, (_none, at) =>
  at % 2 === 0 ? `k${at}` : `session:user:${at}`,
).sort();

const masterOf = (rig: ShardRig, id: number) => new ShardClient(rig, id, CLUSTER_PORT);
const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0);

function fill(rig: ShardRig): void {
  expect(rig.client().ask(['MSET', ...KEYS.flatMap((key) => [key, 'v'])])).toBe('OK');
}

function splitRig(shards = 6): ShardRig {
  const rig = new ShardRig(3, { clusterPort: CLUSTER_PORT });
  rig.operate(`SHARD SPLIT INTO ${shards}`);
  fill(rig);
  return rig;
}

function scan(client: ShardClient, from = '0'): string[] {
  const [cursor, keys] = client.ask(`SCAN ${from} COUNT 4`);
  return cursor === '0' ? keys : [...keys, ...scan(client, cursor)];
}

function advertisedPorts(client: ShardClient): number[] {
  const rows: [number, number, ...[string, number][]][] = client.ask('CLUSTER SLOTS');
  return [...new Set(rows.flatMap(([, , ...nodes]) => nodes.map(([, port]) => port)))];
}

describe('the masters of a split cluster', () => {
  const rig = splitRig();
  const masters = NODES.map((id) => masterOf(rig, id));

  it('have each key once, while the first port has all', () => {
    const sizes = masters.map((master) => master.ask('DBSIZE'));
    const listed = masters.map((master) => master.ask('KEYS *'));
    expect(Math.min(...sizes)).toBeGreaterThan(0);
    expect(listed.map(({ length }) => length)).toEqual(sizes);
    expect(listed.flat().sort()).toEqual(KEYS);
    expect(masters.map((master) => scan(master))).toEqual(listed);
    for (const [at, master] of masters.entries()) expect(listed[at]).toContain(master.ask('RANDOMKEY'));
    for (const master of masters) master.ask('INFO keyspace');
    rig.run(100);
    expect(masters.map((master) => master.fields('INFO keyspace').db0)).toEqual(
      sizes.map((size) => `keys=${size},expires=0,avg_ttl=0`),
    );
    const plain = rig.client(2);
    expect([plain.ask('DBSIZE'), plain.ask('KEYS *'), scan(plain)]).toEqual([KEYS.length, KEYS, KEYS]);
  });

  it('send a long list of their own keys in pieces', () => {
    const listed = masters.map((master) => master.ask('KEYS *'));
    setTinySizes(['answer-piece-bytes', 'listed-keys-step-records']);
    onTestFinished(() => setTinySizes([]));
    expect(masters.map((master) => master.ask('KEYS *').sort())).toEqual(listed);
  });

  it('advertise their cluster ports at both ports, and redirect only commands of one slot', () => {
    for (const client of [rig.client(1), masterOf(rig, 1)]) {
      expect(advertisedPorts(client)).toEqual([CLUSTER_PORT]);
      expect(client.ask('CLUSTER NODES').match(/ node\d:10000@/g)).toHaveLength(3);
      expect(client.ask('CLUSTER SHARDS').flat(3)).not.toContain(9000);
    }
    const master = masterOf(rig, 1);
    const [foreign] = masters[1].ask('KEYS *');
    expect(master.pipeline('RESET', `GET ${foreign}`)[1]).toMatch(/^-MOVED \d+ node2:10000$/);
    expect(master.ask(['MGET', ...KEYS])).toEqual(KEYS.map(() => 'v'));
    expect([master, rig.client(1)].map((one) => one.fields('INFO').redis_mode)).toEqual([
      'cluster',
      'standalone',
    ]);
  });

  it("miss no key if a master's cursor is used elsewhere, or a plain one at a master", () => {
    const [cursor] = masters[0].ask('SCAN 0 COUNT 4');
    for (const client of [masters[1], rig.client(1)]) expect(scan(client, cursor)).toEqual(KEYS);
    for (const count of [4, 40]) {
      const [next, keys] = rig.client(1).ask(`SCAN 0 COUNT ${count}`);
      expect([...keys, ...scan(masters[0], next)]).toEqual(KEYS);
    }
  });

  it('show a user only its keys', () => {
    expect(masters[0].ask('ACL SETUSER ann on >pw ~session:* +@all')).toBe('OK');
    const own = NODES.map((id) => masterOf(rig, id)).filter((master) => master.ask('AUTH ann pw') === 'OK');
    expect(sum(own.map((master) => master.ask('DBSIZE')))).toBe(KEYS.length / 2);
    expect(own.flatMap((master) => scan(master)).sort()).toEqual(KEYS.slice(KEYS.length / 2));
    expect(own[0].ask('FLUSHDB')).toMatch(/^-NOPERM/);
  });

  it.each(['FLUSHDB', 'FLUSHALL'])('each empty their own slots with %s', (flush) => {
    fill(rig);
    let left = KEYS.length;
    for (const master of masters) {
      left -= master.ask('DBSIZE');
      expect([master.ask(flush), rig.client().ask('DBSIZE')]).toEqual(['OK', left]);
    }
    expect(left).toBe(0);
  });
});

describe('when shards change their leaders', () => {
  it('a scan of one master after the other misses no key, and counts wait for the elections', () => {
    const rig = splitRig();
    const [first, second] = [masterOf(rig, 1), masterOf(rig, 2)];
    const seen = scan(first);
    const [cursor, page] = second.ask('SCAN 0 COUNT 4');
    rig.kill(3);
    rig.run(50);
    expect(first.ask('DBSIZE') + second.ask('DBSIZE')).toBe(KEYS.length);
    expect([...new Set([...seen, ...page, ...scan(second, cursor)])].sort()).toEqual(KEYS);
    rig.kill(2);
    rig.run(2000);
    expect(first.ask('DBSIZE')).toMatch(/^-CLUSTERDOWN no leader in shard/);
  });

  it('a node that leads no shard has no keys', () => {
    const rig = splitRig(2);
    const leaders = rig
      .client()
      .shards()
      .map(({ leader }) => leader);
    const idle = masterOf(rig, NODES.find((id) => !leaders.includes(id)) ?? 0);
    expect(idle.pipeline('DBSIZE', 'KEYS *', 'SCAN 0', 'RANDOMKEY', 'FLUSHALL')).toEqual([
      0,
      [],
      ['0', []],
      null,
      'OK',
    ]);
    expect(idle.ask(`EXISTS ${keyIn(0, 2, 'none')} ${KEYS[0]}`)).toBe(1);
  });
});

describe('an unsplit cluster', () => {
  it('has all keys at each cluster port, and only the subscribers of that node', () => {
    const rig = new ShardRig(3, { clusterPort: CLUSTER_PORT });
    fill(rig);
    const masters = NODES.map((id) => masterOf(rig, id));
    masterOf(rig, 1).pipeline('SUBSCRIBE news', 'PSUBSCRIBE n*', 'SSUBSCRIBE local');
    rig.client(2).ask('SUBSCRIBE news');
    const ask = (line: string) => masters.map((master) => master.ask(line));
    expect(ask('DBSIZE')).toEqual([60, 60, 60]);
    expect(ask('PUBSUB NUMSUB news').map(([, count]) => count)).toEqual([1, 1, 0]);
    expect(ask('PUBSUB SHARDNUMSUB local').map(([, count]) => count)).toEqual([1, 0, 0]);
    expect([ask('PUBSUB NUMPAT'), ask('PUBSUB CHANNELS')]).toEqual([
      [1, 0, 0],
      [['news'], ['news'], []],
    ]);
    expect(rig.client(3).ask('PUBSUB NUMSUB news')).toEqual(['news', 2]);
  });

  it('advertises cluster ports once a rolling restart has given one to every node', () => {
    const rig = new ShardRig(3);
    const restart = (id: number, clusterPort: number): void => {
      rig.kill(id);
      rig.bootWith(id, { clusterPort });
      rig.run(3000);
    };
    const views = () =>
      NODES.map((id) => rig.client(id)).map((client) => [
        advertisedPorts(client).sort(),
        client.fields('INFO cluster').nodes_without_cluster_port,
      ]);
    const everywhere = (ports: number[], lacking: string) => NODES.map(() => [ports, lacking]);
    expect(views()).toEqual(everywhere([9000], '1 2 3'));
    restart(1, 10_001);
    restart(2, 10_005);
    expect(views()).toEqual(everywhere([9000], '3'));
    restart(3, 10_003);
    expect(views()).toEqual(everywhere([10_001, 10_003, 10_005], 'none'));
    restart(2, 0);
    expect(views()).toEqual(everywhere([9000], '2'));
  });
});
