/** The worker thread of a campaign. It runs the seeds or scenarios that it receives. */

import { parentPort } from 'node:worker_threads';
import { playSeed } from '../database/seeds/play_seed.ts';
import type { RunResult } from '../database/world/result.ts';
import type { LabSource } from '../lab/lab.ts';
import { loadLab } from '../lab/load.ts';
import { play } from '../lab/play.ts';
import { parseScenario } from '../lab/scenario_file.ts';
import { settingsOf } from '../lab/settings.ts';
import { readInput } from './arguments.ts';

export interface SeedOrder {
  readonly seed: string;
  /** Null for the lab's own length. */
  readonly stormMs: number | null;
}

export interface WorkerOrder extends SeedOrder {
  /** The file of a user's lab. */
  readonly lab?: string | undefined;
}

export interface ReplayOrder {
  readonly lab: string;
  /** The file that `shrink` has saved. */
  readonly scenario: string;
}

export interface WorkerAnswer {
  readonly result: RunResult;
}

/** A second run exposes state that a lab keeps between runs. It is made for each failing seed, and for every 16th other one. */
const TWICE_EVERY = 16;
const RUNS_DIFFER = {
  check: 'determinism',
  message:
    'two runs of this seed differ. Does the lab keep state between runs, as in a variable of a module? Then export a function that returns the lab, and keep the state inside it. Add --twice to the command below to see the first difference.',
};

let source: LabSource | null = null;
let labRuns = 0;

async function runLabSeed(file: string, { seed, stormMs }: SeedOrder): Promise<RunResult> {
  source ??= await loadLab(file);
  const options = { stormMs: stormMs ?? undefined };
  const { result } = await play(source, seed, options);
  const isChecked = labRuns++ % TWICE_EVERY === 0 || result.failure !== null;
  if (!isChecked || result.failure?.check === RUNS_DIFFER.check) return result;
  const again = (await play(source, seed, options)).result;
  const isSame = again.hash === result.hash && again.failure?.check === result.failure?.check;
  return isSame ? result : { ...result, failure: RUNS_DIFFER };
}

async function run(order: WorkerOrder | ReplayOrder): Promise<RunResult> {
  if ('scenario' in order) {
    const lab = await loadLab(order.lab);
    return (await play(lab, parseScenario(readInput(order.scenario), order.scenario, settingsOf(lab))))
      .result;
  }
  const { seed, stormMs, lab } = order;
  return lab === undefined ? playSeed(seed, { stormMs: stormMs ?? 0 }) : await runLabSeed(lab, order);
}

parentPort?.on('message', async (order: WorkerOrder | ReplayOrder | 'blocks') => {
  // `branches.ts` answers that.
  if (order !== 'blocks') parentPort?.postMessage({ result: await run(order) } satisfies WorkerAnswer);
});
