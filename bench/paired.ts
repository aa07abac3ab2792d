/**
 * `npm run bench -- paired`: compares this checkout with another. The machine's noise exceeds most gains, so two clusters
 * take many short turns, and several fresh pairs of clusters show the spread that remains.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { count, UsageError } from '../sim/cli/arguments.ts';
import { ProcessCluster } from '../test/process/cluster.ts';
import { APP_WORKLOADS, fillForApps, runApp } from './app_load.ts';
import { BUILT_MAIN } from './built.ts';
import { DataSet } from './data_set.ts';
import { type AnyScript, type LoadResult, withLoad } from './load.ts';
import { processorUs, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';
import { runJobs } from './types/bullmq.ts';
import { exchangeOf, fill, memberOf, randomBelow } from './types/commands.ts';

const USAGE = `Usage: npm run bench -- paired --against BUILT_CHECKOUT [--pairs 4] [--turns 16] [--warm-up 8] [--only PATTERN]

  --warm-up S     seconds of each workload before it is measured. V8's compiler is busy for much of that
  --only PATTERN  a regular expression for the names of the workloads

Each figure is this checkout's divided by the other's: the geometric mean of the pairs, and its standard error.
`;
const TURN_SECONDS = 0.2;
const PIPELINE = 16;
const MEMBERS = 5000;
const MEMBER = 'm'.repeat(20);
/** A turn of BullMQ is a fixed number of jobs. */
const JOBS_PER_SECOND = 1000;
const DATA = new DataSet({ keys: 20_000, valueBytes: 100 });

interface Workload {
  readonly name: string;
  /** By default the clients connect to the leader. */
  readonly at?: 'follower';
  readonly setUp?: (port: number) => Promise<void>;
  readonly run: (port: number, seconds: number) => Promise<LoadResult>;
}

const WORKLOADS: readonly Workload[] = [
  onConnections(50, 'SET', DATA.sets()),
  onConnections(50, 'GET', DATA.gets()),
  onConnections(50, 'SET pipelined', DATA.sets(16)),
  onConnections(50, 'GET pipelined', DATA.gets(16)),
  onConnections(500, 'SET, 500 connections', DATA.sets()),
  ...APP_WORKLOADS.map(
    (workload): Workload => ({
      name: `app: ${workload.name}`,
      run: (port, seconds) => runApp(port, workload, seconds),
    }),
  ),
  onConnections(8, 'SET of 1 MiB', new DataSet({ keys: 500, valueBytes: 1024 * 1024 }).sets()),
  pipelined('HSET', 1, () => ['HSET', 'hash', memberOf(randomBelow(MEMBERS)), MEMBER]),
  pipelined('HSET, a million hashes', 1, () => [
    'HSET',
    `hash:${randomBelow(1e6)}`,
    `f${randomBelow(4)}`,
    MEMBER,
  ]),
  pipelined('LPUSH', 1, () => ['LPUSH', 'list', MEMBER]),
  { ...pipelined('RPOP', 2, () => ['RPOP', 'queue']), setUp: (port) => fill(port, 'list', 'queue', 2e6) },
  pipelined('SADD', 1, () => ['SADD', 'set', memberOf(randomBelow(100_000_000))]),
  pipelined('ZADD', 1, () => ['ZADD', 'zset', randomBelow(1e6), memberOf(randomBelow(MEMBERS))]),
  pipelined('XADD', 2, () => ['XADD', 'stream', '*', 'field', MEMBER]),
  {
    ...onConnections(50, 'LRANGE of 100', () => ({ ...exchangeOf(['LRANGE', 'range', 0, 99]), reply: 201 })),
    setUp: (port) => fill(port, 'list', 'range', 1000),
  },
  { name: 'a BullMQ job', run: (port, seconds) => runJobs(port, JOBS_PER_SECOND * seconds) },
  {
    name: 'a BullMQ job at a follower',
    at: 'follower',
    run: (port, seconds) => runJobs(port, JOBS_PER_SECOND * seconds),
  },
];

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
        servers.push(await startCluster());
      }
      for (const { ports } of servers) await Promise.all([DATA.fill(ports[0]), fillForApps(ports[0])]);
      for (const [at, workload] of workloads.entries()) {
        process.stderr.write(`pair ${pair}/${pairs}: ${workload.name}\n`);
        const [here, there] = inTurn(await measurePair(servers, workload, turns, warmUpSeconds));
        ratios[at].push(here.map((figure, column) => figure / there[column]));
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

/** Returns each server's figures. Its processor time includes the other's turns, in which its compactions go on. */
async function measurePair(
  servers: readonly Server[],
  { at: place, setUp, run }: Workload,
  turns: number,
  warmUpSeconds: number,
): Promise<number[][]> {
  const ports = servers.map((server) => server.ports[place === 'follower' ? 1 : 0]);
  for (const port of ports) {
    await setUp?.(port);
    await run(port, warmUpSeconds);
  }
  const totals = servers.map(({ pids }) => ({ operations: 0, seconds: 0, beforeUs: pids.map(processorUs) }));
  for (let turn = 0; turn < turns; turn++) {
    for (const at of turn % 2 === 0 ? [0, 1] : [1, 0]) {
      const { operations, seconds } = await run(ports[at], TURN_SECONDS);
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

function onConnections(connections: number, name: string, script: AnyScript): Workload {
  return { name, run: (port, seconds) => withLoad([port], connections, (load) => load.run(script, seconds)) };
}

/** @param lines Of each reply. */
function pipelined(name: string, lines: number, draw: () => (string | number)[]): Workload {
  return onConnections(50, name, () => ({
    request: Buffer.concat(Array.from({ length: PIPELINE }, () => exchangeOf(draw()).request)),
    reply: PIPELINE * lines,
    operations: PIPELINE,
  }));
}

function describeMean(ratios: readonly number[]): string {
  const logs = ratios.map(Math.log);
  const mean = logs.reduce((sum, log) => sum + log) / logs.length;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (logs.length - 1);
  return `${Math.exp(mean).toFixed(2)} ± ${(100 * Math.sqrt(variance / logs.length)).toFixed(0)} %`;
}
