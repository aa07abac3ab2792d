/** CLIENT TRACKING through the proxy. */
import { expect, it } from 'vitest';
import type { ShardClient } from '../shards/rig.ts';
import { ProxyRig } from './rig.ts';

function tracking(rig: ProxyRig, options = '', hello = 'HELLO 3'): ShardClient {
  const client = rig.application();
  expect(client.pipeline(hello, `CLIENT TRACKING ON ${options}`.trim())[1]).toBe('OK');
  return client;
}

/** The invalidated keys so far. Null stands for all. */
function invalidated(rig: ProxyRig, client: ShardClient, ms = 200): unknown[] {
  const keys: unknown[] = [];
  rig.run(ms);
  for (let push = client.poll(); push !== undefined; push = client.poll()) keys.push(push.at(-1));
  return [...new Set(keys.flat())].sort();
}

/** A client that caches one key, as a library does. */
class Cache {
  value: unknown;
  readonly #client: ShardClient;

  constructor(client: ShardClient) {
    this.#client = client;
  }

  get(): unknown {
    while (this.#client.poll() !== undefined) this.value = undefined;
    if (this.value === undefined) this.#client.send('GET k');
    while (this.value === undefined) {
      const reply = this.#client.next();
      if (!Array.isArray(reply)) this.value = reply;
    }
    return this.value;
  }
}

it('a key that was read is invalidated by a write at any node or a flush, in all shards', () => {
  const rig = new ProxyRig(4);
  const [client, other, writer] = [tracking(rig), tracking(rig), rig.client(2)];
  client.pipeline('MGET a b', 'HSCAN h 0', 'MULTI', 'LLEN l', 'EXEC', ['EVAL_RO', 'return 1', '1', 's']);
  other.ask('GET b');
  writer.pipeline('SET a 1', 'HSET h f v', 'RPUSH l x', 'SET s 1', 'SET unread 1');
  expect([invalidated(rig, client), invalidated(rig, other)]).toEqual([['a', 'h', 'l', 's'], []]);
  writer.ask('FLUSHDB');
  expect(invalidated(rig, client)).toEqual([null]);
});

it("an invalidation waits for the reply to the read, and comes before that to the client's later write", () => {
  const rig = new ProxyRig();
  const client = tracking(rig);
  expect(client.pipeline('MULTI', 'GET k', 'SET k 1', 'EXEC')[3]).toEqual([null, 'OK']);
  expect(client.poll()).toEqual(['invalidate', ['k']]);
  invalidated(rig, client);
  client.ask('GET k');
  expect([client.ask('SET k 2'), client.next()]).toEqual([['invalidate', ['k']], 'OK']);
});

it.each([
  ['OPTIN', 'YES', ['a', 'b', 'd']],
  ['OPTOUT', 'NO', ['c', 'e']],
])('%s counts CLIENT CACHING %s for the next command or transaction', (mode, word, keys) => {
  const rig = new ProxyRig(2);
  const [client, opt] = [tracking(rig, mode), `CLIENT CACHING ${word}`];
  client.pipeline(opt, 'MULTI', 'GET a', 'GET b', 'EXEC', 'GET c', opt, 'GET d', opt, 'PING', 'GET e');
  rig.client().ask('MSET a 1 b 1 c 1 d 1 e 1');
  expect(invalidated(rig, client)).toEqual(keys);
});

it('a stale read is invalidated at once', () => {
  const rig = new ProxyRig();
  const client = tracking(rig);
  expect(client.pipeline('CONSISTENCY stale', 'GET k')).toEqual(['OK', null]);
  expect(invalidated(rig, client)).toEqual(['k']);
});

it('a client of RESP2 redirects a broadcast to a subscriber, and is closed after that', () => {
  const rig = new ProxyRig();
  const subscriber = rig.application();
  const [id] = subscriber.pipeline('CLIENT ID', 'SUBSCRIBE __redis__:invalidate');
  const client = tracking(rig, `REDIRECT ${id} BCAST PREFIX user:`, 'PING');
  expect(client.ask('CLIENT GETREDIR')).toBe(id);
  rig.client().ask('MSET other 1 user:1 1');
  expect(subscriber.next()).toEqual(['message', '__redis__:invalidate', ['user:1']]);
  subscriber.raw.end();
  rig.run(100);
  rig.client().ask('SET user:1 2');
  rig.run(100);
  expect([client.raw.isClosed, rig.proxy.feeds.size]).toEqual([true, 0]);
});

it('tracking follows the rights of the user, and a new login', () => {
  const rig = new ProxyRig();
  const operator = rig.client();
  operator.pipeline('ACL SETUSER u on >p +@all ~a*', 'ACL SETUSER none on >p +@all ~* -client|tracking');
  const client = tracking(rig, 'BCAST', 'HELLO 3 AUTH u p');
  operator.ask('MSET a 1 b 1');
  expect(invalidated(rig, client)).toEqual(['a']);
  operator.ask('ACL SETUSER u ~b*');
  expect(invalidated(rig, client, 1000)).toEqual([null]);
  client.send('AUTH default any');
  while (client.next() !== 'OK');
  operator.ask('SET c 1');
  expect(invalidated(rig, client)).toEqual(['c']);
  const [, refusal, redirect] = rig
    .application()
    .pipeline('AUTH none p', 'CLIENT TRACKING ON', 'CLIENT GETREDIR');
  expect([refusal, redirect]).toEqual([expect.stringMatching(/^-NOPERM/), -1]);
  client.send('AUTH none p');
  rig.run(500);
  expect([client.raw.isClosed, rig.proxy.feeds.size]).toEqual([true, 0]);
});

it.each(['CLIENT TRACKING OFF', 'RESET', 'QUIT'])('%s ends the tracking', (command) => {
  const rig = new ProxyRig();
  const client = tracking(rig);
  client.pipeline('GET k', command);
  rig.client().ask('SET k 1');
  expect([invalidated(rig, client), rig.proxy.feeds.size]).toEqual([[], 0]);
});

it.each(['dies', 'freezes'])('a client keeps its connection and no stale value when any node %s', (fault) => {
  const rig = new ProxyRig(2);
  const [client, writer] = [tracking(rig), rig.application()];
  const cache = new Cache(client);
  let count = 0;
  for (const { id } of rig.machines) {
    cache.get();
    if (fault === 'dies') rig.kill(id);
    else rig.machine(id).process.pause();
    // Some of these values are cached, and then changed, while no node names the changes.
    for (let left = 5; left > 0; left--) {
      cache.get();
      writer.ask(`SET k v${++count}`);
      rig.run(10);
    }
    rig.run(3500);
    expect(cache.get()).toBe(`v${count}`);
    writer.ask(`SET k v${++count}`);
    rig.run(200);
    expect(cache.get()).toBe(`v${count}`);
    if (fault === 'dies') rig.boot(id);
    else rig.machine(id).process.resume();
    rig.run(2500);
  }
  expect(client.raw.isClosed).toBe(false);
});

it('a cache is flushed when the majority is lost, and its client is closed after the timeout', () => {
  const rig = new ProxyRig(1, { timeoutMs: 3000 });
  const client = tracking(rig);
  client.ask('GET k');
  for (const id of [1, 2]) rig.kill(id);
  expect(invalidated(rig, client, 4200)).toEqual([null]);
  rig.run(3100);
  expect([client.raw.isClosed, rig.proxy.feeds.size]).toEqual([true, 0]);
});
