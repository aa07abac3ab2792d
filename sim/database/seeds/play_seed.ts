/** Runs a seed. One that ends in the name of a world, such as `7/search`, runs that world. Any other draws one. */

import { EnvelopeError, toError } from '../../../src/base/errors.ts';
import { setRareProbe } from '../../../src/base/rare.ts';
import { SimRandom } from '../../env/random.ts';
import { Trace } from '../../env/trace.ts';
import type { Trial, TrialOptions } from '../trials/trial.ts';
import type { RunOptions, RunResult } from '../world/result.ts';
import { runSeed } from '../world/run.ts';
import { drawWorld } from './shares.ts';
import { runsOf, type SmallWorld, WORLDS } from './worlds.ts';

export interface NamedSeed {
  /** It ends in the world's name, so it keeps that world when the shares change. */
  readonly seed: string;
  readonly name: string;
  readonly world: SmallWorld;
  /** The one that has drawn the world. Null if the seed has named it. */
  readonly feature: string | null;
}

/** @throws EnvelopeError `USAGE` if the seed seems to name a world that does not exist. Its failure would seem fixed. */
export function named(seed: string): NamedSeed {
  const name = seed.slice(seed.lastIndexOf('/') + 1);
  const isNamed = /^\d+\/[a-z-]+$/.test(seed) || (seed.includes('/') && WORLDS.has(name));
  if (isNamed) return { seed, name, world: worldNamed(name), feature: null };
  const drawn = drawWorld(seed);
  return { ...named(`${seed}/${drawn.world}`), feature: drawn.feature };
}

/** @throws EnvelopeError `USAGE` */
export function worldNamed(name: string): SmallWorld {
  const world = WORLDS.get(name);
  if (world !== undefined) return world;
  throw new EnvelopeError('USAGE', `there is no world ${name}; there are ${[...WORLDS.keys()].join(', ')}`);
}

/** Only a storm calls `onLine`, and only the general one takes `stormMs`. */
export function playSeed(
  given: string,
  options: RunOptions & Partial<Pick<TrialOptions, 'skipsShrinking'>>,
): RunResult {
  const { seed, name, world } = named(given);
  if (world.kind === 'storm') return runSeed(seed, options);
  if (world.kind === 'steps') return { ...world.play(new SimRandom(seed)).result, seed };
  return playTrial(seed, name, world.run, options);
}

function playTrial(seed: string, name: string, run: Trial['run'], { skipsShrinking = false }): RunResult {
  let operations = 0;
  const onChecked = (commands: number): void => {
    operations += commands;
    trace.event('checked', commands);
  };
  const [marks, trace] = [new Set<string>(), new Trace()];
  const mark = (reached: string): void => void marks.add(reached);
  let problem: string | null = null;
  for (let at = 0; at < runsOf(name) && problem === null; at++) {
    setRareProbe({ sometimes: mark, maybe: () => false });
    try {
      problem = run(new SimRandom(`${seed}/${at}`), mark, { skipsShrinking, onChecked });
    } catch (error) {
      // An exception fails this seed, not the whole campaign.
      problem = toError(error).stack ?? String(error);
    } finally {
      setRareProbe(null);
    }
  }
  for (const reached of marks) trace.event(reached);
  return {
    ...NO_FIGURES,
    seed,
    operations,
    failure: problem === null ? null : { check: name, message: problem },
    marks: [...marks].sort(),
    hash: trace.hash(),
  };
}

const NO_FIGURES = {
  simulatedSeconds: 0,
  events: 0,
  operationsHeldMax: 0,
  wholeChecks: 0,
  undecided: 0,
  faults: 0,
  crashes: 0,
  elections: 0,
  entries: 0,
  injuries: 0,
  machinesLost: 0,
  waited: 0,
};
