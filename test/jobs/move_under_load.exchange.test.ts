/** Whole moves to three nodes and back, while clients write. A node and the tool are killed on the way. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Cluster } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { runCli } from '../cli/run_cli.ts';
import { contentOf, HOST, linkTo, RealRedis, range } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { IS_LONG } from '../long.ts';
import type { ProcessCluster } from '../process/cluster.ts';
import {
  BACKLOG,
  caughtUp,
  expectEqualThereAndBack,
  expectFinishWithoutRepair,
  nodeFlag,
  startFollower,
  startRedisCluster,
} from '../process/moving.ts';
import { until, urlOf, useCluster } from './failover_run.ts';
import { nodeLibraries } from './node_libraries.ts';
import type { Program } from './program.ts';

/**
 * @param write Makes some writes. It is called again and again until the tool asks for the pause.
 * @param pause Stops all other writers.
 */
async function moveUnderLoad(
  cluster: ProcessCluster,
  masters: readonly RealRedis[],
  flags: readonly string[],
  write: (round: number) => Promise<unknown>,
  pause = async (): Promise<void> => {},
): Promise<void> {
  let finisher: Program;
  let isWriting = true;
  const load = (async () => {
    for (let round = 0; isWriting; round++) {
      await write(round);
      // This only bounds the load, so that a slow machine can catch up.
      await new Promise((resolve) => setTimeout(resolve, 40));
    }
  })();
  try {
    const first = startFollower(flags);
    await until(() => expect(first.errors).toContain('following'));
    const leader = await cluster.leader();
    await cluster.end(leader, 'SIGKILL');
    await caughtUp(cluster, ...masters);
    cluster.start(leader);
    await first.kill();
    const second = startFollower(flags);
    await until(() => expect(second.errors.match(/going on at offset/g)).toHaveLength(masters.length));
    await caughtUp(cluster, ...masters);
    expect(first.errors + second.errors).not.toMatch(/again|skipped/);
    finisher = startFollower(flags, '--finish');
    await until(() => expect(finisher.errors).toContain('pause the writers now'));
  } finally {
    isWriting = false;
    await load;
  }
  await pause();
  await expectFinishWithoutRepair(finisher);
}

describe.skipIf(!HAS_REDIS_8)('a BullMQ application', () => {
  const cluster = useCluster();

  it('moves from a Redis under load, and its data moves back', async () => {
    const { Queue, Worker } = createRequire(join(await nodeLibraries(), 'any.js'))('bullmq');
    const redis = await RealRedis.start({ config: [BACKLOG] });
    const [added, done]: string[][] = [[], []];
    const open = (url: string) => {
      const options = { connection: { url } };
      const both = [
        new Queue('mail', options),
        new Worker('mail', async ({ name }: { name: string }) => void done.push(name), options),
      ];
      onTestFinished(async () => void (await Promise.all(both.map((one) => one.close()))));
      return both;
    };
    const [queue, worker] = open(redis.url);
    const add = (name: string, options: object) =>
      queue.add(name, { to: 'Zoë' }, options).then(() => added.push(name));
    const flags = ['--from', redis.url, ...nodeFlag(cluster())];
    const kinds = [{}, { priority: 2 }, { delay: 30 }, { removeOnComplete: true }];
    const write = (round: number) => add(`job ${round}`, kinds[round % kinds.length]);
    await moveUnderLoad(cluster(), [redis], flags, write, async () => {
      await worker.close();
      for (const [at, options] of kinds.entries()) await add(`waiting ${at}`, options);
      await queue.close();
      // This key would expire between the comparisons below.
      await redis.text('DEL', 'bull:mail:stalled-check');
    });
    await expectEqualThereAndBack(cluster(), [redis]);

    open(urlOf(cluster().ports[0]));
    await until(() => expect(done.toSorted()).toEqual(added.toSorted()));
  });
});

if (IS_LONG)
  describe.skipIf(!HAS_REDIS_8)('a Redis Cluster of three masters', () => {
    const cluster = useCluster(2);

    it('moves under load into shards, and its data moves back', async () => {
      const masters = await startRedisCluster(3);
      const client = new Cluster([{ host: HOST, port: masters[0].port }]);
      onTestFinished(() => client.disconnect());
      await Promise.all(range(100).map((at) => client.set(`before ${at}`, at, 'EX', 9000)));

      const flags = ['--from', masters[1].url, ...nodeFlag(cluster())];
      await moveUnderLoad(cluster(), masters, flags, (round) =>
        Promise.all([
          client.incr(`counter ${round % 11}`),
          client.rpush(`list ${round % 7}`, round),
          client.hincrby(`hash ${round % 5}`, `f${round % 3}`, 2),
          client.zincrby(`zset ${round % 5}`, 0.5, `m${round % 9}`),
          client.xadd(`stream ${round % 3}`, '*', 'round', round),
          client.del(`before ${round % 50}`),
        ]),
      );
      await expectEqualThereAndBack(cluster(), masters);

      const copied = await runCli([
        'import',
        '--from',
        `${masters[0].url}/0`,
        '--bucket',
        'copy',
        ...nodeFlag(cluster()),
      ]);
      expect(copied.code, copied.stderr).toBe(0);
      expect(await contentOf(linkTo(cluster().ports, 'copy'))).toEqual(
        await contentOf(...masters.map(({ link }) => link)),
      );
    });
  });
