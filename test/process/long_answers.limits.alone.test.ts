/** ioredis, with its defaults, reads collections that are longer than the longest whole answer. */
import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { IS_LONG } from '../long.ts';
import type { ProcessCluster } from './cluster.ts';
import { inOneTerm, startWatched } from './steady_term.ts';

/** About 27 MB either way. */
const [MEMBERS, MEMBER_BYTES] = IS_LONG ? [1_000_000, 12] : [5000, 5400];
const BATCH = IS_LONG ? 5000 : 500;
const ENTRIES = 3000;

let cluster: ProcessCluster;
const clients: Redis[] = [];

function connect(port: number): Redis {
  clients.push(new Redis(port));
  return clients[clients.length - 1];
}

beforeAll(async () => {
  cluster = await startWatched(['--answer-timeout-ms', '60000']);
  await cluster.allConnected();
});

afterAll(async () => {
  for (const client of clients) client.disconnect();
  await cluster.stop();
});

it('lists a large set at every node, without an election', () =>
  inOneTerm(cluster, async (leader) => {
    const members = Array.from({ length: MEMBERS }, (_none, at) => `${at}`.padStart(MEMBER_BYTES, '0'));
    const writer = connect(leader);
    for (let at = 0; at < MEMBERS; at += BATCH) await writer.sadd('set', members.slice(at, at + BATCH));
    for (const port of cluster.ports) {
      const client = connect(port);
      const [listed, size] = await Promise.all([client.smembers('set'), client.scard('set')]);
      expect([listed.length, size]).toEqual([MEMBERS, MEMBERS]);
      expect(listed.sort().every((member, at) => member === members[at])).toBe(true);
    }
  }));

it('consumes a backlog through a follower', () =>
  inOneTerm(cluster, async (leader) => {
    const client = connect(cluster.ports.find((port) => port !== leader) ?? leader);
    await client.xgroup('CREATE', 'stream', 'g', '0', 'MKSTREAM');
    const value = 'v'.repeat(10_000);
    const ids: unknown[] = [];
    const add = () => client.xadd('stream', '*', 'f', value);
    while (ids.length < ENTRIES) ids.push(...(await Promise.all(Array.from({ length: 100 }, add))));
    const deliver = async () => {
      const streams = (await client.xreadgroup('GROUP', 'g', 'c', 'STREAMS', 'stream', '>')) as
        | [string, string[][]][]
        | null;
      return streams?.[0][1].map(([id]) => id) ?? [];
    };
    const [first, second, third] = [await deliver(), await deliver(), await deliver()];
    expect([[...first, ...second], second.length > 0, third]).toEqual([ids, true, []]);
    expect((await client.xrange('stream', '-', '+')).map(([id]) => id)).toEqual(ids);
  }));
