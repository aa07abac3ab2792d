/** Runs one trial, collects its coverage marks, and turns its exceptions into failures. */
import { setRareProbe } from '../../../src/base/rare.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import type { SimRandom } from '../../env/random.ts';
import { drawTinySizes } from '../../env/tiny_sizes.ts';
import { InvariantViolation } from '../world/checks/invariants.ts';

/** Receives the name of each `sometimes` mark (`src/base/rare.ts`) that a trial reaches. */
export type Mark = (name: string) => void;

/** Only direct trials heed these. */
export interface TrialOptions {
  /** A hunt only asks whether a run fails. */
  readonly skipsShrinking: boolean;
  onChecked(commands: number): void;
}

export interface Trial {
  readonly name: string;
  /** Returns the failure, or null if every check held. */
  readonly run: (random: SimRandom, mark: Mark, options?: TrialOptions) => string | null;
}

const TAKEN_PERMILLE = 300;
const EACH_PERMILLE = 200;
const OFTEN_PERMILLE = 500;

/**
 * Runs one trial. A random subset of the `maybe` branches named in `maybes` (see `src/base/rare.ts`) is taken occasionally.
 * @param often These branches are taken half of the time.
 */
export function runTrial(
  random: SimRandom,
  mark: Mark = () => {},
  maybes: readonly string[],
  trial: () => void,
  often: readonly string[] = [],
): string | null {
  const draws = random.fork('maybes');
  const taken = new Set(maybes.filter(() => draws.chance(TAKEN_PERMILLE)));
  const permilleOf = (name: string): number => {
    if (often.includes(name)) return OFTEN_PERMILLE;
    return taken.has(name) ? EACH_PERMILLE : 0;
  };
  setRareProbe({ sometimes: mark, maybe: (name) => draws.chance(permilleOf(name)) });
  try {
    trial();
    return null;
  } catch (error) {
    if (error instanceof InvariantViolation) return error.message;
    return error instanceof Error ? (error.stack ?? error.message) : String(error);
  } finally {
    setRareProbe(null);
    setTinySizes([]);
  }
}

/** As `runTrial`, with a random subset of the internal sizes made tiny. `trial` returns its failure, or null. */
export function runWithTinySizes(
  random: SimRandom,
  mark: Mark | undefined,
  trial: () => string | null,
  often: readonly string[] = [],
): string | null {
  let failure: string | null = null;
  const run = (): void => {
    setTinySizes(drawTinySizes(random.fork('sizes')));
    failure = trial();
  };
  return runTrial(random, mark, [], run, often) ?? failure;
}
