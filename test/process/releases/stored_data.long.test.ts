/**
 * What each release stores opens whole. The release writes seeded data and reads it back, and this version must give the same
 * answers from its files and backups. The fixtures of `earlier_stores.test.ts` are the quick sample of this.
 */
import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { type Answer, answerOfReply } from '../../../sim/database/spec/answer.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import type { Client } from '../../../src/client/client.ts';
import { open } from '../../../src/index.ts';
import { type Release, release, VERSIONS } from '../../earlier.ts';
import { eventually, ProcessCluster } from '../cluster.ts';
import { readAll, writeRandomly } from './random_data.ts';
import { contentsOf } from './store_contents.mjs';

const WRITES = 1500;
const SHARDS = 4;
const FIRST_WITH_LIVE_BACKUPS = VERSIONS.indexOf('86155f7');
const FIRST_WITH_SHARDS = VERSIONS.indexOf('0.1.0');
const FIRST_WITH_NODE_FLAG = VERSIONS.indexOf('1.0.0');
const run = promisify(execFile);

type Held = Map<string, Answer>;

async function prepare(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare([], nodes);
  onTestFinished(async () => await cluster.stop());
  return cluster;
}

/** Starts all nodes, and connects to the first once it takes writes. */
async function start(cluster: ProcessCluster, program = ProcessCluster.program): Promise<Client> {
  for (const port of cluster.ports) cluster.start(port, program);
  await cluster.allAnswer();
  const client = await cluster.connect(cluster.ports[0]);
  onTestFinished(() => client.close());
  await eventually('a node that takes writes', 60_000, async () => {
    return (await client.command('DEL', 'nothing')).type === 'error' ? null : true;
  });
  return client;
}

async function split(client: Client): Promise<void> {
  const answers = async (line: string, expected: RegExp) =>
    await eventually(line, 60_000, async () => {
      return expected.test(`${answerOfReply(await client.command(...line.split(' ')))}`) || null;
    });
  await answers(`SHARD SPLIT INTO ${SHARDS}`, /^[^!]/);
  await answers('SHARD STATUS', /settled:yes/);
}

/** The first half of the writes is in tables, and the second only in the log. */
async function fill(client: Client, seed: string): Promise<Held> {
  const random = new SimRandom(seed);
  expect(await writeRandomly(client, random, WRITES)).toBeGreaterThan(WRITES / 20);
  await client.command('FLUSH');
  await writeRandomly(client, random, WRITES);
  return await readAll(client);
}

async function expectHeld(client: Client, held: Held): Promise<void> {
  const found = await readAll(client);
  for (const [read, answer] of held) expect(found.get(read), read).toEqual(answer);
}

async function stop(cluster: ProcessCluster, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
  await Promise.all(cluster.ports.map((port) => cluster.end(port, signal)));
}

/** This version restores the backup as a node of its own. */
async function expectRestored(backup: string, held: Held): Promise<void> {
  const target = await prepare(1);
  const peers = `127.0.0.1:${target.ports[0]}`;
  await run(process.execPath, [
    ...ProcessCluster.program,
    'restore',
    backup,
    target.directory,
    '--peers',
    peers,
  ]);
  await expectHeld(await start(target), held);
  await stop(target, 'SIGKILL');
}

function backUp({ program }: Release, ...words: string[]): Promise<unknown> {
  return run(process.execPath, [...program, 'backup', ...words]);
}

describe.each(VERSIONS)('what release %s stored', async (version) => {
  const earlier = await release(version);
  const age = VERSIONS.indexOf(version);
  const hasShards = age >= FIRST_WITH_SHARDS;

  it.skipIf(!earlier.isBuilt).each([
    { nodes: 1, signal: 'SIGKILL' },
    { nodes: 1, signal: 'SIGTERM' },
    { nodes: 3, signal: 'SIGKILL' },
    { nodes: 3, signal: 'SIGTERM' },
  ] as const)(
    'opens whole on $nodes nodes after $signal, also after a compaction',
    async ({ nodes, signal }) => {
      const cluster = await prepare(nodes);
      const writer = await start(cluster, earlier.program);
      if (nodes > 1 && hasShards) await split(writer);
      const held = await fill(writer, `${nodes} ${signal}`);
      await stop(cluster, signal);
      const reader = await start(cluster);
      await expectHeld(reader, held);
      await reader.command('FLUSH');
      await reader.command('MERGE');
      await stop(cluster, 'SIGKILL');
      await expectHeld(await start(cluster), held);
      expect(cluster.log).not.toContain('state-diverged');
    },
  );

  it.skipIf(!earlier.isBuilt)("is restored whole from the backup of a killed node's files", async () => {
    const cluster = await prepare(1);
    const held = await fill(await start(cluster, earlier.program), 'files');
    await stop(cluster, 'SIGKILL');
    const [files, backup] = [`node-${cluster.ports[0]}`, 'backup'].map((name) =>
      join(cluster.directory, name),
    );
    await backUp(earlier, files, backup);
    rmSync(files, { recursive: true });
    await run(process.execPath, [...ProcessCluster.program, 'restore', backup, files]);
    await expectHeld(await start(cluster), held);
  });

  if (age >= FIRST_WITH_LIVE_BACKUPS)
    it.skipIf(!earlier.isBuilt).each(hasShards ? [1, SHARDS] : [1])(
      'is restored whole from live backups of %i shards: a folder, an increment and an archive',
      async (shards) => {
        const cluster = await prepare(1);
        const client = await start(cluster, earlier.program);
        if (shards > 1) await split(client);
        const from = [age >= FIRST_WITH_NODE_FLAG ? '--node' : '--from', `127.0.0.1:${cluster.ports[0]}`];
        const [monday, tuesday, archive] = ['monday', 'tuesday', 'tuesday.tar.gz'].map((name) =>
          join(cluster.directory, name),
        );
        const first = await fill(client, 'monday');
        await backUp(earlier, ...from, monday);
        const second = await fill(client, 'tuesday');
        await backUp(earlier, ...from, tuesday, '--base', monday);
        await backUp(earlier, ...from, archive);
        await stop(cluster, 'SIGKILL');
        await expectRestored(monday, first);
        await expectRestored(tuesday, second);
        await expectRestored(archive, second);
      },
    );

  it.skipIf(!earlier.isBuilt).each(['closed', 'killed'])(
    'opens whole as a store that was %s',
    async (end) => {
      const { directory } = await prepare(0);
      const program = join(import.meta.dirname, 'write_store.mjs');
      const { stdout } = await run(process.execPath, [program, earlier.directory, directory, end]).catch(
        (killed) => killed,
      );
      const db = await open(directory);
      onTestFinished(async () => await db.close());
      expect(await contentsOf(db, JSON.parse(stdout).kinds)).toEqual(JSON.parse(stdout).contents);
    },
  );
});
