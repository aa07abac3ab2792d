/** BullMQ against three real nodes. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { IS_LONG } from '../long.ts';
import {
  expectEachJobOnce,
  FailoverRun,
  SHARD_COUNTS,
  sizeOr,
  until,
  urlOf,
  useCluster,
} from './failover_run.ts';
import { BULLMQ_CASES, openQueue } from './node/bullmq_cases.mjs';
import { nodeLibraries } from './node_libraries.ts';

const PROGRAM = fileURLToPath(new URL('node/bullmq_program.cjs', import.meta.url));

describe.each(SHARD_COUNTS)('BullMQ with %i shards', (shards) => {
  let libraries: string;
  beforeAll(async () => {
    libraries = await nodeLibraries();
  });
  const cluster = useCluster(shards);
  const bullmq = () => createRequire(join(libraries, 'any.js'))('bullmq');

  it.each(Object.entries(BULLMQ_CASES))('%s', async (name, check) => {
    await check(await openQueue(bullmq(), name, cluster().ports.map(urlOf)));
  });

  const command = (...words: string[]) => ({
    words: [process.execPath, PROGRAM, ...words],
    env: { NODE_PATH: libraries },
  });

  if (IS_LONG)
    it('runs each job once through the proxy, while nodes are killed', async () => {
      const work = (url: string) => command('work', 'proxied', url);
      await expectEachJobOnce('BullMQ', cluster(), 1000, (url) => command('produce', 'proxied', url), [work]);
    });

  if (IS_LONG || shards === 1)
    it("does every acknowledged job while nodes are killed, with ioredis' Cluster", async () => {
      // A cluster client needs the tag, as with Redis.
      const [name, urls, size] = ['{cluster}', cluster().ports.map(urlOf), sizeOr({ jobs: 300, kills: 1 })];
      const run = new FailoverRun(cluster());
      run.startWorker(command('work', name, ...urls));
      await run.produce(command('produce', name, ...urls), size);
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
    });
});
