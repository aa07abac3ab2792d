/**
 * `npm run bench -- soak`: shows whether rate, memory and pauses stay flat under a long load. Then it kills the leader just
 * before a flush, when a restart has the most to replay.
 */
import { Command } from '@commander-js/extra-typings';
import { DEFAULTS } from '../src/lsm/store_options.ts';
import { eventually, ProcessCluster } from '../test/process/cluster.ts';
import { type LoadResult, withLoad } from './load.ts';
import { atLeast, oneOf, positive } from './options.ts';
import { memoryBytes } from './servers.ts';
import { runJobs } from './types/bullmq.ts';
import { exchangeOf, memberOf, randomBelow } from './types/commands.ts';

const MIB = 1024 * 1024;
const PROBE = new URL('soak_probe.mjs', import.meta.url).href;
const COLUMNS = [
  'seconds',
  'ops/s',
  'memory of each, MiB',
  'resident MiB',
  'evictions',
  'GC ms',
  'held ms',
  'busy ms',
];
const PAUSES = ['collectionMs', 'heldMs', 'busyMs'] as const;
type Pauses = Record<(typeof PAUSES)[number], number>;
const KILL_AT_BYTES = 0.9 * DEFAULTS.memtableBytes;
const PATIENCE_MS = 300_000;
const MEMBERS = 40_000;
const VALUE = 'v'.repeat(200);

/** A short part of a load. */
type Turn = (port: number) => Promise<LoadResult>;

const LOADS: Readonly<Record<string, Turn>> = {
  jobs: (port) => runJobs(port, 500, { name: 'soak', defaultJobOptions: { removeOnComplete: 1000 } }),
  collections: (port) => withLoad([port], 16, (load) => load.run(collectionWrites, 0.25)),
};

export const benchSoak = new Command('soak')
  .description('rate, memory and pauses under a long load, then a restart')
  .option('--minutes <N>', 'of load', positive, 30)
  .option(
    '--load <NAME>',
    'jobs: BullMQ, which keeps its last 1,000 finished jobs; collections: uniform writes to more hashes and members than stay resident',
    oneOf(Object.keys(LOADS)),
    'jobs',
  )
  .option('--interval <S>', 'seconds of load for each line', atLeast(1), 60)
  .addHelpText(
    'after',
    '\nThe times are the longest of any node: a garbage collection, a hold of the event loop, and the processor time of a hold.\nThe first two include waits for a processor.',
  )
  .action(async ({ minutes, load, interval }) => {
    const turn = LOADS[load];
    await using cluster = await ProcessCluster.prepare();
    for (const port of cluster.ports) cluster.start(port, ['--import', PROBE, ...ProcessCluster.program]);
    const leader = await cluster.leader();
    printLine(COLUMNS);
    for (let seconds = interval; seconds < 60 * minutes + interval; seconds += interval)
      printLine([String(seconds), ...(await measureInterval(cluster, leader, turn, interval))]);
    process.stdout.write(`\n${await measureRestart(cluster, leader, turn)}\n`);
  });

function collectionWrites() {
  const commands = [
    ['HSET', `small:${randomBelow(MEMBERS)}`, `f${randomBelow(2)}`, VALUE],
    ['HSET', `small:${randomBelow(MEMBERS)}`, 'count', randomBelow(1e6)],
    ['HSET', 'hash', memberOf(randomBelow(MEMBERS)), VALUE],
    ['ZADD', 'zset', randomBelow(1e6), memberOf(randomBelow(MEMBERS))],
  ];
  const request = Buffer.concat(commands.map((words) => exchangeOf(words).request));
  return { request, reply: commands.length, operations: commands.length };
}

async function measureInterval(
  cluster: ProcessCluster,
  port: number,
  turn: Turn,
  interval: number,
): Promise<string[]> {
  cluster.log = '';
  const total = { operations: 0, seconds: 0 };
  let peaks = cluster.ports.map(() => 0);
  for (const endMs = performance.now() + 1000 * interval; performance.now() < endMs;) {
    const { operations, seconds } = await turn(port);
    total.operations += operations;
    total.seconds += seconds;
    peaks = cluster.ports.map((one, at) => Math.max(peaks[at], memoryBytes(cluster.pidOf(one))));
  }
  const info = await cluster.info(port);
  const pauses = [...cluster.log.matchAll(/pauses (\{.*\})/g)].map(([, json]): Pauses => JSON.parse(json));
  return [
    (total.operations / total.seconds).toFixed(0),
    peaks.map((bytes) => (bytes / MIB).toFixed(0)).join(' '),
    (Number(info?.get('resident_bytes')) / MIB).toFixed(1),
    String(info?.get('resident_evictions')),
    ...PAUSES.map((name) => Math.max(...pauses.map((second) => second[name])).toFixed(0)),
  ];
}

async function measureRestart(cluster: ProcessCluster, port: number, turn: Turn): Promise<string> {
  const entries = await eventually('a nearly full memtable', PATIENCE_MS, async () => {
    await turn(port);
    const info = await cluster.info(port);
    if (info === null || Number(info.get('unflushed_bytes')) < KILL_AT_BYTES) return null;
    return Number(info.get('applied_index')) - Number(info.get('flushed_index'));
  });
  const applied = Number((await cluster.info(port))?.get('applied_index'));
  await cluster.end(port, 'SIGKILL');
  const startMs = performance.now();
  cluster.start(port);
  await eventually('a consistent read', PATIENCE_MS, async () => {
    // The node could pass a read on to the leader before it has replayed its log.
    if (Number((await cluster.info(port))?.get('applied_index') ?? 0) < applied) return null;
    const client = await cluster.connect(port);
    const reply = await client.command('GET', 'key').finally(() => client.close());
    return reply.type === 'error' ? null : reply;
  });
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  return `A killed node replayed ${entries} entries, and answered a consistent read after ${seconds} s.`;
}

function printLine(cells: readonly string[]): void {
  process.stdout.write(`${cells.map((cell, at) => cell.padStart(COLUMNS[at].length)).join('  ')}\n`);
}
