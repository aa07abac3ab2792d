/**
 * `npm run bench -- rebuild [MB]`: replaces a follower by a new node, which receives a snapshot of 1 GB while clients write.
 * Measures the transfer rate and the writers' latency.
 */

import { rmSync, statSync } from 'node:fs';
import { Command } from '@commander-js/extra-typings';
import { percentile } from '../sim/percentile.ts';
import { Client } from '../src/client/client.ts';
import { eventually, ProcessCluster } from '../test/process/cluster.ts';
import { positive } from './options.ts';
import { SteadyLoad } from './steady_load.ts';
import { formatTable } from './table.ts';

const MB = 1e6;
const STATE_MB = 1000;
const FILL_VALUE_BYTES = 10_000;
/** Writes in flight while filling the store. */
const FILL_WINDOW = 64;
const WRITERS = 20;
const VALUE_BYTES = 100;
const KEYS = 10_000;
const IDLE_MS = 15_000;

export const benchRebuild = new Command('rebuild')
  .description('a follower of 1 GB rebuilt by snapshot under load')
  .argument('[MB]', 'the size of the data', positive, STATE_MB)
  .action(async (megabytes) => {
    const stateBytes = megabytes * MB;
    await using cluster = await ProcessCluster.start();
    const leader = await cluster.leader();
    await cluster.allAnswer();
    await fill(leader, stateBytes);
    const [lost = 0, other = 0] = cluster.ports.filter((port) => port !== leader);
    // Flushes and compacts first, so that this work is not measured.
    for (const port of cluster.ports) await command(port, 'MERGE');
    const load = new SteadyLoad({
      ports: [leader, other],
      writers: WRITERS,
      valueBytes: VALUE_BYTES,
      keys: KEYS,
    });
    const logged = cluster.log.length;
    load.start();
    await new Promise((resolve) => setTimeout(resolve, IDLE_MS / 5));
    const idleFrom = performance.now();
    process.stderr.write('measuring writes with nothing else under way\n');
    await new Promise((resolve) => setTimeout(resolve, IDLE_MS));

    const id = 1 + cluster.ports.indexOf(lost);
    // Leadership may have moved on a busy machine. This benchmark must lose a follower.
    if ((await cluster.leader()) === lost) {
      await cluster.member(leader, 'transfer', String(1 + cluster.ports.indexOf(leader)));
      await eventually('another leader', 10_000, async () =>
        (await cluster.leader()) === leader ? true : null,
      );
    }
    const idleTo = performance.now();
    await cluster.end(lost, 'SIGKILL');
    rmSync(`${cluster.directory}/node-${lost}`, { recursive: true });
    process.stderr.write(await cluster.member(leader, 'remove', String(id)));
    cluster.join(lost, leader);
    const file = `${cluster.directory}/node-${lost}/snapshot`;
    const startedAt = await eventually('the first bytes of the snapshot', 60_000, async () =>
      sizeOf(file) > 0 ? performance.now() : null,
    );
    process.stderr.write('the snapshot is fetched\n');
    let bytes = 0;
    let fetchedAt = startedAt;
    const installedAt = await eventually('the installed snapshot', 600_000, async () => {
      const size = sizeOf(file);
      if (size > bytes) fetchedAt = performance.now();
      bytes = Math.max(bytes, size);
      return cluster.log.includes('snapshot-installed') ? performance.now() : null;
    });
    await eventually('the vote of the new node', 60_000, async () => {
      return (await cluster.info(leader))?.get('voters')?.split(' ').length === 3 ? true : null;
    });
    const votesAt = performance.now();
    await load.stop();
    const changes = cluster.log
      .slice(logged)
      .split('\n')
      .filter((line) => line.includes('leader-known'));
    for (const line of changes) process.stderr.write(`${line}\n`);
    const idle = load.latenciesBetween(idleFrom, idleTo);
    const fetching = load.latenciesBetween(startedAt, fetchedAt);
    const rebuilding = load.latenciesBetween(startedAt, installedAt);
    const row = (name: string, latencies: readonly number[], ms: number): string[] => [
      name,
      (latencies.length / (ms / 1000)).toFixed(0),
      percentile(latencies, 0.5).toFixed(1),
      percentile(latencies, 0.99).toFixed(1),
      `${(percentile(latencies, 0.99) / percentile(idle, 0.99)).toFixed(2)}x`,
    ];
    process.stdout.write(
      formatTable([
        [`${WRITERS} writers, 100-byte values`, 'writes/s', 'p50 ms', 'p99 ms', 'p99 of idle'],
        row('nothing else', idle, idleTo - idleFrom),
        row('while the snapshot is fetched', fetching, fetchedAt - startedAt),
        row('until it is installed', rebuilding, installedAt - startedAt),
      ]),
    );
    const rate = (ms: number): string => `${(bytes / MB / (ms / 1000)).toFixed(0)} MB/s`;
    process.stdout.write(
      `${(bytes / MB).toFixed(0)} MB fetched in ${seconds(fetchedAt - startedAt)} (${rate(fetchedAt - startedAt)}), ` +
        `installed after ${seconds(installedAt - startedAt)} (${rate(installedAt - startedAt)}), ` +
        `a voter after ${seconds(votesAt - startedAt)}; ${load.failures} writes failed\n`,
    );
  });

async function fill(port: number, stateBytes: number): Promise<void> {
  const client = await Client.connect({ host: '127.0.0.1', port });
  const count = Math.ceil(stateBytes / FILL_VALUE_BYTES);
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < count) {
      const n = next++;
      if (n % 10_000 === 0) process.stderr.write(`filled ${((n * FILL_VALUE_BYTES) / MB).toFixed(0)} MB\n`);
      // The values are distinct and incompressible.
      await client.set(`fill:${n}`, `${n}:`.repeat(FILL_VALUE_BYTES).slice(0, FILL_VALUE_BYTES));
    }
  };
  await Promise.all(Array.from({ length: FILL_WINDOW }, write));
  client.close();
}

async function command(port: number, ...words: readonly string[]): Promise<void> {
  const client = await Client.connect({ host: '127.0.0.1', port });
  await client.command(...words);
  client.close();
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
