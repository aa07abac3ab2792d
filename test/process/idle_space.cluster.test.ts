/** Idle nodes reclaim the disk space of dead keys within a minute. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Client } from '../../src/client/client.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const KEYS = 3000;
const VALUE = 'x'.repeat(2000);
const OPTIONS = ['--memtable-bytes', String(1 << 20), '--log-bytes', String(1 << 23)];
/** A log keeps its current segment and a spare one, each an eighth of `--log-bytes`, and perhaps the one before. */
const LOG_BYTES_MAX = 3.1 * (1 << 20);

function bytesIn(directory: string): number {
  return readdirSync(directory)
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, size) => sum + size, 0);
}

async function forEachKey(client: Client, verb: string, ...rest: string[]): Promise<void> {
  const replies = await Promise.all(
    Array.from({ length: KEYS }, (_none, n) => client.command(verb, `k${n}`, ...rest)),
  );
  expect(replies.filter(({ type }) => type === 'error')).toEqual([]);
}

const WAYS: Record<string, (client: Client) => Promise<unknown>> = {
  FLUSHALL: (client) => client.command('FLUSHALL'),
  DEL: (client) => forEachKey(client, 'DEL'),
  expiry: (client) => forEachKey(client, 'PEXPIRE', '100'),
};

it.concurrent.each([
  { way: 'FLUSHALL', nodes: 3, compaction: 'levelled', restarts: false },
  { way: 'DEL', nodes: 1, compaction: 'size-tiered', restarts: true },
  { way: 'expiry', nodes: 1, compaction: 'levelled', restarts: false },
])(
  'disk space is reclaimed after $way, on $nodes $compaction node(s), restarted: $restarts',
  async ({ way, nodes, compaction, restarts }) => {
    await using cluster = await ProcessCluster.prepare([...OPTIONS, '--compaction', compaction], nodes);
    const [first] = cluster.ports;
    const bytesOf = (part: string): number[] =>
      cluster.ports.map((port) => bytesIn(`${cluster.directory}/node-${port}/${part}`));
    const connect = async (): Promise<Client> => {
      await cluster.allAnswer();
      const client = await cluster.connect(first);
      await eventually(
        'a leader',
        20_000,
        async () => (await client.command('GET', 'k')).type !== 'error' || null,
      );
      return client;
    };
    for (const port of cluster.ports) cluster.start(port);
    let client = await connect();
    await forEachKey(client, 'SET', VALUE);
    await eventually('tables', 20_000, async () => Math.min(...bytesOf('tables')) > 4_000_000 || null);
    await WAYS[way](client);
    await client.set('later', 'kept');
    if (restarts) {
      client.close();
      await cluster.end(first, 'SIGKILL');
      cluster.start(first);
      client = await connect();
    }
    await eventually('small tables', 60_000, async () => Math.max(...bytesOf('tables')) < 400_000 || null);
    await eventually('short logs', 20_000, async () => Math.max(...bytesOf('log')) < LOG_BYTES_MAX || null);
    expect(await client.command('DBSIZE')).toMatchObject({ value: 1 });
    client.close();
  },
  150_000,
);
