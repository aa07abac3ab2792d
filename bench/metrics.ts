/**
 * Measures the cost of metrics. It compares a scraped cluster with one that has no admin port and may be another build. The
 * difference is smaller than the machine's noise, so several pairs of clusters alternate in many short runs.
 */

import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { ProcessCluster } from '../test/process/cluster.ts';
import { BUILT_MAIN } from './built.ts';
import { DataSet } from './data_set.ts';
import { measureScript } from './rounds.ts';
import { type Server, startCluster } from './servers.ts';

const PAIRS = 4;
/** How many short runs each cluster gets. Together they make five seconds of load, with one scrape. */
const TURNS = 25;
const TURN = { connections: 50, seconds: 0.2 };

export const benchMetrics = new Command('metrics')
  .description('what counting and scraping cost')
  .option('--against <DIRECTORY>', 'another checkout, which is built')
  .action(async ({ against }) => {
    const data = new DataSet({ keys: 20_000, valueBytes: 100 });
    const loads = Object.entries({ GET: data.gets(), 'GET pipelined': data.gets(16), SET: data.sets() });
    const costs = loads.map((): number[] => []);
    for (let pair = 1; pair <= PAIRS; pair++) {
      process.stderr.write(`pair ${pair}/${PAIRS}\n`);
      const servers: Server[] = [];
      try {
        ProcessCluster.program = [BUILT_MAIN];
        servers.push(await startCluster(3, [], 'with-admin-ports'));
        if (against !== undefined) ProcessCluster.program = [join(against, 'dist/src/cli/main.js')];
        servers.push(await startCluster());
        for (const server of servers) await Promise.all([data.fill(server.ports[0]), scrape(server)]);
        for (const [at, [, script]] of loads.entries()) costs[at].push(await costOf(servers, script));
      } finally {
        for (const server of servers) await server.stop();
      }
    }
    for (const [at, [name]] of loads.entries()) {
      const mean = costs[at].reduce((sum, cost) => sum + cost) / PAIRS;
      process.stdout.write(
        `${name}: costs ${mean.toFixed(1)} % of the throughput (${costs[at].map((cost) => cost.toFixed(1)).join(', ')})\n`,
      );
    }
  });

/** By how many per cent the first server is slower than the second. */
async function costOf(
  servers: readonly Server[],
  script: Parameters<typeof measureScript>[1],
): Promise<number> {
  const rates = [0, 0];
  for (const server of servers) await measureScript(server, script, { ...TURN, seconds: 1.5 });
  for (let turn = 0; turn < TURNS; turn++) {
    for (const at of turn % 2 === 0 ? [0, 1] : [1, 0]) {
      const [{ rate }] = await Promise.all([
        measureScript(servers[at], script, TURN),
        turn === 0 && scrape(servers[at]),
      ]);
      rates[at] += rate;
    }
  }
  return 100 * (1 - rates[0] / rates[1]);
}

async function scrape({ adminPorts = [] }: Server): Promise<void> {
  // Waits for the load to start.
  await new Promise((resolve) => setTimeout(resolve, 50));
  for (const port of adminPorts) await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
}
