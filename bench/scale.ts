/** `npm run bench -- scale`: how the cost of SET and GET grows with keys, values, connections and nodes, one at a time. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Argument, Command } from '@commander-js/extra-typings';
import { DataSet } from './data_set.ts';
import { withLoad } from './load.ts';
import { atLeast } from './options.ts';
import { writePlot } from './plot.ts';
import { cellsOf, type Figures, measureInTurns, measureScript, type Row, TITLES } from './rounds.ts';
import { memoryBytes, processorUs, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const USUAL = { keys: 10_000, values: 100, connections: 50, nodes: 3 };
const STEPS = {
  keys: [10_000, 100_000, 1_000_000, 10_000_000],
  values: [10, 100, 1024, 16_384, 131_072, 1_048_576],
  // A node accepts 10,000 connections, including those of its peers.
  connections: [1, 10, 100, 1000, 9990],
  nodes: [1, 3, 5, 7],
};
type Dimension = keyof typeof STEPS;
type Setting = typeof USUAL;
/** All clusters run at once, so that their rows can alternate. Rare heartbeats keep the waiting ones nearly idle. */
const FLAGS = ['--heartbeat-ms', '500', '--election-timeout-ms', '3000'];
/** Caps the total size of the values, so runs with long values use fewer keys. */
const VALUES_BYTES_MAX = 64 * 1024 * 1024;
const IDLE_CONNECTIONS = 10_000;

interface Point {
  readonly name: string;
  readonly set: Figures;
  readonly get: Figures;
}

const NAMES = [...Object.keys(STEPS), 'idle'];

export const benchScale = new Command('scale')
  .description('how cost grows with keys, values, connections and nodes')
  .addArgument(new Argument('[DIMENSION...]', 'idle: the memory of an idle connection').choices(NAMES))
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 5)
  .option('--seconds <S>', 'of each row in each round', atLeast(1), 2)
  .option('--plots <DIRECTORY>', 'write a plot of each dimension there')
  .addHelpText(
    'after',
    '\nAll of them take a quarter of an hour, 6 GB of disk, and more than 10,256 open files for a process.',
  )
  .action(async (names, { rounds, seconds, plots }) => {
    const chosen = names.length > 0 ? names : NAMES;
    if (chosen.includes('idle')) await measureIdle();
    const dimensions = chosen.filter((name): name is Dimension => name !== 'idle');
    const settingsOf = (dimension: Dimension): Setting[] =>
      STEPS[dimension].map((step) => ({ ...USUAL, [dimension]: step }));
    const figures = await measureAll(dimensions.flatMap(settingsOf), rounds, seconds);
    for (const dimension of dimensions) {
      const points = settingsOf(dimension).map((setting) => ({
        name: setting[dimension].toLocaleString('en-US'),
        set: figures[nameOf('SET', setting)],
        get: figures[nameOf('GET', setting)],
      }));
      await report(dimension, points, plots);
    }
  });

function nameOf(verb: string, { keys, values, connections, nodes }: Setting): string {
  return `${verb}, ${keys} keys, ${values} bytes, ${connections} connections, ${nodes} nodes`;
}

/** Measures all settings in turns, each only once even if it is listed twice. Returns the figures by `nameOf`. */
async function measureAll(
  settings: readonly Setting[],
  rounds: number,
  seconds: number,
): Promise<Record<string, Figures>> {
  const clusters = new Map<string, Server>();
  const rows = new Map<string, Row>();
  try {
    for (const setting of settings) {
      const { keys, values: valueBytes, connections, nodes } = setting;
      const keysMax = valueBytes === USUAL.values ? keys : VALUES_BYTES_MAX / valueBytes;
      const data = new DataSet({ keys: Math.min(keys, keysMax), valueBytes });
      const contents = `${keys} keys of ${valueBytes} bytes on ${nodes} nodes`;
      const server = clusters.get(contents) ?? (await startCluster(nodes, FLAGS));
      if (!clusters.has(contents)) {
        clusters.set(contents, server);
        process.stderr.write(`loading ${contents}\n`);
        await warmUp(server);
        await data.fill(server.ports[0]);
        await waitUntilIdle(server);
      }
      for (const [verb, script] of Object.entries({ SET: data.sets(), GET: data.gets() })) {
        const name = nameOf(verb, setting);
        const run = () =>
          measureScript(server, script, { connections, seconds }).finally(() => waitUntilIdle(server));
        rows.set(name, { name, run });
      }
    }
    const figures = rows.size === 0 ? [] : await measureInTurns([...rows.values()], rounds);
    return Object.fromEntries([...rows.keys()].map((name, at) => [name, figures[at]]));
  } finally {
    for (const cluster of clusters.values()) await cluster.stop();
  }
}

/** Waits up to a minute until the nodes use under a tenth of a core, so that their compactions do not slow the next row. */
async function waitUntilIdle({ pids }: Server): Promise<void> {
  const usedUs = (): number => pids.reduce((sum, pid) => sum + processorUs(pid), 0);
  for (let polls = 0, isBusy = true; isBusy && polls < 200; polls++) {
    const before = usedUs();
    await sleep(300);
    isBusy = usedUs() - before > 30_000;
  }
}

/** Runs long enough for the JIT compiler to finish. */
async function warmUp(cluster: Server): Promise<void> {
  const data = new DataSet({ keys: USUAL.keys, valueBytes: USUAL.values });
  await data.fill(cluster.ports[0]);
  await measureScript(cluster, data.gets(), { connections: USUAL.connections, seconds: 1 });
  await measureScript(cluster, data.sets(), {
    connections: USUAL.connections,
    seconds: 1 + cluster.ports.length,
  });
}

async function report(dimension: string, points: readonly Point[], plots: string | undefined): Promise<void> {
  const unit = dimension === 'values' ? 'bytes of a value' : dimension;
  const sets = points.map(({ name, set }) => [`SET, ${name}`, ...cellsOf(set)]);
  const gets = points.map(({ name, get }) => [`GET, ${name}`, ...cellsOf(get)]);
  process.stdout.write(`${formatTable([[unit, ...TITLES], ...sets, ...gets])}\n`);
  if (plots === undefined) return;
  await writePlot(join(plots, `scale_${dimension}.svg`), {
    title: `Operations a second, by ${unit}`,
    categories: points.map(({ name }) => name),
    series: { SET: points.map(({ set }) => set.rate), GET: points.map(({ get }) => get.rate) },
  });
}

/** Each connection gets one reply before memory is measured. */
async function measureIdle(): Promise<void> {
  const node = await startCluster(1);
  try {
    const ping = { request: Buffer.from('PING\r\n'), reply: Buffer.from('+PONG\r\n'), operations: 1 };
    const before = memoryBytes(node.pids[0]);
    await withLoad(node.ports, IDLE_CONNECTIONS, async (load) => {
      await load.run((step) => (step === 0 ? ping : null));
      const kilobytes = (memoryBytes(node.pids[0]) - before) / IDLE_CONNECTIONS / 1000;
      process.stdout.write(`${IDLE_CONNECTIONS} idle connections: ${kilobytes.toFixed(1)} KB each\n`);
    });
  } finally {
    await node.stop();
  }
}
