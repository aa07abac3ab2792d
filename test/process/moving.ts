/** Runs the commands of a move from Redis, as an operator would. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { contentOf, HOST, linkTo, RealRedis, textOf } from '../exchange/real_redis.ts';
import { until } from '../jobs/failover_run.ts';
import { Program } from '../jobs/program.ts';
import { PROGRAM } from '../loader.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

export const BACKLOG = 'repl-backlog-size 256mb';
const SLOTS = 16_384;

/** Returns the masters, which share the slots evenly, and then the nodes without slots. */
export async function startRedisCluster(masters: number, spares = 0): Promise<RealRedis[]> {
  const busPorts = await freePorts(masters + spares);
  const nodes: RealRedis[] = [];
  for (const [at, bus] of busPorts.entries()) {
    const node = await RealRedis.start({
      config: [BACKLOG, 'cluster-enabled yes', `cluster-port ${bus}`, 'cluster-node-timeout 120000'],
    });
    const [first, end] = [at, at + 1].map((share) => Math.ceil((share * SLOTS) / masters));
    if (at < masters) await node.text('CLUSTER', 'ADDSLOTSRANGE', String(first), String(end - 1));
    for (const [other, { port }] of nodes.entries())
      await node.text('CLUSTER', 'MEET', HOST, String(port), String(busPorts[other]));
    nodes.push(node);
  }
  for (const node of nodes)
    await until(async () =>
      expect(await node.text('CLUSTER', 'INFO')).toMatch(/cluster_state:ok.*cluster_slots_ok:16384/s),
    );
  return nodes;
}

/** One node for the tests of a suite. Each finds it empty. */
export function useNode(flags: string[] = []): () => ProcessCluster {
  let cluster: ProcessCluster;
  beforeAll(async () => {
    cluster = await ProcessCluster.prepare(flags, 1);
    cluster.start(cluster.ports[0]);
    await eventually('the node', 60_000, () => cluster.info(cluster.ports[0]));
  });
  beforeEach(async () => void (await linkTo(cluster.ports).ask([['FLUSHALL']])));
  afterAll(() => cluster.stop());
  return () => cluster;
}

export function nodeFlag({ ports }: ProcessCluster): string[] {
  return ['--node', ports.map((port) => `${HOST}:${port}`).join()];
}

/** @param flags Those of the source and the target. */
export function startFollower(flags: readonly string[], goal = '--follow'): Program {
  return new Program({ words: [process.execPath, ...PROGRAM, 'import', goal, ...flags] });
}

/** Waits until the followers of these masters have applied all that the masters have now. */
export async function caughtUp(cluster: ProcessCluster, ...masters: readonly RealRedis[]): Promise<void> {
  const state = linkTo(cluster.ports, 'moving.default');
  for (const master of masters) {
    const field = async (name: string) =>
      new RegExp(`master_${name}:(\\w+)`).exec(await master.text('INFO', 'replication'))?.[1];
    const offset = Number(await field('repl_offset'));
    await until(async () => {
      const [key] = await state.ask([['KEYS', '*']]);
      const [list] = await state.ask([['LRANGE', textOf(key), '1', '-1']]);
      const positions = textOf(list)
        .split(' ')
        .map((text) => JSON.parse(text));
      const id = await field('replid');
      expect(positions.find((one) => one?.replicationId === id).offset).toBeGreaterThanOrEqual(offset);
    });
  }
}

/** Says that the writers are paused. The finish would repair a write that was lost or applied twice, so this expects that it has nothing to repair. */
export async function expectFinishWithoutRepair(finisher: Program): Promise<void> {
  finisher.send('');
  expect(await finisher.exitCode).toBe(0);
  expect(finisher.errors).toContain('compared: the copy is the same as Redis');
  expect(finisher.errors).not.toMatch(/again|skipped/);
}

/** Expects the cluster to hold the same as the masters, and then a new Redis that has loaded its export. */
export async function expectEqualThereAndBack(
  cluster: ProcessCluster,
  masters: readonly RealRedis[],
): Promise<void> {
  const expected = await contentOf(...masters.map(({ link }) => link));
  expect(await contentOf(linkTo(cluster.ports))).toEqual(expected);
  const path = join(cluster.directory, 'back.rdb');
  const { code, stderr } = await runCli(['export', path, '--format', 'rdb', ...nodeFlag(cluster)]);
  expect(code, stderr).toBe(0);
  const back = await RealRedis.start({ rdb: readFileSync(path), config: ['sanitize-dump-payload yes'] });
  expect(await contentOf(back.link)).toEqual(expected);
}
