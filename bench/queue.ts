/**
 * `npm run bench -- queue`: uses a bucket as a queue. A consumer reads and deletes the first entry until none is left, so
 * tombstones pile up before it. The embedded store and `classic-level` take turns, a tenth of the queue each.
 *
 * Each tenth has a time limit. Its remaining jobs are then deleted unread, so that both stores start the next tenth with
 * equally many tombstones.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { ClassicLevel } from 'classic-level';
import { median, percentile } from '../sim/percentile.ts';
import { BUILT_INDEX } from './built.ts';
import { RunQueue } from './engine/run_queue.ts';
import { atLeast, positive } from './options.ts';
import { formatTable } from './table.ts';

const TENTHS = 10;
const BATCH_JOBS = 100;
const runQueue = RunQueue.open();

interface Job {
  readonly task: string;
  readonly payload: string;
}

interface Queue {
  readonly name: string;
  add(keys: readonly string[]): Promise<void>;
  /** Reads, deletes and returns the first key. */
  take(): Promise<string | undefined>;
  /** Deletes keys without reading them. */
  drop(keys: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

interface FiguresPerTenth {
  readonly steps: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly maxMs: number;
  /** The most processor time that a single step used on this thread. Null if the system does not report it. */
  readonly threadMaxMs: number | null;
  /** Processor time of all threads per step. */
  readonly cpuUs: number;
}

export const benchQueue = new Command('queue')
  .description('the embedded store as a queue, beside classic-level')
  .option('--jobs <N>', 'in the queue', atLeast(1), 300_000)
  .option('--seconds <S>', 'that a store may take for each tenth of them', positive, 10)
  .option('--durable', 'each delete is synced before the next step', false)
  .action(async (values) => {
    const keys = Array.from({ length: values.jobs }, (_none, n) => `job:${String(n).padStart(9, '0')}`);
    const directory = mkdtempSync(join(tmpdir(), 'envelopedb-queue-'));
    const queues = [
      await openEnvelope(join(directory, 'envelopedb'), values.durable),
      await openLevel(join(directory, 'classic-level'), values.durable),
    ];
    try {
      for (const queue of queues) {
        process.stderr.write(`${queue.name}: ${keys.length} jobs are put\n`);
        await inBatches(keys, (batch) => queue.add(batch));
      }
      const rows: string[][] = [];
      for (let tenth = 0; tenth < TENTHS; tenth++) {
        const from = Math.floor((tenth * keys.length) / TENTHS);
        const jobs = keys.slice(from, Math.floor(((tenth + 1) * keys.length) / TENTHS));
        const row = [`${from}`];
        for (const queue of queues) {
          process.stderr.write(`${queue.name}: from job ${from} on\n`);
          const found = await drain(queue, jobs, 1000 * values.seconds);
          const { steps, p50Us, p99Us, maxMs, threadMaxMs, cpuUs } = found;
          const times = [p50Us.toFixed(0), p99Us.toFixed(0), maxMs.toFixed(1), threadMaxMs?.toFixed(1) ?? ''];
          row.push(`${steps}`, ...times, cpuUs.toFixed(0));
        }
        rows.push(row);
      }
      const columns = queues.flatMap(({ name }) => [
        `${name}: steps`,
        'p50 us',
        'p99 us',
        'max ms',
        'thread ms',
        'cpu us',
      ]);
      process.stdout.write(formatTable([['deleted before', ...columns], ...rows]));
    } finally {
      for (const queue of queues) await queue.close();
      rmSync(directory, { recursive: true });
    }
  });

async function drain(queue: Queue, jobs: readonly string[], ms: number): Promise<FiguresPerTenth> {
  const times: number[] = [];
  let threadMaxMs = 0;
  const cpu = process.cpuUsage();
  const start = performance.now();
  for (let now = start; times.length < jobs.length && now - start < ms; now = performance.now()) {
    const ranMs = runQueue?.ranMs() ?? 0;
    const begun = performance.now();
    const key = await queue.take();
    const stepMs = performance.now() - begun;
    if (key !== jobs[times.length])
      throw new Error(`${queue.name}: ${jobs[times.length]} is next, not ${key}`);
    times.push(stepMs);
    threadMaxMs = Math.max(threadMaxMs, (runQueue?.ranMs() ?? 0) - ranMs);
  }
  const { user, system } = process.cpuUsage(cpu);
  await inBatches(jobs.slice(times.length), (batch) => queue.drop(batch));
  const steps = times.length;
  return {
    steps,
    p50Us: 1000 * median(times),
    p99Us: 1000 * percentile(times, 0.99),
    maxMs: percentile(times, 1),
    threadMaxMs: runQueue === null ? null : threadMaxMs,
    cpuUs: (user + system) / steps,
  };
}

async function inBatches(
  keys: readonly string[],
  write: (batch: readonly string[]) => Promise<void>,
): Promise<void> {
  for (let at = 0; at < keys.length; at += BATCH_JOBS) await write(keys.slice(at, at + BATCH_JOBS));
}

function jobOf(key: string): Job {
  return { task: 'send a letter', payload: key.repeat(5) };
}

async function openEnvelope(directory: string, isDurable: boolean): Promise<Queue> {
  const { open }: typeof import('../src/index.ts') = await import(BUILT_INDEX);
  const database = await open(directory);
  const jobs = database.bucket<Job>('jobs', { values: 'json' });
  const buffered = { durability: 'buffered' } as const;
  const options = isDurable ? {} : buffered;
  return {
    name: 'envelopedb',
    add: async (keys) => {
      const batch = database.batch();
      for (const key of keys) batch.put(jobs, key, jobOf(key));
      await batch.write(buffered);
    },
    take: async () => {
      for (const [key] of jobs.entries({ limit: 1 })) {
        await jobs.delete(key, options);
        return key;
      }
      return undefined;
    },
    drop: async (keys) => {
      const batch = database.batch();
      for (const key of keys) batch.delete(jobs, key);
      await batch.write(buffered);
    },
    close: () => database.close(),
  };
}

async function openLevel(directory: string, isDurable: boolean): Promise<Queue> {
  const level = new ClassicLevel<string, Job>(directory, { valueEncoding: 'json' });
  await level.open();
  return {
    name: 'classic-level',
    add: (keys) => level.batch(keys.map((key) => ({ type: 'put', key, value: jobOf(key) }))),
    take: async () => {
      for await (const [key] of level.iterator({ limit: 1 })) {
        await level.del(key, { sync: isDurable });
        return key;
      }
      return undefined;
    },
    drop: (keys) => level.batch(keys.map((key) => ({ type: 'del', key }))),
    close: () => level.close(),
  };
}
