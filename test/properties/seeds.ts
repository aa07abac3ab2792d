import { SimRandom } from '../../sim/env/random.ts';
import { runs } from '../long.ts';

/** Checks a property with `count` fixed seeds, or more in a long run. The property throws, or returns its failure as text. */
export function forSeeds(count: number, property: (random: SimRandom) => unknown): void {
  for (let seed = 0; seed < runs(count); seed++) {
    const failure = property(new SimRandom(`${seed}`));
    if (typeof failure === 'string') throw new Error(`seed ${seed}: ${failure}`);
  }
}
