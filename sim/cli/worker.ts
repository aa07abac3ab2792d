/**
 * The worker thread of a campaign or a bug hunt. It runs the seeds that it receives, and shrinks failing ones on request.
 */
import { parentPort } from 'node:worker_threads';
import type { RunOptions, RunResult } from '../world/result.ts';
import { eventCount } from '../world/scenario.ts';
import { Shrinker } from '../world/shrink.ts';
import { recordSeed, runSeed } from '../world/world.ts';

export interface SeedOrder {
  readonly seed: string;
  readonly stormMs: number;
}

export interface WorkerOrder extends SeedOrder {
  readonly trials: NonNullable<RunOptions['trials']>;
  /** Null runs the seed. A number shrinks the failing seed for at most that many seconds. */
  readonly shrinkSeconds: number | null;
  /** The number of the planted bug to switch on, see `mutants/switches.ts`. */
  readonly bug?: number;
}

/** The number of faults and requests before and after shrinking. */
export interface Shrunk {
  readonly from: number;
  readonly to: number;
}

export type WorkerAnswer =
  | { readonly type: 'run'; readonly result: RunResult }
  /** `shrunk` is null if replaying the schedule does not fail. */
  | { readonly type: 'shrunk'; readonly shrunk: Shrunk | null };

/** Each shortened schedule is tried with this many different sets of random latencies. */
const NOISES = 6;

parentPort?.on('message', (order: WorkerOrder) => {
  parentPort?.postMessage(execute(order));
});

function execute({ seed, stormMs, trials, shrinkSeconds, bug = 0 }: WorkerOrder): WorkerAnswer {
  Object.assign(globalThis, { $bug: bug });
  if (shrinkSeconds === null) return { type: 'run', result: runSeed(seed, { stormMs, trials }) };
  const { result, scenario } = recordSeed(seed, stormMs);
  const until = performance.now() + shrinkSeconds * 1000;
  const shrinker = new Shrinker(scenario, {
    check: result.failure?.check ?? '',
    runsMax: Number.MAX_SAFE_INTEGER,
    noises: NOISES,
    isOver: () => performance.now() > until,
    onProgress: () => {},
  });
  const small = shrinker.run();
  const shrunk = small === null ? null : { from: eventCount(scenario), to: eventCount(small.scenario) };
  return { type: 'shrunk', shrunk };
}
