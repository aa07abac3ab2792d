/** Redis' clients, unmodified, go over all keys of a split cluster of three real nodes with cluster ports. */

import { Redis } from 'ioredis';
import { createClientPool } from 'redis';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { startBalancer } from '../../jobs/balancer.ts';
import { IS_LONG } from '../../long.ts';
import { makeDeployedCertificates } from '../certificates.ts';
import { ProcessCluster } from '../cluster.ts';
import { NODE_COUNTERS } from './node_clients.mjs';
import { buildOtherCounters, OTHER_COUNTERS } from './other_clients.mjs';

const COUNTERS: Record<string, (target: object) => Promise<object>> = { ...NODE_COUNTERS, ...OTHER_COUNTERS };
const KEYS = Array.from({ length: 100 }, (_none, at) => `session:user:${at + 100}`);
const LOGIN = { username: 'app', password: 'for-a-test' };
/** A stray election would move shards between two commands of a client, and its counts with them. */
const STEADY = ['--election-timeout-ms', '3000'];

beforeAll(buildOtherCounters, 600_000);

describe.each(['plain', ...(IS_LONG ? ['TLS and a password'] : [])])('%s', (mode) => {
  const isSecure = mode !== 'plain';
  const endings: (() => unknown)[] = [];
  let cluster: ProcessCluster;
  let plain: Redis;
  let target: object;

  beforeAll(async () => {
    const { ca, caFile, flags, remove } = makeDeployedCertificates();
    cluster = await ProcessCluster.startWithClusterPorts([...STEADY, ...(isSecure ? flags : [])]);
    endings.push(remove, () => cluster.stop());
    if (isSecure) cluster.access = { tls: { ca } };
    await cluster.leader();
    await cluster.allConnected();
    const [port] = cluster.ports;
    const access = isSecure ? ['--tls-ca', caFile] : [];
    const output = await cluster.run('shard', 'split', 'into', '6', '--node', `127.0.0.1:${port}`, ...access);
    expect(output).toContain('6 shards');
    expect(output).not.toContain('cluster port');
    const connect = (at: number): Redis => {
      const client = new Redis({ host: '127.0.0.1', port: at, ...(isSecure && { ...LOGIN, tls: { ca } }) });
      endings.push(() => client.disconnect());
      return client;
    };
    if (isSecure) await cluster.lock(LOGIN.username, LOGIN.password);
    plain = connect(port);
    if (isSecure) await plain.acl('SETUSER', LOGIN.username, 'allchannels');
    for (const at of cluster.ports) await connect(at).subscribe('news');
    const masters = (await plain.cluster('NODES')) as string;
    expect(masters.match(/ connected \d/g)).toHaveLength(3);
    const onEnd = (end: () => unknown) => endings.push(end);
    target = { port, onEnd, ...(isSecure && { ca, caFile, login: LOGIN }) };
  });

  beforeEach(async () => {
    await plain.mset(KEYS.flatMap((key) => [key, 'v']));
  });

  afterAll(async () => {
    await Promise.allSettled(endings.reverse().map(async (end) => end()));
  });

  it.each(Object.keys(COUNTERS))(
    'the cluster client of %s sees each key once, and flushes all',
    async (name) => {
      expect(await plain.dbsize()).toBe(100);
      // This client checks `cluster_enabled` at its seed.
      const seed = name === 'redis-py 4' && {
        port: Number(/^cluster_port:(\d+)/m.exec(await plain.info())?.[1]),
      };
      expect(await COUNTERS[name]({ ...target, ...seed })).toEqual({
        size: 100,
        scanned: 100,
        listed: 100,
        receivers: 3,
      });
      expect(await plain.dbsize()).toBe(0);
    },
  );

  if (!isSecure)
    it("node-redis' pool scans through the balancer", async () => {
      const pool = createClientPool({ url: await startBalancer(cluster.ports) }, { minimum: 3 });
      await pool.connect();
      const [keys, nodes] = [[] as string[], new Set<string>()];
      let cursor = '0';
      do {
        const [page, node] = await pool.execute((client) =>
          Promise.all([client.scan(cursor), client.clusterMyId()]),
        );
        keys.push(...page.keys);
        nodes.add(node);
        ({ cursor } = page);
      } while (cursor !== '0');
      await pool.close();
      expect([keys, nodes.size]).toEqual([KEYS, 3]);
    });
});
