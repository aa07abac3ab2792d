/**
 * `npm run bench -- cluster`: measures a three-node cluster with default durability. Its runs alternate with those of etcd
 * and Redis, if installed, and of the "floor": a minimal program that only appends, syncs and replicates.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { count } from '../sim/cli/arguments.ts';
import { format } from '../sim/database/world/clients/dialect.ts';
import { DataSet } from './data_set.ts';
import { type EtcdLoad, loadEtcd, startEtcd } from './etcd.ts';
import { frame } from './floor/frames.ts';
import { startFloor } from './floor/start.ts';
import type { Script } from './load.ts';
import { writePlot } from './plot.ts';
import { cellsOf, type Figures, measure, measureInTurns, measureScript, TITLES } from './rounds.ts';
import { isInstalled, type Server, startCluster, startRedis, startTlsCluster } from './servers.ts';
import { formatTable } from './table.ts';

const USAGE = `Usage: npm run bench -- cluster [--rounds 3] [--seconds 2] [--alone] [--plots DIRECTORY]

  --seconds S        of each row in each round
  --alone            without the floor, etcd (needs etcd and h2load) and Redis (needs redis-server)
  --plots DIRECTORY  write cluster.svg there
`;

type System = 'EnvelopeDB' | 'with TLS' | 'etcd' | 'Redis' | 'floor';

interface Workload {
  readonly name: string;
  readonly script: Script;
  readonly connections?: number;
  readonly to?: 'all';
  /** The equivalent workload for etcd. */
  readonly etcd?: EtcdLoad['method'];
  readonly floor?: Script;
}

const VALUE_BYTES = 100;
const DATA = new DataSet({ keys: 100_000, valueBytes: VALUE_BYTES });
const [SETS, GETS] = [DATA.sets(), DATA.gets()];

const COUNTING = "redis.call('SET', KEYS[1], (redis.call('GET', KEYS[1]) or 0) + 1) return 1";
const EVAL = {
  request: Buffer.from(format(['EVAL', COUNTING, '1', 'hot'], 'resp')),
  reply: Buffer.from(':1\r\n'),
  operations: 1,
};

const WORKLOADS: readonly Workload[] = [
  { name: 'SET', script: SETS, etcd: 'Put', floor: framed(SETS) },
  { name: 'GET', script: GETS, etcd: 'Range' },
  { name: 'SET pipelined by 16', script: DATA.sets(16) },
  { name: 'GET pipelined by 16', script: DATA.gets(16) },
  { name: 'SET, 500 connections', script: SETS, connections: 500, etcd: 'Put' },
  { name: 'SET and GET in turn', script: (step) => (step % 2 === 0 ? SETS : GETS)(step) },
  { name: 'EVAL on one key', script: () => EVAL },
  { name: 'SET to all nodes', script: SETS, to: 'all' },
  { name: 'GET to all nodes', script: GETS, to: 'all' },
];

export async function benchCluster(args: readonly string[]): Promise<void> {
  const [text, flag] = [{ type: 'string' }, { type: 'boolean' }] as const;
  const options = { rounds: text, seconds: text, plots: text, alone: flag, help: flag };
  const { values } = parseArgs({ args: [...args], options });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return;
  }
  const [rounds, seconds] = [count(values.rounds, 'rounds', 3, 1), count(values.seconds, 'seconds', 2, 1)];
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
  const servers = new Map<System, Server>();
  try {
    servers.set('EnvelopeDB', await startCluster());
    servers.set('with TLS', await startTlsCluster());
    if (values.alone !== true) {
      if (isInstalled('etcd') && isInstalled('h2load')) servers.set('etcd', await startEtcd(directory));
      if (isInstalled('redis-server')) servers.set('Redis', await startRedis(directory));
      servers.set('floor', await startFloor({ directory }));
    }
    for (const [system, { ports }] of servers)
      if (system !== 'etcd' && system !== 'floor') await DATA.fill(ports[0]);
    const rows = WORKLOADS.flatMap((workload) =>
      [...servers].flatMap(([system, server]) => {
        const run = runnerFor(workload, system, server, { seconds, directory });
        return run === null ? [] : [{ name: `${workload.name}: ${system}`, run }];
      }),
    );
    const figures = await measureInTurns(rows, rounds);
    const lines = rows.map(({ name }, at) => [name, ...cellsOf(figures[at])]);
    process.stdout.write(formatTable([['50 connections, 100-byte values', ...TITLES], ...lines]));
    const rates = new Map(rows.map(({ name }, at) => [name, figures[at].rate]));
    if (values.plots !== undefined) await plot(values.plots, [...servers.keys()], rates);
  } finally {
    for (const server of servers.values()) await server.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Returns null if the system has no such workload. */
function runnerFor(
  workload: Workload,
  system: System,
  server: Server,
  { seconds, directory }: Pick<EtcdLoad, 'seconds' | 'directory'>,
): (() => Promise<Figures>) | null {
  const { connections = 50, to = 'leader', etcd: method } = workload;
  if (system === 'etcd') {
    if (method === undefined) return null;
    const load = { method, connections, seconds, valueBytes: VALUE_BYTES, directory };
    return () => measure(server, () => loadEtcd(server, load));
  }
  const script = system === 'floor' ? workload.floor : workload.script;
  if (script === undefined || (system === 'Redis' && to === 'all')) return null;
  return () => measureScript(server, script, { connections, seconds, to });
}

function framed(script: Script): Script {
  return (step) => {
    const exchange = script(step);
    return exchange && { request: frame(exchange.request), reply: exchange.reply, operations: 1 };
  };
}

/** Plots only the workloads that etcd also runs. The bars of pipelined workloads would dwarf the others. */
function plot(
  directory: string,
  systems: readonly System[],
  rates: ReadonlyMap<string, number>,
): Promise<void> {
  const categories = WORKLOADS.filter(({ etcd }) => etcd !== undefined).map(({ name }) => name);
  const series = systems.map((system) => [
    system === 'Redis' ? 'Redis, one node' : system,
    categories.map((name) => rates.get(`${name}: ${system}`) ?? null),
  ]);
  const title = 'Operations a second, three nodes, without pipelining';
  return writePlot(join(directory, 'cluster.svg'), { title, categories, series: Object.fromEntries(series) });
}
