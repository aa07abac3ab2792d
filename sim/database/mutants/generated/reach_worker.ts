/** The entry point of an instrumented bundle: runs some seeds and reports their coverage. */
import { parentPort } from 'node:worker_threads';
import { runSeed } from '../../world/run.ts';
import { COUNTS, type Counts } from './regions.ts';

const SEEDS = ['1', '2', '3', '4'];

for (const seed of SEEDS) runSeed(seed, { stormMs: 20_000, trials: 'all' });
parentPort?.postMessage((globalThis as { [COUNTS]?: Counts })[COUNTS]);
