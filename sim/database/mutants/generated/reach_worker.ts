/** The entry point of an instrumented bundle: runs some seeds and reports their coverage. */
import { parentPort } from 'node:worker_threads';
import { playSeed } from '../../seeds/play_seed.ts';
import { WORLDS } from '../../seeds/worlds.ts';
import { COUNTS, type Counts } from './regions.ts';

const SEEDS = [1, 2];

for (const seed of SEEDS) for (const name of WORLDS.keys()) playSeed(`${seed}/${name}`, { stormMs: 20_000 });
parentPort?.postMessage((globalThis as { [COUNTS]?: Counts })[COUNTS]);
