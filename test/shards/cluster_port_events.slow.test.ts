/** Keyspace events for a cluster client, which subscribes at the cluster port of every master. */
import { expect, it } from 'vitest';
import { keyIn, ShardClient, ShardRig } from './rig.ts';

const CLUSTER_PORT = 10_000;
const KEYS = Array.from({ length: 90 }, (_none, at) => `k${at}`);

function started(shards: number, nodes = 3): ShardRig {
  const rig = new ShardRig(nodes, { clusterPort: CLUSTER_PORT });
  expect(rig.client().ask('CONFIG SET notify-keyspace-events EA')).toBe('OK');
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  return rig;
}

function subscribed(client: ShardClient, event = '*'): ShardClient {
  expect(client.ask(`PSUBSCRIBE __keyevent@0__:${event}`)[0]).toBe('psubscribe');
  return client;
}

function atMasters(rig: ShardRig, event?: string): ShardClient[] {
  return rig.machines.map(({ id }) => subscribed(new ShardClient(rig, id, CLUSTER_PORT), event));
}

/** The keys of the events so far. */
function heardBy(client: ShardClient): string[] {
  const keys: string[] = [];
  for (let push = client.poll(); push !== undefined; push = client.poll()) keys.push(push[3]);
  return keys.sort();
}

it("an expiry is heard at its shard's leader alone, and at any first port", () => {
  const rig = started(4);
  const [masters, plain] = [atMasters(rig, 'expired'), subscribed(rig.client(1), 'expired')];
  const keys = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
  const shards = rig.client().shards();
  rig.client().pipeline(...keys.map((key) => `SET ${key} v PX 100`));
  rig.run(1500);
  expect(masters.map(heardBy)).toEqual(
    [1, 2, 3].map((id) => keys.filter((_key, at) => shards[at].leader === id).sort()),
  );
  expect(heardBy(plain)).toEqual(keys.sort());
});

it('each event is heard once while shards split, change leaders and move', () => {
  const rig = started(2, 4);
  const [masters, writer] = [atMasters(rig), rig.client()];
  const written: string[] = [];
  expect(writer.ask('SHARD SPLIT INTO 8')).toBe('OK');
  do {
    const keys = KEYS.slice(0, 10).map((key) => `${key}-${written.length}`);
    writer.pipeline(...keys.map((key) => `SET ${key} v`));
    written.push(...keys);
    rig.run(20);
  } while (written.length < 300 || writer.fields('SHARD STATUS').settled !== 'yes');
  rig.run(200);
  const heard = masters.map(heardBy);
  expect(heard.flat().sort()).toEqual(written.sort());
  expect(heard).not.toContainEqual([]);
});

it('the successors of a dead master announce its keys', () => {
  const rig = started(3);
  const [, ...others] = atMasters(rig);
  rig.crash(1);
  rig.client(2).pipeline(...KEYS.map((key) => `SET ${key} v`));
  rig.run(200);
  expect(others.flatMap(heardBy).sort()).toEqual(KEYS.toSorted());
});

it('without shards, the master and its replicas each announce all that follows the subscription', () => {
  const rig = started(1);
  rig.client().ask('SET earlier 1');
  rig.run(200);
  const nodes = atMasters(rig);
  rig.client().ask('MSET a 1 b 1');
  rig.run(200);
  expect(nodes.map(heardBy)).toEqual(nodes.map(() => ['a', 'b']));
});

it('FLUSHDB in a script across shards sends no events', () => {
  const rig = started(2, 1);
  const writer = rig.client();
  writer.pipeline(...KEYS.map((key) => `SET ${key} v`));
  const [master] = atMasters(rig);
  writer.ask(['EVAL', "redis.call('FLUSHDB') redis.call('SET', 'after', 1)", '0']);
  rig.run(200);
  expect([heardBy(master), writer.ask('KEYS *')]).toEqual([['after'], ['after']]);
});

it('a subscriber that has missed events is closed', () => {
  const rig = started(4, 1);
  const [master] = atMasters(rig);
  rig
    .client()
    .ask(['EVAL', "for i = 1, 40 do redis.call('SET', '{a}' .. ('k'):rep(64000) .. i, '') end", '1', 'a']);
  rig.run(200);
  expect(master.raw.isClosed).toBe(true);
});
