/** Release 1.0.0 computes other digests. Each version ignores the other's, and compares its own. */

import { Redis } from 'ioredis';
import { expect, it } from 'vitest';
import { release } from '../earlier.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const EARLIER = await release('1.0.0');
const FALSIFY = new URL('falsify.mjs', import.meta.url).href;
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

/** The last node of the earlier version stores a wrong value, and flushes it so that no replay corrects it. */
async function plantDivergence(cluster: ProcessCluster, port: number): Promise<void> {
  const client = await cluster.connect(port);
  await client.command('SET', 'planted', 'planted:true');
  await client.command('APPEND', 'planted', '.');
  await client.command('GET', 'planted');
  await client.command('FLUSH');
}

/** Once that node is upgraded too, the others outvote it, and it fetches their state. */
async function expectRepair(cluster: ProcessCluster, node: number): Promise<void> {
  expect(cluster.log).not.toContain('state-diverged');
  const client = await cluster.connect(cluster.ports[0]);
  await client.command('APPEND', 'planted', '.');
  await eventually('the repair', 60_000, async () => (cluster.log.includes('state-rebuilt') ? true : null));
  const repairs = cluster.log.split('\n').filter((line) => line.includes('state-rebuilt'));
  expect(repairs).toEqual([expect.stringContaining(`node=${node}`)]);
  expect(cluster.log).toContain('state-diverged');
  cluster.log = '';
}

it.skipIf(!EARLIER.isBuilt)(
  'an upgrade under load raises no false alarm, and a planted divergence is caught',
  async () => {
    const cluster = await ProcessCluster.prepare();
    const figure = async (port: number, name: string) => Number((await cluster.info(port))?.get(name));
    const upgraded = new Set<number>();
    const compareMore = async (): Promise<void> => {
      let [leader, term, before] = [0, 0, 0];
      await eventually('two more windows under one leader', 120_000, async () => {
        // A follower compares digests only with a leader of its own version, so the count restarts after an election.
        const current = await cluster.leader();
        const currentTerm = await figure(current, 'term');
        if (current !== leader || currentTerm !== term)
          [leader, term, before] = [current, currentTerm, await figure(current, 'commit_index')];
        const ignored: number[] = [];
        for (const port of cluster.ports.filter((one) => one !== leader)) {
          const compares = upgraded.has(port) === upgraded.has(leader);
          if (!((await figure(port, compares ? 'compared_index' : 'applied_index')) > before + 2048))
            return null;
          if (!compares) ignored.push(await figure(port, 'compared_index'));
        }
        if ((await figure(leader, 'term')) !== term) return null;
        for (const index of ignored) expect(index).toBeLessThanOrEqual(before);
        return true;
      });
    };
    try {
      const [program] = EARLIER.program;
      for (const [at, port] of cluster.ports.entries())
        cluster.start(port, at === 2 ? ['--import', FALSIFY, program] : [program]);
      await cluster.allAnswer();
      let pushed = 0;
      for (const [at, port] of cluster.ports.entries()) {
        const stop = startLoad(cluster.ports[(at + 1) % 3]);
        if (at === 2) await plantDivergence(cluster, port);
        await compareMore();
        await cluster.end(port, 'SIGTERM');
        cluster.start(port);
        upgraded.add(port);
        await cluster.allAnswer();
        await compareMore();
        if (at === 2) await expectRepair(cluster, await figure(port, 'node'));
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
  },
);
