/** Chooses which of the sizes declared with `src/base/sizes.ts` are tiny in a run. */
import { sizeNames } from '../../src/base/sizes.ts';
import type { SimRandom } from './random.ts';

/** Each size has its own stream, so declaring another changes no earlier draw. */
export function drawTinySizes(random: SimRandom): string[] {
  const permille = random.pick([0, 200, 500, 900]);
  return sizeNames().filter((name) => random.fork(name).chance(permille));
}
