/** What this version refuses of earlier releases, and that the advice in each refusal works. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { open } from '../../src/index.ts';
import { lastRelease, release } from '../earlier.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const RELEASE = await lastRelease();
const WITH_GROUPS = await release('1.2.0');
const PATIENCE = { timeout: 60_000 };

async function prepare(nodes: number, options: readonly string[] = []): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare(options, nodes);
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Sends the commands on one connection, until none fails. Returns the last reply. */
function send(cluster: ProcessCluster, port: number, ...lines: string[]) {
  return eventually(lines.join(), PATIENCE.timeout, async () => {
    const client = await cluster.connect(port).catch(() => null);
    if (client === null) return null;
    const replies = await Promise.all(lines.map((line) => client.command(...line.split(' '))));
    client.close();
    return replies.some(({ type }) => type === 'error') ? null : replies[replies.length - 1];
  });
}

describe.skipIf(!RELEASE.isBuilt)('the last release', () => {
  it('is refused while it is held at a lower revision, keeps its hold, and is upgraded by a full restart', async () => {
    const hold = ['--hold-revision', '20'];
    const cluster = await prepare(3, hold);
    const [first, , last] = cluster.ports;
    const status = async (port: number) => Object.fromEntries((await cluster.info(port)) ?? []);
    for (const port of cluster.ports) cluster.start(port, RELEASE.program);
    await cluster.leader();
    await cluster.split(2);
    await send(cluster, first, 'HSET a f 1', 'HSET b f 1');

    await cluster.end(last, 'SIGTERM');
    cluster.options = [];
    cluster.start(last);
    for (const port of [first, last])
      await expect
        .poll(async () => JSON.stringify(await status(port)), PATIENCE)
        .toMatch(/has peer revision 20, and the version of node 3 needs 21: start node 3 with its previous/);
    await send(cluster, first, 'HSET a g 2', 'HSET b g 2');

    await cluster.end(last, 'SIGKILL');
    cluster.options = hold;
    cluster.start(last, RELEASE.program);
    await send(cluster, last, 'HSET a h 3', 'HSET b h 3');
    for (const port of cluster.ports)
      expect(await status(port)).toMatchObject({ common_peer_revision: '20', held_peer_revision: '20' });

    await Promise.all(cluster.ports.map((port) => cluster.end(port, 'SIGKILL')));
    cluster.options = [];
    for (const port of cluster.ports) cluster.start(port);
    for (const port of cluster.ports) {
      await expect.poll(() => status(port), PATIENCE).toMatchObject({ upgrade: 'complete', ready: 'yes' });
      for (const key of 'ab') expect(await send(cluster, port, `HLEN ${key}`)).toMatchObject({ value: 3 });
    }
    expect(cluster.log).not.toMatch(/state-diverged|node-failed/);
  });
});

describe.skipIf(!WITH_GROUPS.isBuilt)('release 1.2.0', () => {
  it('may have stored a second group, which keeps the node from starting until it is taken out whole', async () => {
    const cluster = await prepare(1);
    const [port] = cluster.ports;
    const [data, store] = [`node-${port}`, 'store'].map((name) => join(cluster.directory, name));
    const program = join(import.meta.dirname, 'fixed_group_node.mjs');
    const writer = spawn(process.execPath, [program, WITH_GROUPS.directory, data, `${port}`]);
    onTestFinished(() => void writer.kill('SIGKILL'));
    await send(cluster, port, 'SET first 1', 'GROUP 2', 'SET flushed 2', 'FLUSH', 'SET logged 3');
    writer.kill('SIGKILL');
    await once(writer, 'exit');

    cluster.start(port);
    const advice = `repair ${data}/group-2 --as store --to NEW`;
    await expect.poll(() => cluster.log, PATIENCE).toContain(advice);
    await expect.poll(() => cluster.isRunning(port), PATIENCE).toBe(false);
    await cluster.run(...advice.replace('NEW', store).split(' '));
    const db = await open(store);
    onTestFinished(() => db.close());
    const bucket = db.bucket('default', { values: 'json' });
    expect(['first', 'flushed', 'logged'].map((key) => bucket.get(key))).toEqual([undefined, 2, 3]);

    renameSync(`${data}/group-2`, `${store}.old`);
    cluster.start(port);
    expect(await send(cluster, port, 'EXISTS first flushed logged')).toMatchObject({ value: 1 });
  });
});
