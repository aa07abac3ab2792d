/** A seed consists of independent parts: its general world, its profiles and the trials. A bug hunt runs them one by one. */

import { SimRandom } from '../../env/random.ts';
import { runTrials, TRIALS } from '../trials/all.ts';
import { drawProfiles } from './profiles/all.ts';
import { runSeed } from './run.ts';

export const GENERAL_WORLD = 'world';
const PROFILE = ' profile';
export const TRIAL_PARTS = TRIALS.map(({ name }) => name);

/** The names of the parts, such as `world`, `shards profile` and `log trial`. */
export function partsOf(seed: string): string[] {
  const profiles = drawProfiles(new SimRandom(seed)).map(({ name }) => name + PROFILE);
  return [GENERAL_WORLD, ...profiles, ...TRIAL_PARTS];
}

/** Runs one part exactly as the whole seed would. Returns the name of the check that failed, or ''. */
export function runPart(seed: string, part: string, stormMs: number): string {
  if (part === GENERAL_WORLD) return runSeed(seed, { stormMs, trials: 'none' }).failure?.check ?? '';
  const failure = part.endsWith(PROFILE)
    ? runSeed(`${seed}/${part.slice(0, -PROFILE.length)}`, { stormMs }).failure
    : runTrials(
        new SimRandom(seed),
        () => {},
        TRIALS.filter(({ name }) => name === part),
      );
  return failure === null ? '' : part;
}
