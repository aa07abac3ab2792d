/** `npm run bench -- proxy`: what the proxy costs against a follower, and what BullMQ pays for a split without a `{tag}`. */
import { Command } from '@commander-js/extra-typings';
import { ProcessCluster } from '../test/process/cluster.ts';
import { ProxyProcess } from '../test/process/proxy_process.ts';
import { APP_WORKLOADS, fillForApps, runApp } from './app_load.ts';
import { atLeast, oneOf } from './options.ts';
import { measure, measureInTurns } from './rounds.ts';
import { type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';
import { runJobs } from './types/bullmq.ts';

const WARM_UP_SECONDS = 4;
const SHARDS = 4;
const JOBS = 2000;

export const benchProxy = new Command('proxy')
  .description('the proxy against a follower; BullMQ on shards without a tag')
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 7)
  .option('--only <PART>', 'rate or tags', oneOf(['rate', 'tags']))
  .action(async ({ rounds, only }) => {
    if (only !== 'tags') await compareRates(rounds);
    if (only !== 'rate') await compareTags(rounds);
  });

async function compareRates(rounds: number): Promise<void> {
  const server = await startCluster();
  const proxy = await ProxyProcess.start(server.ports);
  try {
    const ports = [server.ports[1], proxy.port];
    const loads = [
      ...APP_WORKLOADS.map((workload) => ({
        name: workload.name,
        run: (port: number, seconds: number) => runApp(port, workload, seconds),
      })),
      { name: 'BullMQ jobs', run: (port: number) => runJobs(port, JOBS) },
    ];
    const lines = [['calls a second', 'follower', 'proxy', 'ratio']];
    await fillForApps(ports[0]);
    for (const { name, run } of loads) {
      for (const port of ports) await run(port, WARM_UP_SECONDS);
      const rows = ports.map((port, at) => ({
        name: `${name}: ${lines[0][at + 1]}`,
        run: () => measure(server, () => run(port, 1)),
      }));
      lines.push(lineOf(name, await measureInTurns(rows, rounds)));
    }
    process.stdout.write(formatTable(lines));
  } finally {
    await proxy.end();
    await server.stop();
  }
}

async function compareTags(rounds: number): Promise<void> {
  await using cluster = await ProcessCluster.start();
  await cluster.leader();
  await cluster.split(SHARDS);
  const { ports } = cluster;
  const server: Server = {
    ports,
    pids: ports.map((port) => cluster.pidOf(port)),
    stop: () => cluster.stop(),
  };
  const rows = ['{bull}', 'bull'].map((prefix) => ({
    name: `prefix ${prefix}`,
    run: () => measure(server, () => runJobs(ports[0], JOBS, { prefix })),
  }));
  for (const { run } of rows) await run();
  const line = lineOf(`BullMQ, ${SHARDS} shards`, await measureInTurns(rows, rounds));
  process.stdout.write(formatTable([['jobs a second', 'with a tag', 'without', 'ratio'], line]));
}

function lineOf(name: string, [first, second]: readonly { readonly rate: number }[]): string[] {
  return [name, first.rate.toFixed(0), second.rate.toFixed(0), (second.rate / first.rate).toFixed(2)];
}
