/**
 * `npm run bench -- cluster`: measures a three-node cluster with default durability. Its runs alternate with those of RedisRaft,
 * etcd and Redis, if there are any, and of the "floor": a minimal program that only appends, syncs and replicates.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { format } from '../sim/database/world/clients/dialect.ts';
import { LIMITER } from './app_load.ts';
import { DataSet } from './data_set.ts';
import { type EtcdLoad, loadEtcd, startEtcd } from './etcd.ts';
import { frame } from './floor/frames.ts';
import { startFloor } from './floor/start.ts';
import type { AnyScript, Script } from './load.ts';
import { atLeast, pattern } from './options.ts';
import { writePlot } from './plot.ts';
import { startRedisRaft } from './redisraft.ts';
import { cellsOf, type Figures, measure, measureInTurns, measureScript, TITLES } from './rounds.ts';
import { isInstalled, type Server, startCluster, startRedis, startTlsCluster } from './servers.ts';
import { formatTable } from './table.ts';
import { memberOf, randomBelow } from './types/commands.ts';

type System = 'EnvelopeDB' | 'with TLS' | 'RedisRaft' | 'etcd' | 'Redis' | 'floor';

interface Workload {
  readonly name: string;
  readonly script: AnyScript;
  readonly connections?: number;
  readonly to?: 'all';
  /** The equivalent workload for etcd. */
  readonly etcd?: EtcdLoad['method'];
  readonly floor?: Script;
}

const VALUE_BYTES = 100;
const DATA = new DataSet({ keys: 100_000, valueBytes: VALUE_BYTES });
const [SETS, GETS] = [DATA.sets(), DATA.gets()];

const MEMBERS = 10_000;
const anyMember = (): string => memberOf(randomBelow(MEMBERS));
const anyHset = (): string[] => ['HSET', 'hash', anyMember(), `${Math.random()}`];
const anyZadd = (): string[] => ['ZADD', 'scores', `${randomBelow(MEMBERS)}`, anyMember()];

const WORKLOADS: readonly Workload[] = [
  { name: 'SET', script: SETS, etcd: 'Put', floor: framed(SETS) },
  { name: 'GET', script: GETS, etcd: 'Range' },
  { name: 'SET pipelined by 16', script: DATA.sets(16) },
  { name: 'GET pipelined by 16', script: DATA.gets(16) },
  { name: 'SET, 500 connections', script: SETS, connections: 500, etcd: 'Put' },
  { name: 'SET and GET in turn', script: (step) => (step % 2 === 0 ? SETS : GETS)(step) },
  { name: 'HSET', script: counted(anyHset) },
  { name: 'ZADD', script: counted(anyZadd) },
  { name: 'HSET pipelined by 16', script: counted(anyHset, 16) },
  { name: 'ZADD pipelined by 16', script: counted(anyZadd, 16) },
  { name: "a rate limiter's EVAL", script: counted(() => ['EVAL', LIMITER, '1', anyMember(), '60000']) },
  { name: 'SET to all nodes', script: SETS, to: 'all' },
  { name: 'GET to all nodes', script: GETS, to: 'all' },
];

export const benchCluster = new Command('cluster')
  .description('SET and GET on a 3-node cluster, against etcd, Redis and the floor')
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 3)
  .option('--seconds <S>', 'of each row in each round', atLeast(1), 2)
  .option('--only <PATTERN>', "the rows whose names match it, such as '^SET: '", pattern, /./)
  .option('--redisraft <FILE>', 'also three servers with this redisraft.so (needs redis-server)')
  .option('--etcd <FILE>', 'the program of etcd (needs h2load)', 'etcd')
  .option('--alone', 'without the floor, etcd and Redis')
  .option('--plots <DIRECTORY>', 'write cluster.svg there')
  .action(async ({ rounds, seconds, only, etcd, ...values }) => {
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-bench-'));
    const servers = new Map<System, Server>();
    try {
      servers.set('EnvelopeDB', await startCluster());
      servers.set('with TLS', await startTlsCluster());
      if (values.redisraft !== undefined)
        servers.set('RedisRaft', await startRedisRaft(values.redisraft, directory));
      if (values.alone !== true) {
        if (isInstalled(etcd) && isInstalled('h2load')) servers.set('etcd', await startEtcd(etcd, directory));
        if (isInstalled('redis-server')) servers.set('Redis', await startRedis(directory));
        servers.set('floor', await startFloor({ directory }));
      }
      for (const [system, { ports }] of servers)
        if (system !== 'etcd' && system !== 'floor') await DATA.fill(ports[0]);
      const rows = WORKLOADS.flatMap((workload) =>
        [...servers].flatMap(([system, server]) => {
          const run = runnerFor(workload, system, server, { seconds, directory });
          const name = `${workload.name}: ${system}`;
          return run === null || !only.test(name) ? [] : [{ name, run }];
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
  });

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
  if (script === undefined || (system.startsWith('Redis') && to === 'all')) return null;
  return () => measureScript(server, script, { connections, seconds, to });
}

/** For commands that answer a number. */
function counted(draw: () => string[], depth = 1): AnyScript {
  return () => {
    const commands = Array.from({ length: depth }, () => Buffer.from(format(draw(), 'resp')));
    return { request: Buffer.concat(commands), reply: depth, operations: depth };
  };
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
