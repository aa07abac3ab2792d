/** While an upgrade is held, each version's tool backs up the cluster, and either version restores that. */
import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { answerOfReply } from '../../../sim/database/spec/answer.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import type { Client } from '../../../src/client/client.ts';
import { lastRelease } from '../../earlier.ts';
import { eventually, ProcessCluster } from '../cluster.ts';
import { readAll, writeRandomly } from './random_data.ts';

const earlier = await lastRelease();
const HOLD = ['--hold-revision', '21'];
const ACCOUNTS = Array.from({ length: 8 }, (_none, at) => `account${at}`);

const run = (program: readonly string[], ...words: string[]) =>
  promisify(execFile)(process.execPath, [...program, ...words]);

/** Starts all nodes, and connects to the first once it takes writes. */
async function start(cluster: ProcessCluster, program: readonly string[]): Promise<Client> {
  for (const port of cluster.ports) cluster.start(port, program);
  await cluster.allAnswer();
  const client = await cluster.connect(cluster.ports[0]);
  onTestFinished(() => client.close());
  await eventually(
    'a leader',
    60_000,
    async () => (await client.command('DEL', 'x')).type !== 'error' || null,
  );
  return client;
}

async function prepare(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.prepare(HOLD, nodes);
  onTestFinished(async () => await cluster.stop());
  return cluster;
}

it.skipIf(!earlier.isBuilt).each([1, 4])(
  'a backup of %i shards under transfers is whole',
  async (shards) => {
    const today = ProcessCluster.program;
    const cluster = await prepare(3);
    const client = await start(cluster, earlier.program);
    if (shards > 1) await cluster.split(shards);
    await cluster.end(cluster.ports[1], 'SIGTERM');
    cluster.start(cluster.ports[1], today);
    await cluster.allAnswer();
    await cluster.leader();
    await writeRandomly(client, new SimRandom('upgrade'), 500);
    const teller = await cluster.connect(cluster.ports[2]);
    onTestFinished(() => teller.close());
    await teller.command('USE', 'bank');
    let isOver = false;
    const transfers = (async () => {
      for (let n = 0; !isOver; n++) {
        const [from, to] = [ACCOUNTS[n % 8], ACCOUNTS[(3 * n + 1) % 8]];
        await teller.command('TXN', 'THEN', '3', 'DECRBY', from, '5', '3', 'INCRBY', to, '5');
      }
    })();
    const held = await readAll(client);
    const [old, upgraded] = cluster.ports.map((port) => ['backup', '--node', `127.0.0.1:${port}`]);
    const [first, second, history] = ['first', 'second.tar', 'history'].map(
      (name) => `${cluster.directory}/${name}`,
    );
    await run(today, ...old, first);
    await run(today, ...upgraded, second, '--base', first);
    mkdirSync(`${history}/bases`, { recursive: true });
    await run(earlier.program, ...upgraded, history);
    isOver = true;
    await transfers;

    for (const [backup, program] of [
      [first, earlier.program],
      [second, today],
      [history, today],
    ] as const) {
      const target = await prepare(1);
      await run(program, 'restore', backup, target.directory, '--peers', `127.0.0.1:${target.ports[0]}`);
      const restored = await start(target, program);
      const found = await readAll(restored);
      for (const [read, answer] of held) expect(found.get(read), `${backup} ${read}`).toEqual(answer);
      await restored.command('USE', 'bank');
      const balances = answerOfReply(await restored.command('MGET', ...ACCOUNTS)) as string[];
      expect(balances).not.toContain(null);
      expect(balances.reduce((sum, balance) => sum + Number(balance), 0)).toBe(0);
      await target.end(target.ports[0], 'SIGKILL');
    }
  },
  300_000,
);
