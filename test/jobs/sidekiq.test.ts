/** Sidekiq against three real nodes. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { canRun } from '../drivers/toolchain.ts';
import {
  BOUNDED_SHARD_COUNTS,
  expectEachJobOnce,
  FailoverRun,
  until,
  urlOf,
  useCluster,
} from './failover_run.ts';

const PROGRAM = fileURLToPath(new URL('ruby/sidekiq_program.rb', import.meta.url));
const isMissing = spawnSync('ruby', ['-rsidekiq', '-e', '0']).status !== 0;
const sidekiq = (...words: string[]) => ({ words: ['ruby', PROGRAM, ...words] });

describe.skipIf(!canRun('Sidekiq', isMissing ? 'Sidekiq' : null))('Sidekiq', () => {
  describe.each(BOUNDED_SHARD_COUNTS)('with %i shards', (shards) => {
    const cluster = useCluster(shards);

    it('runs each job once through the proxy, while nodes are killed', async () => {
      const work = (url: string) => sidekiq('work', url);
      await expectEachJobOnce('Sidekiq', cluster(), 1000, (url) => sidekiq('produce', url), [work]);
    });
  });

  describe('with the nodes as its sentinels', () => {
    const cluster = useCluster();

    it('goes on after the leader is killed', async () => {
      const urls = cluster().ports.map(urlOf);
      const run = new FailoverRun(cluster());
      run.startWorker(sidekiq('work', ...urls));
      const producer = await run.produce(sidekiq('produce', ...urls), { jobs: 200, kills: 1 });
      await cluster().end(await cluster().leader(), 'SIGKILL');
      await cluster().leader();
      producer.send('1000 1020');
      await until(() => expect(run.doneFrom(1000)).toBe(20));
    });
  });
});
