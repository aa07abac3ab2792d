/**
 * Counts what an operation costs the leader and a follower, in figures that hardly depend on the machine. One connection sends
 * a fixed pipeline and waits for its replies, so the batches are the same at any speed.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { DataSet } from '../../bench/data_set.ts';
import { type Script, withLoad } from '../../bench/load.ts';
import { eventually, ProcessCluster } from './cluster.ts';

export const COUNT_TITLES = {
  /** Reads and writes, on all threads. Linux counts no others. */
  systemCalls: 'system calls',
  /** Requests to Node's thread pool, such as syncs. */
  handOffs: 'hand-offs',
  /** Writes to sockets of clients and peers. */
  messages: 'messages',
  /** On the main thread's heap, without the contents of buffers. */
  allocatedBytes: 'bytes allocated',
  /** By `set` and `slice` on the main thread. Short copies in loops do not count. */
  copiedBytes: 'bytes copied',
} as const;

export type Counts = Record<keyof typeof COUNT_TITLES, number>;

interface CountedWorkload {
  readonly name: string;
  readonly script: Script;
  /** How many exchanges warm the compiler up, before passes of half as many are counted. */
  readonly exchanges: number;
}

/** The counts need Linux's statistics of a process. */
export const CAN_COUNT = existsSync('/proc/self/io');

const HOOK = new URL('./counting_hook.mjs', import.meta.url);
/**
 * The lowest count is kept, since rare events such as the start of a thread can only add to a pass. No pass may be skipped:
 * each also warms the compiler up for the next workload.
 */
const PASSES = 3;
const WAIT_MS = 60_000;
const SMALL = new DataSet({ keys: 1000, valueBytes: 100 });
const LARGE = new DataSet({ keys: 1000, valueBytes: 1024 * 1024 });

const COUNTED_WORKLOADS: readonly CountedWorkload[] = [
  { name: 'SET', script: SMALL.sets(), exchanges: 1500 },
  { name: 'GET', script: SMALL.gets(), exchanges: 1500 },
  { name: 'SET, pipeline of 16', script: SMALL.sets(16), exchanges: 1000 },
  { name: 'GET, pipeline of 16', script: SMALL.gets(16), exchanges: 1000 },
  { name: 'SET and GET, pipeline of 16', script: joined(SMALL.sets(8), SMALL.gets(8)), exchanges: 1000 },
  { name: 'SET of 1 MiB', script: LARGE.sets(), exchanges: 32 },
];

export interface CountedRow {
  readonly name: string;
  readonly leader: Counts;
  readonly follower: Counts;
}

/** Returns the counts per operation of each workload, at the leader and at the busier follower. */
export async function countOperations(): Promise<CountedRow[]> {
  // Timers and the scrubber work by the clock, not by the operation.
  const flags = ['--heartbeat-ms', '250', '--election-timeout-ms', '4000', '--scrub-bytes-per-second', '0'];
  await using cluster = await ProcessCluster.prepare(flags);
  const hook = `${HOOK}?directory=${encodeURIComponent(cluster.directory)}`;
  for (const port of cluster.ports) cluster.start(port, ['--import', hook, ...ProcessCluster.program]);
  const leader = await cluster.leader();
  const ports = [leader, ...cluster.ports.filter((port) => port !== leader)];
  const totals = (): Promise<Counts[]> => Promise.all(ports.map((port) => totalsOf(cluster, port)));
  await SMALL.fill(leader);
  const rows = [];
  for (const { name, script, exchanges } of COUNTED_WORKLOADS) {
    const run = (count: number) =>
      withLoad([leader], 1, (load) => load.run((step) => (step < count ? script(step) : null)));
    await run(exchanges);
    const passes: Counts[][] = [];
    while (passes.length < PASSES) {
      const before = await totals();
      const { operations } = await run(exchanges / 2);
      passes.push(
        (await totals()).map((after, at) => combine(after, before[at], (a, b) => (a - b) / operations)),
      );
    }
    const [first, ...others] = ports.map((_port, at) =>
      passes.map((counts) => counts[at]).reduce((a, b) => combine(a, b, Math.min)),
    );
    rows.push({ name, leader: first, follower: combine(others[0], others[1], Math.max) });
  }
  return rows;
}

async function totalsOf(cluster: ProcessCluster, port: number): Promise<Counts> {
  const pid = cluster.pidOf(port);
  const path = `${cluster.directory}/${pid}.json`;
  rmSync(path, { force: true });
  process.kill(pid, 'SIGUSR2');
  return await eventually('a node writes its counts', WAIT_MS, async () =>
    existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Counts) : null,
  );
}

function combine(a: Counts, b: Counts, how: (a: number, b: number) => number): Counts {
  const names = Object.keys(COUNT_TITLES) as (keyof Counts)[];
  return Object.fromEntries(names.map((name) => [name, how(a[name], b[name])])) as Counts;
}

/** Sends the requests of both scripts in one write. */
function joined(...scripts: readonly Script[]): Script {
  return (step) => {
    const parts = scripts.flatMap((script) => script(step) ?? []);
    return {
      request: Buffer.concat(parts.map(({ request }) => request)),
      reply: Buffer.concat(parts.map(({ reply }) => reply)),
      operations: parts.reduce((sum, { operations }) => sum + operations, 0),
    };
  };
}
