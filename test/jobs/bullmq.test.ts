/** BullMQ against three real nodes. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startBalancer } from './balancer.ts';
import { FailoverRun, FULL_SIZE, type Size, sizeOr, until, urlOf, useCluster } from './failover_run.ts';
import { BULLMQ_CASES, openQueue } from './node/bullmq_cases.mjs';
import { nodeLibraries } from './node_libraries.ts';

const PROGRAM = fileURLToPath(new URL('node/bullmq_program.cjs', import.meta.url));

describe('BullMQ', () => {
  let libraries: string;
  beforeAll(async () => {
    libraries = await nodeLibraries();
  });
  const cluster = useCluster();
  const bullmq = () => createRequire(join(libraries, 'any.js'))('bullmq');

  it.each(Object.entries(BULLMQ_CASES))('%s', async (name, check) => {
    await check(await openQueue(bullmq(), name, cluster().ports.map(urlOf)));
  });

  async function expectNoLoss(name: string, urls: readonly string[], size: Size): Promise<void> {
    const command = (role: string) => ({
      words: [process.execPath, PROGRAM, role, name, ...urls],
      env: { NODE_PATH: libraries },
    });
    const run = new FailoverRun(cluster());
    run.startWorker(command('work'));
    await run.produce(command('produce'), size);
    const queue = new (bullmq().Queue)(name, { connection: { url: urlOf(cluster().ports[0]) } });
    onTestFinished(() => queue.close());
    await until(async () => {
      expect(run.undone()).toEqual([]);
      expect(await queue.getJobCountByTypes('waiting', 'active', 'delayed')).toBe(0);
    });
    expect(await queue.getFailedCount()).toBe(0);
    expect(await queue.getCompletedCount()).toBeGreaterThanOrEqual(run.acknowledged);
    expect(run.acknowledged).toBeGreaterThan(size.jobs / 2);
    console.info(`BullMQ, ${name}: ${run.summary()}`);
  }

  it("does every acknowledged job while leaders are killed, with ioredis' Cluster", async () => {
    await expectNoLoss('cluster client', cluster().ports.map(urlOf), sizeOr({ jobs: 300, kills: 1 }));
  });

  it('does every acknowledged job while leaders are killed, through a balancer', async () => {
    await expectNoLoss('balancer', [await startBalancer(cluster().ports)], FULL_SIZE);
  });
});
