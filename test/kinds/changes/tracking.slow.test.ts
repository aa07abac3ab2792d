/** CLIENT TRACKING in simulated clusters. */
import { expect, it } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

function tracking(rig: ShardRig, options = '', id?: number): ShardClient {
  const client = rig.client(id);
  expect(client.pipeline('HELLO 3', `CLIENT TRACKING ON ${options}`.trim())[1]).toBe('OK');
  return client;
}

/** The invalidated keys so far. Null stands for all. */
function invalidated(rig: ShardRig, client: ShardClient): unknown[] {
  const keys: unknown[] = [];
  rig.run(200);
  for (let push = client.poll(); push !== undefined; push = client.poll()) keys.push(push.at(-1));
  return keys.flat().sort();
}

it('a key that was read is invalidated once, by a write at any node, its expiry or a flush', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 4');
  const [client, writer] = [tracking(rig, '', 1), rig.client(2)];
  writer.ask('SET short v PX 1000');
  rig.run(100);
  client.pipeline('MGET a b short', 'HGETALL h', 'MULTI', 'LLEN l', 'EXEC', [
    'EVAL_RO',
    'return 1',
    '1',
    's',
  ]);
  writer.pipeline('SET a 1', 'HSET h f v', 'RPUSH l x', 'SET s 1', 'SET unread 1');
  expect(invalidated(rig, client)).toEqual(['a', 'h', 'l', 's']);
  writer.ask('SET a 2');
  rig.run(1000);
  expect(invalidated(rig, client)).toEqual(['short']);
  writer.ask('FLUSHDB');
  expect(new Set(invalidated(rig, client))).toEqual(new Set([null]));
});

it('an invalidation waits for the reply to the read, and comes before that to a later write of the client', () => {
  const rig = new ShardRig(1);
  const client = tracking(rig);
  expect(client.pipeline('MULTI', 'GET k', 'SET k 1', 'EXEC')[3]).toEqual([null, 'OK']);
  expect(client.poll()).toEqual(['invalidate', ['k']]);
  invalidated(rig, client);
  client.ask('GET k');
  client.send('SET k 2');
  expect([client.next(), client.next()]).toEqual([['invalidate', ['k']], 'OK']);
});

it('a client of RESP2 redirects the invalidations to a subscriber', () => {
  const rig = new ShardRig(1);
  const [client, subscriber] = [rig.client(), rig.client()];
  const [id] = subscriber.pipeline('CLIENT ID', 'SUBSCRIBE __redis__:invalidate');
  expect(client.pipeline(`CLIENT TRACKING ON REDIRECT ${id}`, 'CLIENT GETREDIR', 'GET k')).toEqual([
    'OK',
    id,
    null,
  ]);
  expect(client.ask('CLIENT INFO')).toContain(` redir=${id} `);
  rig.client().ask('SET k 1');
  expect(subscriber.next()).toEqual(['message', '__redis__:invalidate', ['k']]);
});

it('a client keeps its connection through a failover, and loses it when its node is cut off', () => {
  const rig = new ShardRig(3);
  const leader = rig.leader();
  const [own, other] = rig.machines.map(({ id }) => id).filter((id) => id !== leader);
  const client = tracking(rig, '', own);
  client.ask('GET k');
  rig.crash(leader);
  rig.client(other).ask('SET k 1');
  expect(invalidated(rig, client)).toEqual(['k']);
  rig.crash(other);
  rig.run(4100);
  expect(client.raw.isClosed).toBe(true);
});

it('every changed key of another bucket is invalidated, through a split and a failover', () => {
  const rig = new ShardRig(3);
  const leader = rig.leader();
  const [own, other] = rig.machines.map(({ id }) => id).filter((id) => id !== leader);
  const [client, writer] = [tracking(rig, '', own), rig.client(other)];
  const keys = Array.from({ length: 120 }, (_none, at) => `k${at}`);
  client.pipeline('USE orders', ['MGET', ...keys]);
  writer.ask('USE orders');
  for (const [at, key] of keys.entries()) {
    if (at === 20) expect(rig.client().ask('SHARD SPLIT INTO 4')).toBe('OK');
    if (at === 90) rig.crash(leader);
    expect(writer.ask(`SET ${key} v`)).toBe('OK');
  }
  rig.run(1500);
  expect(invalidated(rig, client)).toEqual(keys.sort());
});

it.each([1, 2])('each kind of write invalidates its key or all keys, with %i shards', (shards) => {
  const rig = new ShardRig(1);
  if (shards > 1) rig.operate('SHARD SPLIT INTO 2');
  const [client, writer, k, far] = [tracking(rig), rig.client(), keyIn(0, 2), keyIn(1, 2)];
  const members = Array.from({ length: 500 }, (_none, at) => `f${at} 1`).join(' ');
  for (const [before, write] of [
    [`HSET ${k} ${members}`, `HSET ${k} f7 2`],
    [`HSET ${k} ${members}`, `HPEXPIRE ${k} 1 FIELDS 1 f7`],
    [`HSETEX ${k} PX 500 FIELDS 1 a 1`, `PING`],
    [`SETBIT ${k} 800000 1`, `SETBIT ${k} 400000 1`],
    [`SET ${k} 1`, `PEXPIRE ${k} 100000`],
    [`SET ${k} 1`, `RENAME ${k} ${far}`],
    [`SADD ${far} 1`, `SUNIONSTORE ${k} ${far}`],
    [`SET ${k} 1`, `MOVE ${k} 1`],
    [`SET ${k} 1`, `EVAL redis.call('DEL','${k}','${far}') 0`],
    [`SET ${k} 1`, 'FLUSHALL'],
  ]) {
    writer.pipeline('FLUSHALL', before);
    invalidated(rig, client);
    client.ask(`EXISTS ${k}`);
    expect(`${writer.ask(write)}`).not.toMatch(/^-/);
    rig.run(1400);
    expect([k, null], write).toContain(invalidated(rig, client)[0]);
  }
});

it('RESET ends the tracking', () => {
  const rig = new ShardRig(1);
  const client = tracking(rig);
  client.pipeline('GET k', 'RESET', 'HELLO 3');
  rig.client().ask('SET k 1');
  expect(invalidated(rig, client)).toEqual([]);
});

it("a client's own flush invalidates before its reply", () => {
  const client = tracking(new ShardRig(1));
  client.ask('GET k');
  expect([client.ask('FLUSHALL'), client.next()]).toEqual([['invalidate', null], 'OK']);
});

it('the oldest keys are invalidated when a client tracks too many', () => {
  const rig = new ShardRig(1);
  const client = tracking(rig);
  const keys = Array.from({ length: 280 }, (_none, at) => `${at}`.padEnd(60_000, '-'));
  client.ask(['MGET', ...keys]);
  const oldest = invalidated(rig, client).map((key) => Number.parseInt(`${key}`, 10));
  expect(oldest).toContain(0);
  expect(Math.max(...oldest)).toBeLessThan(30);
});

it('INFO counts the clients that track', () => {
  const rig = new ShardRig(1);
  const [client] = [tracking(rig), tracking(rig, 'BCAST')];
  expect(client.ask('INFO clients')).toContain('tracking_clients:2');
  client.ask('CLIENT TRACKING OFF');
  expect(client.ask('INFO clients')).toContain('tracking_clients:1');
});
