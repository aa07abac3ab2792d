/** `npm run bench -- app`: the loads of `app_load.ts` at the leader and through a follower, in turns with one Redis server. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { APP_WORKLOADS, fillForApps, runApp } from './app_load.ts';
import { atLeast } from './options.ts';
import { measure, measureInTurns } from './rounds.ts';
import { isInstalled, type Server, startCluster, startRedis } from './servers.ts';
import { formatTable } from './table.ts';

/** On two busy cores, the nodes take this long to compile the code of a new workload. */
const WARM_UP_SECONDS = 8;
const TITLES = ['leader', 'follower', 'Redis', 'leader / Redis', 'follower / Redis', 'leader us', 'MB'];

export const benchApp = new Command('app')
  .description('one shared ioredis connection with mixed commands, against Redis')
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 5)
  .option('--seconds <S>', 'of each row in each round', atLeast(1), 1)
  .option('--only <TEXT>', 'the workloads whose name contains it', '')
  .action(async ({ rounds, seconds, only }) => {
    const workloads = APP_WORKLOADS.filter(({ name }) => name.includes(only));
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
    const servers: Server[] = [];
    try {
      servers.push(await startCluster());
      if (isInstalled('redis-server')) servers.push(await startRedis(directory));
      for (const { ports } of servers) await fillForApps(ports[0]);
      const targets = servers.flatMap((server) => server.ports.slice(0, 2).map((port) => ({ server, port })));
      const lines: string[][] = [];
      // The workloads run one after another, so that none pays for the compactions of large values.
      for (const workload of workloads) {
        const rows = targets.map(({ server, port }, at) => ({
          name: `${workload.name}: ${TITLES[at]}`,
          run: () => measure(server, () => runApp(port, workload, seconds)),
        }));
        await runApp(targets[0].port, workload, WARM_UP_SECONDS);
        const [leader, follower, redis] = await measureInTurns(rows, rounds);
        lines.push([
          workload.name,
          ...[leader, follower, redis].map((figures) => figures?.rate.toFixed(0) ?? ''),
          ...[leader, follower].map(({ rate }) =>
            redis === undefined ? '' : (rate / redis.rate).toFixed(2),
          ),
          leader.leaderUs.toFixed(1),
          Math.max(leader.memoryMb, follower.memoryMb).toFixed(0),
        ]);
      }
      process.stdout.write(formatTable([['calls a second', ...TITLES], ...lines]));
    } finally {
      for (const server of servers) await server.stop();
      rmSync(directory, { recursive: true, force: true });
    }
  });
