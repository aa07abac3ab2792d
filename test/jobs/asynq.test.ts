/** asynq against three real nodes. */

import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it } from 'vitest';
import { run as runGo, toolchain } from '../drivers/go.ts';
import { canRun } from '../drivers/toolchain.ts';
import { expectEachJobOnce, SHARD_COUNTS, urlOf, useCluster } from './failover_run.ts';

const SOURCE = fileURLToPath(new URL('asynq', import.meta.url));
const PROGRAM = fileURLToPath(new URL('../../node_modules/.cache/jobs/asynq', import.meta.url));

describe.skipIf(!canRun('asynq', toolchain.missing()))('asynq', () => {
  describe.each(SHARD_COUNTS)('with %i shards', (shards) => {
    beforeAll(async () => {
      await runGo('go', ['build', '-o', PROGRAM], SOURCE);
    });
    const cluster = useCluster(shards);

    it('has its features', async () => {
      // Bucket 1 keeps these tasks away from the next test.
      const urls = cluster().ports.map((port) => `${urlOf(port)}/1`);
      const output = await runGo(PROGRAM, ['features', urls[0], urls[1]]);
      expect(output).toBe('uniqueness\nresults\nretries\ncancellation\ndelays\ninspection\n');
    });

    it('runs each task once through the proxy, while nodes are killed', async () => {
      const role = (name: string) => (url: string) => ({ words: [PROGRAM, name, url] });
      await expectEachJobOnce('asynq', cluster(), 1000, role('produce'), [role('work')]);
    });
  });
});
