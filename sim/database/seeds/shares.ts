/**
 * Shares the time of a campaign among the features. Each gets time by its lines of code, and a line that is new since the last
 * release counts three times. `weights.json` has those lines and the cost of each world: `npm run sim -- weigh` writes it.
 */

import { SimRandom } from '../../env/random.ts';
import { FEATURES } from './features.ts';
import weights from './weights.json' with { type: 'json' };
import { runsOf } from './worlds.ts';

export interface Weights {
  readonly features: Readonly<Record<string, { readonly lines: number; readonly newLines: number }>>;
  /** The mean processor time of one run, in a warm thread. Only the proportions matter. */
  readonly worldMs: Readonly<Record<string, number>>;
}

export const WEIGHTS: Weights = weights;

const NEW_LINE_BONUS = 2;
/** For a world that has not been weighed yet. */
const USUAL_MS = 500;
const DRAWN_MAX = 2 ** 30;
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/** Each feature's share of the time. They add up to 1. */
export const SHARES: ReadonlyMap<string, number> = normalized(
  Object.keys(FEATURES).map((feature) => {
    const { lines = 0, newLines = 0 } = WEIGHTS.features[feature] ?? {};
    return [feature, lines + NEW_LINE_BONUS * newLines];
  }),
);

/** The chance of each pair. An expensive world is drawn less often, so that it gets its time and no more. */
const CHANCES = normalized(
  Object.entries(FEATURES).flatMap(([feature, { worlds }]) =>
    [...normalized(Object.entries(worlds))].map(([world, part]): [Drawn, number] => [
      { feature, world },
      (part * (SHARES.get(feature) ?? 0)) / seedMsOf(world),
    ]),
  ),
);

interface Drawn {
  readonly feature: string;
  readonly world: string;
}

/** Multiples of the golden ratio spread evenly, so even a short campaign gives each world about its share. */
export function drawWorld(seed: string): Drawn {
  const number = /^\d{1,9}$/.test(seed) ? Number(seed) : new SimRandom(seed).below(DRAWN_MAX);
  let left = (number * GOLDEN_RATIO) % 1;
  for (const [drawn, chance] of CHANCES) {
    left -= chance;
    if (left < 0) return drawn;
  }
  throw new Error('the chances of the worlds add up to less than 1');
}

export function seedMsOf(world: string): number {
  return msOf(world) * runsOf(world);
}

function msOf(world: string): number {
  return WEIGHTS.worldMs[world] ?? USUAL_MS;
}

function normalized<Key>(all: readonly (readonly [Key, number])[]): Map<Key, number> {
  const total = all.reduce((sum, [, weight]) => sum + weight, 0);
  return new Map(all.map(([key, weight]) => [key, weight / total]));
}
