/** A thread of a campaign or of a hunt for a planted bug: runs the seeds that it is handed, and makes one that has failed small. */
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
  /** Null: it is run; else it has failed, and is made small within so many seconds. */
  readonly shrinkSeconds: number | null;
  /** Of `mutants/switches.ts`; left out: none. */
  readonly bug?: number;
}

/** Strokes and requests, before and after. */
export interface Shrunk {
  readonly from: number;
  readonly to: number;
}

export type WorkerAnswer =
  | { readonly type: 'run'; readonly result: RunResult }
  /** Null: its schedule alone does not fail. */
  | { readonly type: 'shrunk'; readonly shrunk: Shrunk | null };

/** Latencies that a shorter schedule is tried with. */
const NOISES = 6;

parentPort?.on('message', (order: WorkerOrder) => {
  parentPort?.postMessage(carryOut(order));
});

function carryOut({ seed, stormMs, trials, shrinkSeconds, bug = 0 }: WorkerOrder): WorkerAnswer {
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
