/** Draws the cluster of a short scenario. */

import { OLDEST_PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { sizeNames } from '../../../../src/base/sizes.ts';
import { SLOTS } from '../../../../src/codec/slots.ts';
import type { SimRandom } from '../../../env/random.ts';
import { TAG } from '../../model/mix.ts';
import { slotOfKey } from '../../world/oracle/timeline.ts';
import { DISTURBING_MAYBES, HARMLESS_MAYBES, SETTINGS } from '../run/settings.ts';
import type { Setup } from '../short_scenario.ts';

/** Most bugs of meaning need no election. A `fast` scenario has one node and no fault, and so checks many more commands a second. */
export type Speed = 'fast' | 'full';

const EVENT_FLAGS = ['KAn', 'EAn', 'KEA', 'Kg$x', 'Elshztd'];

export function drawSetup(random: SimRandom, speed: Speed): Setup {
  const isFast = speed === 'fast';
  const nodes = isFast ? 1 : random.pick([3, 3, 3, 3, 3, 3, 3, 1, 2, 4, 5]);
  const settings = Object.entries(SETTINGS).flatMap(([name, { disturbs, isDear }]) =>
    random.chance(disturbs || isDear ? (isFast ? 15 : 40) : isFast && name !== 'followers' ? 70 : 180)
      ? name
      : [],
  );
  const maybes = [
    ...HARMLESS_MAYBES.flatMap((name) => (random.chance(120) ? [[name, random.pick([100, 500])]] : [])),
    ...DISTURBING_MAYBES.flatMap((name) =>
      !isFast && random.chance(25) ? [[name, random.pick([50, 300])]] : [],
    ),
  ];
  const splits = new Set(Array.from({ length: random.pick([0, 1, 1, 1, 2, 3]) }, () => drawSlot(random)));
  const tiny = drawTiny(random);
  return {
    nodes,
    ...(!isFast && nodes < 5 && random.chance(120) && { spares: random.between(1, 2) }),
    ...(random.chance(450) && { splits: [...splits] }),
    ...(random.chance(300) && { events: random.pick(EVENT_FLAGS) }),
    ...(random.chance(120) && { revision: OLDEST_PEER_REVISION }),
    ...(settings.length > 0 && { settings }),
    ...(tiny.length > 0 && { tiny }),
    ...(maybes.length > 0 && { maybes: Object.fromEntries(maybes) }),
  };
}

/** A split at a key's own slot tests the border. */
export function drawSlot(random: SimRandom): number {
  return random.chance(300) ? slotOfKey(TAG) + random.below(2) : random.between(2000, SLOTS - 2000);
}

/** None, all, or those with some first words. */
function drawTiny(random: SimRandom): string[] {
  const choice = random.below(4);
  if (choice < 2) return choice === 0 ? [] : [''];
  return [...new Set(sizeNames().map((name) => name.split('-')[0]))].filter((word) =>
    random.chance(word === 'tree' ? 600 : 200),
  );
}
