/** `npm run bench -- scale`: how the cost of SET and GET grows with keys, values, connections and nodes, one at a time. */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { count, UsageError } from '../sim/cli/arguments.ts';
import { DataSet } from './data_set.ts';
import { withLoad } from './load.ts';
import { writePlot } from './plot.ts';
import { cellsOf, type Figures, measure, measureScript, TITLES } from './rounds.ts';
import { memoryBytes, type Server, startCluster } from './servers.ts';
import { formatTable } from './table.ts';

const USAGE = `Usage: npm run bench -- scale [keys] [values] [connections] [nodes] [idle] [--seconds 2] [--plots DIRECTORY]

  idle               the memory that an idle connection takes
  --seconds S        of each row
  --plots DIRECTORY  write a plot of each dimension there

All of them take some minutes, 6 GB of disk, and more than 10,256 open files for a process.
`;

const USUAL = { keys: 10_000, values: 100, connections: 50, nodes: 3 };
const STEPS = {
  keys: [10_000, 100_000, 1_000_000, 10_000_000],
  values: [10, 100, 1024, 16_384, 131_072, 1_048_576],
  // A node accepts 10,000 connections, including those of its peers.
  connections: [1, 10, 100, 1000, 9990],
  nodes: [1, 3, 5, 7],
};
type Dimension = keyof typeof STEPS;
/** Caps the total size of the values, so runs with long values use fewer keys. */
const VALUES_BYTES_MAX = 64 * 1024 * 1024;
const IDLE_CONNECTIONS = 10_000;

interface Point {
  readonly name: string;
  readonly set: Figures;
  readonly get: Figures;
}

export async function benchScale(args: readonly string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: { seconds: { type: 'string' }, plots: { type: 'string' }, help: { type: 'boolean' } },
  });
  if (values.help === true) {
    process.stdout.write(USAGE);
    return;
  }
  const seconds = count(values.seconds, 'seconds', 2, 1);
  const known = [...Object.keys(STEPS), 'idle'];
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown !== undefined) throw new UsageError(`'${unknown}' is none of ${known.join(', ')}`);
  for (const name of positionals.length > 0 ? positionals : known) {
    if (name === 'idle') await measureIdle();
    else await report(name, await measureAlong(name as Dimension, seconds), values.plots);
  }
}

async function measureAlong(dimension: Dimension, seconds: number): Promise<Point[]> {
  const points: Point[] = [];
  let cluster: Server | undefined;
  let filled = 0;
  try {
    for (const step of STEPS[dimension]) {
      process.stderr.write(`${dimension}: ${step}\n`);
      const setting = { ...USUAL, [dimension]: step };
      const { keys, values: valueBytes, connections, nodes } = setting;
      if (cluster?.ports.length !== nodes) {
        await cluster?.stop();
        cluster = await startCluster(nodes);
        await warmUp(cluster);
      }
      const keysMax = dimension === 'values' ? VALUES_BYTES_MAX / valueBytes : keys;
      const data = new DataSet({ keys: Math.min(keys, keysMax), valueBytes });
      await data.fill(cluster.ports[0], filled);
      if (dimension === 'keys') filled = keys;
      const server = cluster;
      await withLoad([server.ports[0]], connections, async (load) => {
        const set = await measure(server, () => load.run(data.sets(), seconds));
        const get = await measure(server, () => load.run(data.gets(), seconds));
        points.push({ name: step.toLocaleString('en-US'), set, get });
      });
    }
  } finally {
    await cluster?.stop();
  }
  return points;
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
