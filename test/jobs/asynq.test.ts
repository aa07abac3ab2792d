/** asynq against three real nodes. */
import { fileURLToPath } from 'node:url';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { run as runGo, toolchain } from '../drivers/go.ts';
import { canRun } from '../drivers/toolchain.ts';
import { IS_LONG } from '../long.ts';
import { startBalancer } from './balancer.ts';
import { FailoverRun, FULL_SIZE, until, urlOf, useCluster } from './failover_run.ts';

const SOURCE = fileURLToPath(new URL('asynq', import.meta.url));
const PROGRAM = fileURLToPath(new URL('../../node_modules/.cache/jobs/asynq', import.meta.url));
const KEYS = 'asynq:{default}';
const EXPIRE_LEASES = `
  for _, id in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do redis.call('ZADD', KEYS[1], 1, id) end`;

describe.skipIf(!canRun('asynq', toolchain.missing()))('asynq', () => {
  beforeAll(async () => {
    await runGo('go', ['build', '-o', PROGRAM], SOURCE);
  });
  const cluster = useCluster();

  it('has a program that satisfies gofmt and go vet', async () => {
    expect(await runGo('gofmt', ['-l', '.'], SOURCE)).toBe('');
    await runGo('go', ['vet'], SOURCE);
  });

  it('has its features', async () => {
    // Bucket 1 keeps these tasks away from the next test.
    const urls = cluster().ports.map((port) => `${urlOf(port)}/1`);
    const output = await runGo(PROGRAM, ['features', urls[0], urls[1]]);
    expect(output).toBe('uniqueness\nresults\nretries\ncancellation\ndelays\ninspection\n');
  });

  it('does every acknowledged task while leaders are killed', async () => {
    const url = await startBalancer(cluster().ports);
    const run = new FailoverRun(cluster());
    run.startWorker({ words: [PROGRAM, 'work', url] });
    await run.produce({ words: [PROGRAM, 'produce', url] }, FULL_SIZE);
    const client = await cluster().connect(cluster().ports[0]);
    onTestFinished(() => client.close());
    const expectEmpty = async (verb: string, name: string) =>
      expect(await client.command(verb, `${KEYS}:${name}`), name).toMatchObject({ value: 0 });
    await until(() => expectEmpty('LLEN', 'pending'));
    // A task whose reply was lost is recovered after up to two minutes, which no option shortens. Only the long run waits.
    if (!IS_LONG) {
      await run.killWorkers();
      await client.command('EVAL', EXPIRE_LEASES, '1', `${KEYS}:lease`);
      run.startWorker({ words: [PROGRAM, 'work', url] });
    }
    await until(async () => {
      expect(run.undone()).toEqual([]);
      await expectEmpty('LLEN', 'active');
    });
    expect(run.acknowledged).toBeGreaterThan(FULL_SIZE.jobs / 2);
    console.info(`asynq: ${run.summary()}`);
  });
});
