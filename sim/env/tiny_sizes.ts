/** Chooses which internal sizes (`src/base/sizes.ts`) a run makes tiny, so that a short run fills them. */
import { sizeNames } from '../../src/base/sizes.ts';
import type { SimRandom } from './random.ts';

/** Each size has its own random stream, so adding one does not change the choices for the others. */
export function drawTinySizes(random: SimRandom): string[] {
  const permille = random.pick([0, 200, 500, 900]);
  return sizeNames().filter((name) => random.fork(name).chance(permille));
}
