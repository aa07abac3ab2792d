/** The trials that a seed runs in addition to its world. Some run with only a share of the seeds. */

import { toError } from '../../src/base/errors.ts';
import { setRareProbe } from '../../src/base/rare.ts';
import type { SimRandom } from '../env/random.ts';
import { COMMAND_TRIALS } from './cluster/command_trials.ts';
import { CLUSTER_TRIALS } from './cluster/trials.ts';
import { EMBEDDED_TRIALS } from './embedded/trials.ts';
import { RAFT_TRIALS } from './raft/trials.ts';
import { STORAGE_TRIALS } from './storage/trials.ts';
import type { Mark } from './trial.ts';

export const TRIALS = [
  ...STORAGE_TRIALS,
  ...RAFT_TRIALS,
  ...EMBEDDED_TRIALS,
  ...COMMAND_TRIALS,
  ...CLUSTER_TRIALS,
];

/** Runs the trials in order and returns the first failure, or null. */
export function runTrials(
  random: SimRandom,
  mark: Mark,
): { readonly name: string; readonly problem: string } | null {
  for (const { name, run, permille } of TRIALS) {
    const draws = random.fork(name);
    if (permille < 1000 && !draws.chance(permille)) continue;
    setRareProbe({ sometimes: mark, maybe: () => false });
    try {
      const problem = run(permille < 1000 ? draws.fork('trial') : draws, mark);
      if (problem !== null) return { name, problem };
    } catch (error) {
      // An exception fails this seed, not the whole campaign.
      return { name, problem: toError(error).stack ?? String(error) };
    } finally {
      setRareProbe(null);
    }
  }
  return null;
}
