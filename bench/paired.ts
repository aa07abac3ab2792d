/**
 * `npm run bench -- paired`: compares this checkout with another. The machine's noise exceeds most gains, so two clusters
 * take many short turns, and several fresh pairs of clusters show the spread that remains.
 */

import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { ProcessCluster } from '../test/process/cluster.ts';
import { ProxyProcess } from '../test/process/proxy_process.ts';
import { BUILT_MAIN } from './built.ts';
import type { Clients } from './load.ts';
import { atLeast, pattern } from './options.ts';
import { fillStrings, WORKLOADS, type Workload } from './paired_workloads.ts';
import { processorUs, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';
import { sendAll } from './types/commands.ts';

const TURN_SECONDS = 0.2;
const PORT_OF = { leader: 0, follower: 1, proxy: 3 };

export const benchPaired = new Command('paired')
  .description('this checkout against another, in many short turns')
  .requiredOption('--against <DIRECTORY>', 'another checkout, which is built')
  .option('--pairs <N>', 'of clusters', atLeast(2), 4)
  .option('--turns <N>', 'of each pair', atLeast(1), 16)
  .option(
    '--warm-up <S>',
    "seconds of each workload before it is measured. V8's compiler is busy for much of that",
    atLeast(1),
    8,
  )
  .option('--only <PATTERN>', 'the workloads whose names match it', pattern, /./)
  .option('--events <CLASSES>', "turns on these keyspace events, such as KEA, in this checkout's clusters")
  .addHelpText(
    'after',
    "\nEach figure is this checkout's divided by the other's: the geometric mean of the pairs, and its standard error.",
  )
  .action(async ({ against, pairs, turns, warmUp: warmUpSeconds, only, events }) => {
    const workloads = WORKLOADS.filter(({ name }) => only.test(name));
    const programs = [BUILT_MAIN, join(against, 'dist/src/cli/main.js')];
    const ratios = workloads.map((): number[][] => []);
    for (let pair = 1; pair <= pairs; pair++) {
      const servers: Server[] = [];
      try {
        // The cluster that starts and warms up first idles meanwhile, so the checkouts take that place in turn.
        const inTurn = <T>(two: readonly T[]): readonly T[] => (pair % 2 === 0 ? two.toReversed() : two);
        for (const [at, program] of inTurn([...programs.entries()])) {
          ProcessCluster.program = [program];
          const cluster = await startCluster();
          servers.push(workloads.some(({ at }) => at === 'proxy') ? await withProxy(cluster) : cluster);
          if (at === 0 && events !== undefined)
            await sendAll(cluster.ports[0], 1, () => ['CONFIG', 'SET', 'notify-keyspace-events', events]);
        }
        for (const { ports } of servers) await fillStrings(ports[0]);
        for (const [at, workload] of workloads.entries()) {
          process.stderr.write(`pair ${pair}/${pairs}: ${workload.name}`);
          const [here, there] = inTurn(await measurePair(servers, workload, turns, warmUpSeconds));
          const ofPair = here.map((figure, column) => figure / there[column]);
          process.stderr.write(`: all nodes ${ofPair.at(-1)?.toFixed(2)}\n`);
          ratios[at].push(ofPair);
        }
      } finally {
        for (const server of servers) await server.stop();
      }
    }
    const lines = workloads.map(({ name }, at) => [
      name,
      ...ratios[at][0].map((_none, column) => describeMean(ratios[at].map((ofPair) => ofPair[column]))),
    ]);
    process.stdout.write(
      formatTable([['here / there', 'ops/s', 'leader us', 'follower us', 'all nodes us'], ...lines]),
    );
  });

/** The proxy's port follows the nodes'. Its processor time is not counted. */
async function withProxy(cluster: Server): Promise<Server> {
  const proxy = await ProxyProcess.start(cluster.ports).catch(async (error) => {
    await cluster.stop();
    throw error;
  });
  return { ...cluster, ports: [...cluster.ports, proxy.port], stop: () => proxy.end().then(cluster.stop) };
}

/** The clients stay connected through all turns, as an application's do. */
async function measurePair(
  servers: readonly Server[],
  { at: place, setUp, connect }: Workload,
  turns: number,
  warmUpSeconds: number,
): Promise<number[][]> {
  const clients: Clients[] = [];
  try {
    for (const [at, { ports }] of servers.entries()) {
      const port = ports[PORT_OF[place ?? 'leader']];
      await setUp?.(port);
      clients.push(await connect(port));
      await clients[at].run(warmUpSeconds);
    }
    return await takeTurns(servers, clients, turns);
  } finally {
    for (const ofServer of clients) await ofServer.close();
  }
}

/** Returns each server's figures. Its processor time includes the other's turns, in which its compactions go on. */
async function takeTurns(
  servers: readonly Server[],
  clients: readonly Clients[],
  turns: number,
): Promise<number[][]> {
  const totals = servers.map(({ pids }) => ({ operations: 0, seconds: 0, beforeUs: pids.map(processorUs) }));
  for (let turn = 0; turn < turns; turn++) {
    for (const at of turn % 2 === 0 ? [0, 1] : [1, 0]) {
      const { operations, seconds } = await clients[at].run(TURN_SECONDS);
      totals[at].operations += operations;
      totals[at].seconds += seconds;
    }
  }
  return totals.map(({ operations, seconds, beforeUs }, at) => {
    const [leader, one, other] = servers[at].pids.map(
      (pid, node) => (processorUs(pid) - beforeUs[node]) / operations,
    );
    return [operations / seconds, leader, (one + other) / 2, leader + one + other];
  });
}

function describeMean(ratios: readonly number[]): string {
  const logs = ratios.map(Math.log);
  const mean = logs.reduce((sum, log) => sum + log) / logs.length;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (logs.length - 1);
  return `${Math.exp(mean).toFixed(2)} ± ${(100 * Math.sqrt(variance / logs.length)).toFixed(0)} %`;
}
