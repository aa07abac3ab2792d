/** A cluster with shards, of which one node still runs the last release, survives the death of a leader of either version. */

import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { lastRelease } from '../earlier.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const EARLIER = await lastRelease();
/** On four shards, `a` and `b` lie apart. */
const ACROSS_SHARDS = `redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])`;

function connect(port: number): Redis {
  const client = new Redis({ host: '127.0.0.1', port, autoResendUnfulfilledCommands: false });
  onTestFinished(() => client.disconnect());
  return client;
}

describe.skipIf(!EARLIER.isBuilt)('a split cluster with one node of the last release', () => {
  let cluster: ProcessCluster;
  const start = (port: number) =>
    cluster.start(port, port === cluster.ports[0] ? EARLIER.program : undefined);

  beforeAll(async () => {
    cluster = await ProcessCluster.prepare();
    for (const port of cluster.ports) cluster.start(port, EARLIER.program);
    await cluster.leader();
    await cluster.split(4);
    for (const port of cluster.ports.slice(1)) {
      await cluster.end(port, 'SIGTERM');
      start(port);
      await cluster.leader();
    }
  });

  afterAll(() => cluster?.stop());

  it.each([0, 1])('loses and repeats no write when node %i dies as a leader', async (at) => {
    const victim = cluster.ports[at];
    const id = (await cluster.info(victim))?.get('node') ?? '';
    if ((await cluster.leader()) !== victim) await cluster.member(victim, 'transfer', id);
    const keys = [`{a}${at}`, `{b}${at}`];
    const counts: number[] = [];
    const errors: string[] = [];
    let wanted = Number.POSITIVE_INFINITY;
    const writers = cluster.ports
      .filter((port) => port !== victim)
      .flatMap((port) => Array.from({ length: 5 }, () => connect(port)))
      .map(async (client) => {
        while (counts.length < wanted)
          await client.eval(ACROSS_SHARDS, 2, ...keys).then(
            (count) => counts.push(Number(count)),
            (error) => errors.push(error.message),
          );
      });
    await eventually('some writes', 60_000, async () => counts.length > 100 || null);
    await cluster.end(victim, 'SIGKILL');
    wanted = counts.length + 100;
    await Promise.all(writers);
    start(victim);
    await cluster.leader();

    const unknown = errors.filter((message) => message.includes('unknown outcome'));
    expect(new Set(counts).size).toBe(counts.length);
    const [first, second] = (await connect(victim).mget(keys)).map(Number);
    expect(first).toBe(second);
    expect(second).toBeGreaterThanOrEqual(counts.length);
    expect(second).toBeLessThanOrEqual(counts.length + unknown.length);
    expect(cluster.log).not.toMatch(/state-diverged|node-failed/);
  });
});
