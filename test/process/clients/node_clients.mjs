// Redis clients for Node and libraries built on them, each with its defaults. Each connects and returns a job. The job uses
// the library in its typical way, increments a counter in the cluster, and returns the count.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import KeyvRedis from '@keyv/redis';
import { createCache } from 'cache-manager';
import { RedisStore as SessionStore } from 'connect-redis';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import session from 'express-session';
import { Cluster, Redis } from 'ioredis';
import Keyv from 'keyv';
import { RedisStore as LimitStore } from 'rate-limit-redis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import * as redis6 from 'redis';
import * as redis4 from 'redis4';
import * as redis5 from 'redis5';
import Redlock from 'redlock';

const host = '127.0.0.1';
const HOUR_MS = 3_600_000;
/** Clients report lost connections as error events, which crash a process that has no listener. */
const ignore = () => {};

const ioOptions = ({ ca, login }) => ({ ...login, ...(ca && { tls: { ca } }) });
const nodeOptions = ({ ca, login }, address) => ({
  ...login,
  socket: { ...address, ...(ca && { tls: true, ca }) },
});

function ioredis(target) {
  const client = new Redis({ host, port: target.port, ...ioOptions(target) }).on('error', ignore);
  target.onEnd(() => client.disconnect());
  return client;
}

async function nodeRedis(target, { createClient } = redis6) {
  const client = createClient(nodeOptions(target, { host, port: target.port })).on('error', ignore);
  await client.connect();
  target.onEnd(() => client.disconnect());
  return client;
}

function plainJob(client, key) {
  return async () => {
    const other = `{${key}}:other`;
    assert.equal(await client.set(other, 'é'), 'OK');
    assert.equal(await client.get(other), 'é');
    assert.equal(await client.unlink(other), 1);
    assert.equal(await client.get(other), null);
    assert.equal((await client.multi().incr(key).expire(key, 3600).exec()).length, 2);
    return Number(await client.get(key));
  };
}

function vectorJob(client, key) {
  return async () => {
    await client.del(key);
    assert.equal(await client.vAdd(key, [1, 0], 'a', { SETATTR: { n: 1 }, CAS: true, M: 8 }), true);
    assert.equal(await client.vAdd(key, [0, 2], 'b'), true);
    assert.equal(await client.vSetAttr(key, 'b', { n: 2 }), true);
    assert.deepEqual(await client.vGetAttr(key, 'b'), { n: 2 });
    assert.deepEqual(await client.vSim(key, [1, 0], { FILTER: '.n > 1' }), ['b']);
    assert.deepEqual({ ...(await client.vSimWithScores(key, 'a')) }, { a: 1, b: 0.5 });
    assert.deepEqual(await client.vEmb(key, 'b'), [0, 2]);
    assert.equal((await client.vEmbRaw(key, 'b')).l2Norm, 2);
    assert.equal((await client.vLinksWithScores(key, 'a')).at(-1).b, 0.5);
    assert.equal((await client.vInfo(key))['hnsw-m'], 8);
    assert.equal(await client.vRem(key, 'a'), true);
    assert.deepEqual(
      [await client.vCard(key), await client.vDim(key), await client.vRandMember(key)],
      [1, 2, 'b'],
    );
    return await client.incr(`${key}:count`);
  };
}

function keyv(target, namespace) {
  const store = new KeyvRedis(nodeOptions(target, { host, port: target.port }));
  target.onEnd(() => store.disconnect(true));
  return new Keyv({ store, namespace }).on('error', ignore);
}

async function serve(target, middleware, answer) {
  const server = express()
    .use(middleware)
    .get('/', (request, response) => response.json(answer(request)))
    .listen(0, host);
  await once(server, 'listening');
  target.onEnd(() => server.close().closeAllConnections());
  let cookie = '';
  return async () => {
    const response = await fetch(`http://${host}:${server.address().port}`, { headers: { cookie } });
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    return Number(await response.json());
  };
}

const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/**
 * Cluster clients that count the keys in the ways that their library offers, publish to `news`, and flush all masters. `port`
 * is the only address that they are given.
 */
export const NODE_COUNTERS = {
  async ioredis(target) {
    const client = new Cluster([{ host, port: target.port }], { redisOptions: ioOptions(target) });
    target.onEnd(() => client.disconnect());
    await once(client, 'ready');
    const onMasters = (ask) => Promise.all(client.nodes('master').map(ask));
    const counts = {
      size: sum(await onMasters((node) => node.dbsize())),
      scanned: (await onMasters((node) => node.scanStream().toArray())).flat(2).length,
      listed: (await onMasters((node) => node.keys('*'))).flat().length,
      receivers: await client.publish('news', 'hello'),
    };
    await onMasters((node) => node.flushall());
    return counts;
  },
  async 'node-redis'(target) {
    const rootNodes = [{ socket: { host, port: target.port } }];
    const client = await redis6.createCluster({ rootNodes, defaults: nodeOptions(target) }).connect();
    target.onEnd(() => client.destroy());
    const counts = { size: 0, scanned: 0, listed: 0, receivers: await client.publish('news', 'hello') };
    const nodes = await Promise.all(client.masters.map((master) => client.nodeClient(master)));
    for (const node of nodes) {
      counts.size += await node.dbSize();
      for await (const page of node.scanIterator()) counts.scanned += page.length;
      counts.listed += (await node.keys('*')).length;
    }
    await Promise.all(nodes.map((node) => node.flushAll()));
    return counts;
  },
};

/** Clients with `cluster` or `sentinel` in their name keep working while the node is down. The others know only that node. */
export const NODE_CLIENTS = {
  ioredis: (target) => plainJob(ioredis(target), 'ioredis'),
  'node-redis 4': async (target) => plainJob(await nodeRedis(target, redis4), 'redis4'),
  'node-redis 5': async (target) => plainJob(await nodeRedis(target, redis5), 'redis5'),
  'node-redis 6': async (target) => plainJob(await nodeRedis(target), 'redis6'),
  'node-redis 5 vector sets': async (target) => vectorJob(await nodeRedis(target, redis5), 'vectors5'),
  'node-redis 6 vector sets': async (target) => vectorJob(await nodeRedis(target), 'vectors6'),
  'ioredis cluster': (target) => {
    const client = new Cluster(
      target.ports.map((port) => ({ host, port })),
      { redisOptions: ioOptions(target) },
    ).on('error', ignore);
    target.onEnd(() => client.disconnect());
    return plainJob(client, 'io-cluster');
  },
  'node-redis cluster': async (target) => {
    const rootNodes = target.ports.map((port) => ({ socket: { host, port } }));
    const client = redis6.createCluster({ rootNodes, defaults: nodeOptions(target) }).on('error', ignore);
    await client.connect();
    target.onEnd(() => client.destroy());
    return plainJob(client, 'node-cluster');
  },
  'ioredis sentinel': (target) => {
    const { ports, ca, login } = target;
    const client = new Redis({
      name: 'mymaster',
      sentinels: ports.map((port) => ({ host, port })),
      ...ioOptions(target),
      ...(ca && { enableTLSForSentinelMode: true, sentinelTLS: { ca } }),
      ...(login && { sentinelUsername: login.username, sentinelPassword: login.password }),
    }).on('error', ignore);
    target.onEnd(() => client.disconnect());
    return plainJob(client, 'io-sentinel');
  },
  'node-redis sentinel': async (target) => {
    const client = redis6
      .createSentinel({
        name: 'mymaster',
        sentinelRootNodes: target.ports.map((port) => ({ host, port })),
        nodeClientOptions: nodeOptions(target),
        sentinelClientOptions: nodeOptions(target),
      })
      .on('error', ignore);
    await client.connect();
    target.onEnd(() => client.destroy());
    return plainJob(client, 'node-sentinel');
  },
  keyv: (target) => {
    const [kept, passing] = [keyv(target, 'kept'), keyv(target, 'passing')];
    return async () => {
      await passing.set('a', { b: 1 }, HOUR_MS);
      assert.deepEqual(await passing.get('a'), { b: 1 });
      await passing.clear();
      assert.equal(await passing.has('a'), false);
      await kept.set('n', ((await kept.get('n')) ?? 0) + 1);
      return await kept.get('n');
    };
  },
  'cache-manager': (target) => {
    const cache = createCache({ stores: [keyv(target, 'cache')] });
    return async () => {
      await cache.del('made');
      assert.equal(await cache.wrap('made', () => 'first', HOUR_MS), 'first');
      assert.equal(await cache.wrap('made', () => 'second', HOUR_MS), 'first');
      return await cache.set('n', ((await cache.get('n')) ?? 0) + 1);
    };
  },
  'express-session': async (target) => {
    const store = new SessionStore({ client: await nodeRedis(target) });
    return await serve(
      target,
      session({ store, secret: 'for a test', resave: false, saveUninitialized: false }),
      (request) => {
        request.session.views = (request.session.views ?? 0) + 1;
        return request.session.views;
      },
    );
  },
  'rate-limit-redis': async (target) => {
    const client = await nodeRedis(target);
    const store = new LimitStore({ sendCommand: (...words) => client.sendCommand(words) });
    return await serve(
      target,
      rateLimit({ store, windowMs: HOUR_MS, limit: 100 }),
      (request) => request.rateLimit.used,
    );
  },
  'rate-limiter-flexible': (target) => {
    const limiter = new RateLimiterRedis({ storeClient: ioredis(target), points: 10, duration: 3600 });
    return async () => {
      await limiter.delete('burst');
      const burst = await Promise.allSettled(Array.from({ length: 30 }, () => limiter.consume('burst')));
      assert.equal(burst.filter(({ status }) => status === 'fulfilled').length, 10);
      return (await limiter.consume('n')).consumedPoints;
    };
  },
  redlock: async (target) => {
    const client = ioredis(target);
    const [holder, rival] = [new Redlock([client]), new Redlock([ioredis(target)], { retryCount: 0 })];
    const held = await holder.lock('held', HOUR_MS);
    return async () => {
      await (await rival.lock('free', 1000)).unlock();
      await assert.rejects(rival.lock('held', 1000), { name: 'LockError' });
      await held.extend(HOUR_MS);
      return await client.incr('under-lock');
    };
  },
};
