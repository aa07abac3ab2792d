/** `npm run bench -- drivers`: each driver against its language's Redis client, what it costs the nodes, and a failover. */

import { setTimeout as pause } from 'node:timers/promises';
import { Command } from '@commander-js/extra-typings';
import { format } from '../sim/database/world/clients/dialect.ts';
import { median } from '../sim/percentile.ts';
import type { LoadReport } from '../test/drivers/toolchain.ts';
import { usableToolchains } from '../test/drivers/toolchains.ts';
import { ProcessCluster } from '../test/process/cluster.ts';
import { buildLoads, type Language, runLoad } from './drivers_load.ts';
import { caughtUp } from './failover.ts';
import { type Exchange, type Script, withLoad } from './load.ts';
import { atLeast, pattern } from './options.ts';
import { peakMemoryBytes, processorUs, type Server, startCluster } from './servers.ts';
import { Operator } from './shards/operator.ts';
import { formatTable } from './table.ts';

const CALLERS = 50;
const SHARDS = 4;
const CROWD = { callers: 10_000, clients: 4 } as const;
const KILL_AFTER_MS = 700;
/** The keys and the length of the values are those of the languages' loads. */
const KEYS = 10_000;
const VALUE = 'v'.repeat(100);
const WARM_UP_SECONDS = 2;

interface Plan {
  readonly languages: readonly Language[];
  readonly rounds: number;
  readonly seconds: number;
}

type Table = string[][];

const PARTS: Readonly<Record<string, (plan: Plan) => Promise<Table>>> = {
  rate: measureRates,
  cost: measureCost,
  callers: measureCrowd,
  failover: measureFailover,
};

export const benchDrivers = new Command('drivers')
  .description('each driver against the Redis client of its language')
  .option('--only <PATTERN>', 'of the parts: rate, cost, callers, failover', pattern, /./)
  .option('--drivers <NAMES>', 'some of typescript,python,go,rust')
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 3)
  .option('--seconds <S>', 'of each row in each round', atLeast(1), 2)
  .action(async ({ only, drivers, rounds, seconds }) => {
    const languages = await buildLoads(usableToolchains(drivers));
    if (languages.length === 0) throw new Error('none of the selected drivers can be built here');
    for (const [name, measure] of Object.entries(PARTS)) {
      if (!only.test(name)) continue;
      process.stdout.write(`${formatTable(await measure({ languages, rounds, seconds }))}\n`);
    }
  });

async function measureRates({ languages, rounds, seconds }: Plan): Promise<Table> {
  const table = [
    [
      `${CALLERS} callers, half writes`,
      'driver ops/s',
      'Redis client',
      'its ops/s',
      'errors',
      'ratio',
      'aim',
    ],
  ];
  for (const shards of [1, SHARDS]) {
    await withWarmCluster(shards, languages[0], async ({ ports }) => {
      for (const language of languages) {
        const name = `${language.name}, ${shards === 1 ? 'unsplit' : `${shards} shards`}`;
        const clients = ['driver', shards === 1 ? 'redis' : 'redis-cluster'] as const;
        const runs = clients.map(
          (client) => () => runLoad(language, { client, ports, callers: CALLERS, seconds }),
        );
        const reports = await inTurns(name, runs, rounds);
        const [own, rival] = reports.map((all) => median(all.map(rateOf)));
        const errors = reports.map(errorsOf).join(' / ');
        const [ratio, aim] = [`${(own / rival).toFixed(2)}x`, `${language.aim}x`];
        table.push([name, own.toFixed(0), language.rival, rival.toFixed(0), errors, ratio, aim]);
      }
    });
  }
  return table;
}

/** A higher rate fills the nodes' batches better, so the table shows it too. */
function measureCost({ languages, rounds, seconds }: Plan): Promise<Table> {
  return withWarmCluster(1, languages[0], async ({ ports, pids }, mix) => {
    const usedUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), 0);
    let startUs = 0;
    const onStart = (): void => {
      startUs = usedUs();
    };
    const loads = [
      () =>
        withLoad([ports[0]], CALLERS, (load) => {
          onStart();
          return load.run(mix, seconds);
        }),
      ...languages.map(
        (language) => () =>
          runLoad(language, { client: 'driver', ports, callers: CALLERS, seconds }, onStart),
      ),
    ];
    const runs = loads.map((load) => async () => {
      const report = await load();
      return { rate: rateOf(report), us: (usedUs() - startUs) / report.operations };
    });
    const results = await inTurns('processor time', runs, rounds);
    const costs = results.map((all) => median(all.map(({ us }) => us)));
    const names = [`RESP, ${CALLERS} connections`, ...languages.map(({ name }) => name)];
    const rows = names.map((name, at) => [
      name,
      median(results[at].map(({ rate }) => rate)).toFixed(0),
      costs[at].toFixed(1),
      ...(at === 0 ? ['', ''] : [`${(costs[at] / costs[0]).toFixed(2)}x`, 'below 1x']),
    ]);
    return [['processor time of all three nodes', 'ops/s', 'us an operation', 'of RESP', 'aim'], ...rows];
  });
}

/** A client keeps one connection to each node, so only a single node makes four clients exactly four connections. */
async function measureCrowd({ languages, seconds }: Plan): Promise<Table> {
  const title = `${CROWD.callers} callers, ${CROWD.clients} connections, one node`;
  const table = [[title, 'ops/s', 'longest ms', 'errors', "node's peak MB", 'aim']];
  for (const language of languages) {
    process.stderr.write(`${CROWD.callers} callers: ${language.name}\n`);
    const { ports, pids, stop } = await startCluster(1);
    try {
      const report = await runLoad(language, { client: 'driver', ports, seconds: 2 * seconds, ...CROWD });
      const figures = [rateOf(report), report.longestMs, report.errors, peakMemoryBytes(pids[0]) / 1e6];
      // A load that made no call has no errors either, which must not look like a success.
      const cells = figures.map((figure) => (report.operations === 0 ? 'no call' : figure.toFixed(0)));
      table.push([language.name, ...cells, 'no error, under 400 MB']);
    } finally {
      await stop();
    }
  }
  return table;
}

async function measureFailover({ languages, rounds, seconds }: Plan): Promise<Table> {
  await using cluster = await ProcessCluster.start();
  const runs = languages.map((language) => async () => {
    const leader = await cluster.leader();
    const order = { client: 'driver', ports: cluster.ports, callers: CALLERS, seconds } as const;
    const report = await runLoad(language, order, async () => {
      await pause(KILL_AFTER_MS);
      await cluster.end(leader, 'SIGKILL');
    });
    cluster.start(leader);
    await caughtUp(cluster, leader);
    return report;
  });
  const rows = (await inTurns('failover', runs, rounds)).map((reports, at) => {
    const longestMs = reports.map((report) => report.longestMs);
    const figures = [median(longestMs), Math.max(...longestMs), errorsOf(reports)];
    return [languages[at].name, ...figures.map((figure) => figure.toFixed(0)), 'under 1000 ms, no error'];
  });
  return [
    ['the leader is killed in each round', 'longest call, median ms', 'worst ms', 'errors', 'aim'],
    ...rows,
  ];
}

/**
 * Starts three nodes, writes every key, and warms up the code of both protocols.
 * @param use Also gets the languages' mix of operations, in RESP.
 */
async function withWarmCluster<T>(
  shards: number,
  language: Language,
  use: (server: Server, mix: Script) => Promise<T>,
): Promise<T> {
  const keys = Array.from({ length: KEYS }, (_none, at) => `key:${at}`);
  const sets = keys.map((key) => exchange(['SET', key, VALUE], '+OK\r\n'));
  const gets = keys.map((key) => exchange(['GET', key], `$${VALUE.length}\r\n${VALUE}\r\n`));
  const mix: Script = (step) => (step % 2 === 0 ? sets : gets)[Math.floor(Math.random() * KEYS)];
  const server = await startCluster();
  try {
    await withLoad([server.ports[0]], CALLERS, async (load) => {
      let next = 0;
      await load.run(() => sets[next++] ?? null);
      await load.run(mix, WARM_UP_SECONDS);
    });
    if (shards > 1) await (await Operator.of(server)).operate(`SHARD SPLIT INTO ${shards}`);
    const order = {
      client: 'driver',
      ports: server.ports,
      callers: CALLERS,
      seconds: WARM_UP_SECONDS,
    } as const;
    await runLoad(language, order);
    return await use(server, mix);
  } finally {
    await server.stop();
  }
}

function exchange(words: readonly string[], reply: string): Exchange {
  return { request: Buffer.from(format(words, 'resp')), reply: Buffer.from(reply), operations: 1 };
}

/** Runs each once per round, so that noise affects all alike. Returns the results of each. */
async function inTurns<T>(what: string, runs: readonly (() => Promise<T>)[], rounds: number): Promise<T[][]> {
  const results = runs.map((): T[] => []);
  for (let round = 1; round <= rounds; round++) {
    process.stderr.write(`round ${round}/${rounds}: ${what}\n`);
    for (const [at, run] of runs.entries()) results[at].push(await run());
  }
  return results;
}

function rateOf({ operations, seconds }: Pick<LoadReport, 'operations' | 'seconds'>): number {
  return operations / seconds;
}

function errorsOf(reports: readonly LoadReport[]): number {
  return reports.reduce((sum, { errors }) => sum + errors, 0);
}
