/** The trials that each seed runs beside its world, some of them only now and then. */

import { toError } from '../../src/base/errors.ts';
import { setRareProbe } from '../../src/base/rare.ts';
import type { SimRandom } from '../env/random.ts';
import { COMMAND_TRIALS } from './cluster/command_trials.ts';
import { CLUSTER_TRIALS } from './cluster/trials.ts';
import { EMBEDDED_TRIALS } from './embedded/trials.ts';
import { RAFT_TRIALS } from './raft/trials.ts';
import { STORAGE_TRIALS } from './storage/trials.ts';
import type { Mark } from './trial.ts';

const TRIALS = [...STORAGE_TRIALS, ...RAFT_TRIALS, ...EMBEDDED_TRIALS, ...COMMAND_TRIALS, ...CLUSTER_TRIALS];

/** Runs them in turn up to the first that fails; null: none did. */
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
      // It fails its seed, not the whole campaign.
      return { name, problem: toError(error).stack ?? String(error) };
    } finally {
      setRareProbe(null);
    }
  }
  return null;
}
