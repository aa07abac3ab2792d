/**
 * `npm run bench -- paired`: compares this checkout with another. The machine's noise exceeds most gains, so two clusters
 * take many short turns, and several fresh pairs of clusters show the spread that remains.
 */

import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { count, UsageError } from '../sim/cli/arguments.ts';
import { ProcessCluster } from '../test/process/cluster.ts';
import { ProxyProcess } from '../test/process/proxy_process.ts';
import { BUILT_MAIN } from './built.ts';
import type { Clients } from './load.ts';
import { fillStrings, WORKLOADS, type Workload } from './paired_workloads.ts';
import { processorUs, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const USAGE = `Usage: npm run bench -- paired --against BUILT_CHECKOUT [--pairs 4] [--turns 16] [--warm-up 8] [--only PATTERN]

  --warm-up S     seconds of each workload before it is measured. V8's compiler is busy for much of that
  --only PATTERN  a regular expression for the names of the workloads

Each figure is this checkout's divided by the other's: the geometric mean of the pairs, and its standard error.
`;
const TURN_SECONDS = 0.2;
const PORT_OF = { leader: 0, follower: 1, proxy: 3 };

export async function benchPaired(args: readonly string[]): Promise<void> {
  const text = { type: 'string' } as const;
  const options = {
    against: text,
    pairs: text,
    turns: text,
    'warm-up': text,
    only: text,
    help: { type: 'boolean' },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return;
  }
  if (values.against === undefined) throw new UsageError('name the other checkout with --against');
  const [pairs, turns] = [count(values.pairs, 'pairs', 4, 2), count(values.turns, 'turns', 16, 1)];
  const warmUpSeconds = count(values['warm-up'], 'warm-up', 8, 1);
  const workloads = WORKLOADS.filter(({ name }) => new RegExp(values.only ?? '').test(name));
  const programs = [BUILT_MAIN, join(values.against, 'dist/src/cli/main.js')];
  const ratios = workloads.map((): number[][] => []);
  for (let pair = 1; pair <= pairs; pair++) {
    const servers: Server[] = [];
    try {
      // The cluster that starts and warms up first idles meanwhile, so the checkouts take that place in turn.
      const inTurn = <T>(two: readonly T[]): readonly T[] => (pair % 2 === 0 ? two.toReversed() : two);
      for (const program of inTurn(programs)) {
        ProcessCluster.program = [program];
        const cluster = await startCluster();
        servers.push(workloads.some(({ at }) => at === 'proxy') ? await withProxy(cluster) : cluster);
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
}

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
