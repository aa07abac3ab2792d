/** BullMQ with its defaults: 50 producers on one queue, and one worker with a concurrency of 50 whose jobs do nothing. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import { nodeLibraries } from '../../test/jobs/node_libraries.ts';
import type { LoadResult } from '../load.ts';
import { type Clients, runOnce } from '../load.ts';
import { measure, measureInTurns } from '../rounds.ts';
import type { Part } from './parts.ts';

interface Closable {
  waitUntilReady(): Promise<unknown>;
  close(): Promise<void>;
}

/** The parts of BullMQ that are used. */
interface BullMq {
  Queue: new (
    name: string,
    options: object,
  ) => Closable & { add(name: string, data: object): Promise<unknown> };
  Worker: new (
    name: string,
    process: () => Promise<void>,
    options: object,
  ) => Closable & { on(event: string, listener: (cause: unknown) => void): void };
}

const CONCURRENCY = 50;
const JOBS = 5000;
let queues = 0;

export const measureBullMq: Part = async (servers, { rounds }) => {
  const targets = servers.flatMap((server) => server.ports.slice(0, 2).map((port) => ({ server, port })));
  const names = ['leader', 'follower', 'Redis'];
  const rows = targets.map(({ server, port }, at) => ({
    name: `BullMQ: ${names[at]}`,
    run: () => measure(server, () => runJobs(port, JOBS)),
  }));
  const figures = await measureInTurns(rows, rounds);
  const lines = figures.map(({ rate, leaderUs, followerUs }, at) => [
    names[at],
    rate.toFixed(0),
    figures[2] === undefined ? '' : (rate / figures[2].rate).toFixed(2),
    ...[leaderUs, followerUs].map((us) => (Number.isNaN(us) ? '' : us.toFixed(0))),
  ]);
  return [['BullMQ', 'jobs added and done/s', 'x Redis', 'leader us', 'follower us'], ...lines];
};

interface QueueOptions {
  readonly prefix?: string;
  readonly name?: string;
  readonly defaultJobOptions?: object;
}

export function runJobs(port: number, jobs: number, options?: QueueOptions): Promise<LoadResult> {
  return runOnce(connectQueue(port, options), jobs);
}

/** @param options By default each call has a new queue, which keeps its finished jobs. */
export async function connectQueue(
  port: number,
  { prefix = 'bull', name = `bench${queues++}`, defaultJobOptions = {} }: QueueOptions = {},
): Promise<Clients> {
  const { Queue, Worker }: BullMq = createRequire(join(await nodeLibraries(), 'bench.js'))('bullmq');
  const connection = { host: '127.0.0.1', port };
  const queue = new Queue(name, { connection, prefix, defaultJobOptions });
  const worker = new Worker(name, async () => {}, { connection, prefix, concurrency: CONCURRENCY });
  let onCompleted = (): void => {};
  worker.on('completed', () => onCompleted());
  const failure = new Promise((resolve) => worker.on('error', resolve));
  return {
    async run(jobs) {
      let [added, done] = [0, 0];
      await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
      const finished = new Promise<void>((resolve, reject) => {
        onCompleted = () => ++done === jobs && resolve();
        void failure.then(reject);
      });
      const startMs = performance.now();
      const produce = async (): Promise<void> => {
        while (added++ < jobs) await queue.add('job', { number: added });
      };
      await Promise.all([finished, ...Array.from({ length: CONCURRENCY }, produce)]);
      return { operations: jobs, seconds: (performance.now() - startMs) / 1000, latenciesMs: [] };
    },
    async close() {
      await Promise.all([queue.close(), worker.close()]);
    },
  };
}
