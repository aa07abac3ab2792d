/** Keyspace notifications in simulated clusters. `test/kinds/changes/redis` compares the events of each command. */
import { expect, it } from 'vitest';
import { ProxyRig } from '../../proxy/rig.ts';
import { keyIn, type ShardClient, ShardRig } from '../../shards/rig.ts';

function subscribed(client: ShardClient, pattern = '__keyevent@*'): ShardClient {
  expect(client.ask(['PSUBSCRIBE', pattern])).toEqual(['psubscribe', pattern, 1]);
  return client;
}

/** The events so far, as `name key`. */
function heardBy(client: ShardClient): string[] {
  const events: string[] = [];
  for (let push = client.poll(); push !== undefined; push = client.poll())
    events.push(`${push[2].replace(/.*:/, '')} ${push[3]}`);
  return events;
}

function started(nodes: number, shards = 1): ShardRig {
  const rig = new ShardRig(nodes);
  expect(rig.client().ask('CONFIG SET notify-keyspace-events EA')).toBe('OK');
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  return rig;
}

it('the setting holds for the cluster, and outlasts a restart', () => {
  const rig = started(3, 2);
  expect(rig.client(2).ask('CONFIG SET notify-keyspace-events Ex$K')).toBe('OK');
  for (const { id } of rig.machines) rig.crash(id);
  for (const { id } of rig.machines) rig.boot(id);
  rig.run(3000);
  const setting = ['notify-keyspace-events', '$xKE'];
  expect(rig.client(3).pipeline('CONFIG GET NOTIFY-keyspace-events', 'CONFIG GET notify*')).toEqual([
    setting,
    setting,
  ]);
  expect(rig.client().ask('CONFIG SET notify-keyspace-events Ey')).toContain('Invalid event class');
});

it('a subscriber at any node hears each event of all shards once, through a split and a failover', () => {
  const rig = started(3);
  const leader = rig.leader();
  const others = rig.machines.map(({ id }) => id).filter((id) => id !== leader);
  const subscribers = others.map((id) => subscribed(rig.client(id)));
  const writer = rig.client(others[0]);
  const keys = Array.from({ length: 600 }, (_none, at) => `k${at}`);
  for (const [at, key] of keys.entries()) {
    if (at === 100) expect(rig.client().ask('SHARD SPLIT INTO 4')).toBe('OK');
    if (at === 400) rig.crash(leader);
    expect(writer.ask(`SET ${key} v`)).toBe('OK');
  }
  rig.run(1500);
  for (const subscriber of subscribers)
    expect(heardBy(subscriber).sort()).toEqual(keys.map((key) => `set ${key}`).sort());
});

it('a key that nobody reads is reported as expired within a second, and so is a field', () => {
  const rig = started(3, 4);
  const subscriber = subscribed(rig.client(2), '__keyevent@0__:*expired');
  rig.client(1).pipeline('SET session v PX 5000', 'HSETEX cart PX 5000 FIELDS 1 a 1');
  rig.run(4900);
  expect(heardBy(subscriber)).toEqual([]);
  rig.run(1000);
  expect(heardBy(subscriber).sort()).toEqual(['expired session', 'hexpired cart']);
});

it('a transaction or script that is rolled back sends nothing', () => {
  const rig = started(1);
  const subscriber = subscribed(rig.client());
  const script = (ending: string) => ['EVAL', `redis.call('SET', 'b', 1) ${ending}`, '0'];
  rig.client().pipeline('MULTI', 'SET a x', 'INCR a', 'EXEC', script("error('no')"), script(''));
  rig.run(100);
  expect(heardBy(subscriber)).toEqual(['set b']);
});

it("a command that stores what it has read in another shard sends its target's events", () => {
  const rig = started(1, 2);
  const [client, from, to] = [rig.client(), keyIn(0, 2), keyIn(1, 2)];
  client.ask(`SADD ${from} 1`);
  const subscriber = subscribed(rig.client());
  const stores = [`SUNIONSTORE ${to} ${from}`, `ZUNIONSTORE ${to} 1 ${from}`, `SORT ${from} STORE ${to}`];
  expect(client.pipeline(...stores, `SDIFFSTORE ${to} ${from} ${from}`)).toEqual([1, 1, 1, 0]);
  rig.run(500);
  expect(heardBy(subscriber)).toEqual(
    ['sunionstore', 'zunionstore', 'sortstore', 'del'].map((name) => `${name} ${to}`),
  );
});

it('RENAME and COPY across shards send their own events', () => {
  const rig = started(1, 2);
  const [subscriber, from, to] = [subscribed(rig.client()), keyIn(0, 2), keyIn(1, 2)];
  rig.client().pipeline(`SADD ${from} x`, `RENAME ${from} ${to}`, `COPY ${to} ${from}`);
  rig.run(100);
  expect(heardBy(subscriber).sort()).toEqual([
    `copy_to ${from}`,
    `rename_from ${from}`,
    `rename_to ${to}`,
    `sadd ${from}`,
  ]);
});

it('the pattern * hears events that are turned on later, and a bucket without a number has its name', () => {
  const rig = new ShardRig(1);
  const [subscriber, writer] = [subscribed(rig.client(), '*'), rig.client()];
  writer.ask('CONFIG SET notify-keyspace-events K$');
  writer.pipeline('USE orders', 'SET a 1', 'DEL a');
  rig.run(100);
  expect([subscriber.poll(), subscriber.poll()]).toEqual([
    ['pmessage', '*', '__keyspace@orders__:a', 'set'],
    undefined,
  ]);
});

it('the pattern * outlasts restarts of the other nodes while events are off, and then hears the first', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [subscriber, writer] = [subscribed(rig.client(1), '*'), rig.client(1)];
  for (const id of [2, 3, 2]) {
    writer.ask(`MSET ${keyIn(0, 2)} 0 ${keyIn(1, 2)} 0`);
    rig.crash(id);
    rig.run(1500);
    rig.boot(id);
    rig.run(1500);
  }
  writer.pipeline('CONFIG SET notify-keyspace-events E$', 'SET a 1');
  rig.run(100);
  expect(heardBy(subscriber)).toEqual(['set a']);
});

it('a subscriber that has missed events is closed, and others stay', () => {
  const rig = started(1);
  const [subscriber, other] = [subscribed(rig.client()), subscribed(rig.client(), 'news*')];
  rig.client().ask(['EVAL', "for i = 1, 140 do redis.call('SET', string.rep('k', 64000) .. i, '') end", '0']);
  rig.run(500);
  expect([subscriber.raw.isClosed, other.raw.isClosed]).toEqual([true, false]);
});

it('a subscriber of the proxy hears each event once while nodes restart', () => {
  const rig = new ProxyRig(2);
  const writer = rig.application();
  expect(writer.ask('CONFIG SET notify-keyspace-events EA')).toBe('OK');
  const subscriber = subscribed(rig.application());
  rig.run(500);
  rig.restartAll((id) => expect(writer.ask(`INCR n${id}`)).toBe(1));
  expect(heardBy(subscriber)).toEqual(['incrby n1', 'incrby n2', 'incrby n3']);
});

it('a user who loses the channels while subscribing hears nothing', () => {
  for (let delayMs = 0; delayMs < 5; delayMs++) {
    const rig = started(3);
    const [operator, client] = [rig.client(rig.leader()), rig.client((rig.leader() % 3) + 1)];
    operator.ask('ACL SETUSER u on nopass allchannels +@all');
    client.ask('AUTH u any');
    operator.send('ACL SETUSER u resetchannels');
    rig.run(delayMs);
    client.send('PSUBSCRIBE __keyevent@*');
    rig.run(200);
    rig.client().ask('SET secret 1');
    rig.run(200);
    expect(client.raw.take()).not.toContain('secret');
  }
});

it("a script's LTRIM sends its event even if it removes nothing", () => {
  const rig = started(1);
  const subscriber = subscribed(rig.client());
  rig.client().ask(['EVAL', "redis.call('LPUSH', 'l', 'a') redis.call('LTRIM', 'l', 0, 99)", '0']);
  rig.run(200);
  expect(heardBy(subscriber)).toEqual(['lpush l', 'ltrim l']);
});
