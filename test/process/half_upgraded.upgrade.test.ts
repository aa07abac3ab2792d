/** While a node of version 0.1.0 is a member, the upgraded nodes propose nothing that it cannot apply, and answer as it does. */

import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { release } from '../earlier.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { ProxyProcess } from './proxy_process.ts';
import { expectRollingUpgrade } from './rolling_upgrade.ts';

const FIRST_RELEASE = await release('0.1.0');

const EARLIER_PROGRAM = FIRST_RELEASE.program;
/** On four shards, `a` and `b` lie apart. */
const ACROSS_SHARDS = `redis.call('INCR', KEYS[1]) return redis.call('INCR', 'b')`;

function connect(port: number): Redis {
  const client = new Redis({ host: '127.0.0.1', port, autoResendUnfulfilledCommands: false });
  onTestFinished(() => client.disconnect());
  return client;
}

describe.skipIf(!FIRST_RELEASE.isBuilt)('a cluster with one node of version 0.1.0', () => {
  let cluster: ProcessCluster;
  const start = (port: number) =>
    cluster.start(port, port === cluster.ports[0] ? EARLIER_PROGRAM : undefined);

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare();
    for (const port of cluster.ports) cluster.start(port, EARLIER_PROGRAM);
    await cluster.leader();
    for (const port of cluster.ports.slice(1)) {
      await cluster.end(port, 'SIGTERM');
      start(port);
      await cluster.leader();
    }
  });

  afterAll(() => cluster?.stop());

  it.each([0, 1])('loses and repeats no write when node %i dies as the leader', async (at) => {
    const victim = cluster.ports[at];
    const id = (await cluster.info(victim))?.get('node') ?? '';
    if ((await cluster.leader()) !== victim) await cluster.member(victim, 'transfer', id);
    const key = `count:${at}`;
    const counts: number[] = [];
    const errors: string[] = [];
    let wanted = Number.POSITIVE_INFINITY;
    const writers = cluster.ports
      .filter((port) => port !== victim)
      .flatMap((port) => Array.from({ length: 5 }, () => connect(port)))
      .map(async (client) => {
        while (counts.length < wanted)
          await client.incr(key).then(
            (count) => counts.push(count),
            (error) => errors.push(error.message),
          );
      });
    await eventually('some writes', 60_000, async () => counts.length > 200 || null);
    await cluster.end(victim, 'SIGKILL');
    wanted = counts.length + 200;
    await Promise.all(writers);
    start(victim);
    await cluster.leader();

    expect(errors.filter((message) => !message.startsWith('ERR unknown outcome'))).toEqual([]);
    expect(new Set(counts).size).toBe(counts.length);
    const stored = Number(await connect(victim).get(key));
    expect(stored).toBeGreaterThanOrEqual(counts.length);
    expect(stored).toBeLessThanOrEqual(counts.length + errors.length);
  });

  it('refuses the commands whose log entries that node could not apply', async () => {
    const client = connect(cluster.ports[1]);
    const lines = [
      'JSON.SET j $ 1',
      'HEXPIRE h 9 FIELDS 1 f',
      'GEOSEARCHSTORE a b FROMLONLAT 0 0 BYRADIUS 1 m',
      'CONFIG SET notify-keyspace-events KEA',
      'CLIENT TRACKING ON',
    ];
    for (const [verb, ...args] of lines.map((line) => line.split(' ')))
      await expect(client.call(verb, ...args), verb).rejects.toThrow('upgrade all nodes first');
    await expect(client.setbit('bits', 2 ** 31, 1)).rejects.toThrow('max value bytes');
  });

  it('refuses scripts across shards and the proxy, until that node is upgraded', async () => {
    await cluster.split(4);
    const refusals = await Promise.all(
      cluster.ports.map((port) => connect(port).eval(ACROSS_SHARDS, 1, 'a').catch(String)),
    );
    expect(refusals).toEqual(cluster.ports.map(() => expect.stringContaining('CROSSSLOT')));
    const proxy = await ProxyProcess.start(cluster.ports.slice(1), '--timeout-ms', '500ms');
    onTestFinished(async () => void (await proxy.end()));
    const application = new Redis(proxy.url).on('error', () => {});
    onTestFinished(() => application.disconnect());
    await eventually(
      'the refusal',
      60_000,
      async () => proxy.log.includes('upgrade all nodes first') || null,
    );

    await cluster.end(cluster.ports[0], 'SIGTERM');
    cluster.start(cluster.ports[0]);
    await cluster.leader();
    await eventually('the proxy is served', 60_000, () => application.ping().catch(() => null));
    // The proxy's short timeout could leave an outcome unknown, so only reads go through it.
    for (const port of cluster.ports)
      await eventually(
        'the upgrade',
        60_000,
        async () => (await cluster.info(port))?.get('upgrade') === 'complete' || null,
      );
    expect(await connect(cluster.ports[0]).eval(ACROSS_SHARDS, 1, 'a')).toBe(1);
    const read = () => application.mget('a', 'b').catch(() => null);
    expect(await eventually('a read through the proxy', 60_000, read)).toEqual(['1', '1']);
    expect(cluster.log).not.toContain('state-diverged');
  });
});

if (IS_LONG)
  it.skipIf(!FIRST_RELEASE.isBuilt)('a rolling upgrade from 0.1.0 fails no operation', () =>
    expectRollingUpgrade(EARLIER_PROGRAM),
  );
