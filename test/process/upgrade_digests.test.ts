/** Replicas of two versions must compute the same digests. It needs a built checkout of an earlier version in ENVELOPEDB_EARLIER. */

import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { eventually, ProcessCluster } from './cluster.ts';

const EARLIER = process.env.ENVELOPEDB_EARLIER;
const SCRIPT = `redis.call('HINCRBY', KEYS[1], ARGV[1], 1) return redis.call('XADD', KEYS[2], 'MAXLEN', 500, '*', 'n', ARGV[1])`;

/** Writes to hot collections through one node until it is stopped. Returns how many pushes were acknowledged. */
function startLoad(port: number): () => Promise<number> {
  const redis = new Redis({ host: '127.0.0.1', port, autoResendUnfulfilledCommands: false });
  let [isRunning, pushed] = [true, 0];
  const write = async (): Promise<void> => {
    while (isRunning) {
      const member = `member:${Math.floor(Math.random() * 2000)}`;
      await Promise.allSettled([
        redis.zadd('scores', Math.random(), member),
        redis.eval(SCRIPT, 2, 'counts', 'events', member),
        redis
          .multi()
          .sadd('set', member)
          .spop('set', Number(Math.random() < 0.3))
          .exec(),
        redis.rpush('list', member).then(() => pushed++),
      ]);
    }
  };
  const writers = Array.from({ length: 8 }, write);
  return async () => {
    isRunning = false;
    await Promise.all(writers);
    redis.disconnect();
    return pushed;
  };
}

it.skipIf(EARLIER === undefined)('digests agree at every step of an upgrade under load', async () => {
  const cluster = await ProcessCluster.prepare();
  const figure = async (port: number, name: string) => Number((await cluster.info(port))?.get(name));
  const compareMore = async (): Promise<void> => {
    const leader = await cluster.leader();
    const before = await figure(leader, 'commit_index');
    for (const port of cluster.ports.filter((one) => one !== leader))
      await eventually('a compared window', 60_000, async () =>
        (await figure(port, 'compared_index')) > before + 2048 ? true : null,
      );
  };
  try {
    for (const port of cluster.ports) cluster.start(port, [join(EARLIER ?? '', 'dist/src/cli/main.js')]);
    await cluster.allAnswer();
    let pushed = 0;
    for (const [at, port] of cluster.ports.entries()) {
      const stop = startLoad(cluster.ports[(at + 1) % 3]);
      await compareMore();
      await cluster.end(port, 'SIGTERM');
      cluster.start(port);
      await cluster.allAnswer();
      await compareMore();
      // The upgraded node leads too, and takes over the records that scripts write.
      const id = String(await figure(port, 'node'));
      if ((await cluster.leader()) !== port) await cluster.member(port, 'transfer', id);
      await compareMore();
      pushed += await stop();
    }
    const client = await cluster.connect(cluster.ports[0]);
    const length = await client.command('LLEN', 'list');
    expect(length.type === 'integer' && Number(length.value)).toBeGreaterThanOrEqual(pushed);
    expect(cluster.log).not.toContain('state-diverged');
  } finally {
    await cluster.stop();
  }
});
