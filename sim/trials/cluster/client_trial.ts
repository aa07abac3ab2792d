// FORWARD: delete this file with its entry in test/sim/trials/trials.test.ts; test/sim/profiles.test.ts replaces that.
import type { SimRandom } from '../../env/random.ts';
import { runSeed } from '../../world/world.ts';

export function tryClients(random: SimRandom): string | null {
  return runSeed(`${random.below(1000)}/client-library`, { stormMs: 0 }).failure?.message ?? null;
}
