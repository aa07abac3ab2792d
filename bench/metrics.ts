/** What metrics cost: a cluster that is scraped every second, in turns with one that has no admin port, and with another build. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ProcessCluster } from '../test/process/cluster.ts';
import { DataSet } from './data_set.ts';
import { cellsOf, measureInTurns, measureScript, TITLES } from './rounds.ts';
import { type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

export async function benchMetrics(args: readonly string[]): Promise<void> {
  const options = {
    against: { type: 'string' },
    rounds: { type: 'string', default: '15' },
    help: { type: 'boolean' },
  } as const;
  const { against, rounds, help } = parseArgs({ args: [...args], options }).values;
  if (help) {
    process.stdout.write('Usage: npm run bench -- metrics [--against BUILT_CHECKOUT] [--rounds 15]\n');
    return;
  }
  const data = new DataSet({ keys: 20_000, valueBytes: 100 });
  const servers: Record<string, Server> = {};
  try {
    servers.scraped = await startCluster(3, [], 'with-admin-ports');
    servers['no admin port'] = await startCluster();
    if (against !== undefined) {
      ProcessCluster.program = [join(against, 'dist/src/cli/main.js')];
      servers['other build'] = await startCluster();
    }
    for (const { ports } of Object.values(servers)) await data.fill(ports[0]);
    const rows = Object.entries({
      SET: data.sets(),
      GET: data.gets(),
      'GET pipelined': data.gets(16),
    }).flatMap(([load, script]) =>
      Object.entries(servers).map(([name, server]) => ({
        name: `${load}: ${name}`,
        run: async () =>
          (
            await Promise.all([
              measureScript(server, script, { connections: 50, seconds: 1 }),
              scrape(server),
            ])
          )[0],
      })),
    );
    const figures = await measureInTurns(rows, Number(rounds));
    process.stdout.write(
      formatTable([['', ...TITLES], ...rows.map(({ name }, at) => [name, ...cellsOf(figures[at])])]),
    );
  } finally {
    for (const server of Object.values(servers)) await server.stop();
  }
}

async function scrape({ adminPorts = [] }: Server): Promise<void> {
  // In the middle of the load.
  await new Promise((resolve) => setTimeout(resolve, 500));
  for (const port of adminPorts) await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
}
