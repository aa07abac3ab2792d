/** The worker thread of a campaign. It runs the seeds that it receives. */
import { parentPort } from 'node:worker_threads';
import type { RunOptions, RunResult } from '../world/result.ts';
import { runSeed } from '../world/world.ts';

export interface SeedOrder {
  readonly seed: string;
  readonly stormMs: number;
}

export interface WorkerOrder extends SeedOrder {
  readonly trials: NonNullable<RunOptions['trials']>;
}

export interface WorkerAnswer {
  readonly result: RunResult;
}

parentPort?.on('message', ({ seed, stormMs, trials }: WorkerOrder) => {
  parentPort?.postMessage({ result: runSeed(seed, { stormMs, trials }) } satisfies WorkerAnswer);
});
