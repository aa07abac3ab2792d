/** The program that `rare_bugs.test.ts` bundles together with planted bugs. */

import { TRIALS } from '../../../sim/database/trials/all.ts';
import { runSeed as runWorld } from '../../../sim/database/world/run.ts';
import { SimRandom } from '../../../sim/env/random.ts';

/** Runs one trial or profile as a campaign does for this seed, and returns its failure or null. */
export function runSeed(name: string, seed: number): string | null {
  const trial = TRIALS.find((other) => other.name === name);
  if (trial !== undefined) return trial.run(new SimRandom(`${seed}`).fork(name), () => {});
  return runWorld(`${seed}/${name}`, { stormMs: 0 }).failure?.message ?? null;
}
