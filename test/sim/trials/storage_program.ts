/** The program that `storage_bugs.test.ts` bundles together with planted bugs. */
import { SimRandom } from '../../../sim/env/random.ts';
import { EMBEDDED_TRIALS } from '../../../sim/trials/embedded/trials.ts';
import { RAFT_TRIALS } from '../../../sim/trials/raft/trials.ts';
import { STORAGE_TRIALS } from '../../../sim/trials/storage/trials.ts';

/** Runs one trial as a campaign does for this seed, and returns its failure or null. */
export function runSeed(name: string, seed: number): string | null {
  const trial = [...STORAGE_TRIALS, ...EMBEDDED_TRIALS, ...RAFT_TRIALS].find((other) => other.name === name);
  if (trial === undefined) throw new Error(`there is no ${name}`);
  return trial.run(new SimRandom(`${seed}`).fork(name), () => {});
}
