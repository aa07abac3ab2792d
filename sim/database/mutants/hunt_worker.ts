/** The worker thread of a bug hunt. It plays runs with some bugs switched on, and shrinks failing storms. */

import { parentPort } from 'node:worker_threads';
import type { SceneFiles } from '../explore/scene_files.ts';
import { recordSeed } from '../world/run.ts';
import { eventCount } from '../world/scenario.ts';
import { shrinkScenario } from '../world/shrink.ts';
import { playRun, type Run } from './hunt_parts.ts';

export interface HuntOrder extends Run {
  readonly stormMs: number;
  /** The numbers of the bugs to switch on, see `switches.ts`. */
  readonly bugs: readonly number[];
  /** Null plays the run. A number shrinks the failing storm for at most that many seconds. */
  readonly shrinkSeconds: number | null;
}

/** The number of faults and requests before and after shrinking. */
export interface Shrunk {
  readonly from: number;
  readonly to: number;
}

export interface HuntAnswer {
  /** The check that failed, or ''. */
  readonly check: string;
  /** Null unless shrinking was ordered and the replayed schedule failed. */
  readonly shrunk: Shrunk | null;
  /** The bugs whose function the order entered, whether they were switched on or not. */
  readonly entered: readonly number[];
  /** The bugs whose function ran while the program loaded, before any bug could be switched on. */
  readonly enteredAtLoad: readonly number[];
}

/** Each shortened schedule is tried with this many different sets of random latencies. */
const NOISES = 6;

const { $bugs = new Uint8Array(), $entered = new Uint8Array() } = globalThis as {
  $bugs?: Uint8Array;
  $entered?: Uint8Array;
};

export function serveHunt(files: SceneFiles): void {
  const enteredAtLoad = takeEntered();
  parentPort?.on('message', async (order: HuntOrder) => {
    const { seed, part, stormMs, bugs, shrinkSeconds } = order;
    $bugs.fill(0);
    for (const bug of bugs) $bugs[bug] = 1;
    const check = shrinkSeconds === null ? playRun(order, stormMs, files) : '';
    const shrunk = shrinkSeconds === null ? null : await shrink(`${seed}/${part}`, stormMs, shrinkSeconds);
    parentPort?.postMessage({ check, shrunk, entered: takeEntered(), enteredAtLoad } satisfies HuntAnswer);
  });
}

function takeEntered(): number[] {
  const entered = [...$entered.keys()].filter((bug) => $entered[bug] === 1);
  $entered.fill(0);
  return entered;
}

async function shrink(seed: string, stormMs: number, seconds: number): Promise<Shrunk | null> {
  const { result, scenario } = recordSeed(seed, stormMs);
  const until = performance.now() + seconds * 1000;
  const small = await shrinkScenario(scenario, {
    check: result.failure?.check ?? '',
    runsMax: Number.MAX_SAFE_INTEGER,
    noises: NOISES,
    isOver: () => performance.now() > until,
    onProgress: () => {},
  });
  return small === null ? null : { from: eventCount(scenario), to: eventCount(small.scenario) };
}
