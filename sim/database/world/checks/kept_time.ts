/**
 * Selects the worlds in which the cluster's expiry time must stay exact, although wall clocks disagree and jump. A restarted
 * node forgets that time, so these worlds stop no process. They keep the other faults that move leadership.
 */

import type { FaultAction } from '../faults/faults.ts';
import type { FaultMix, Surroundings, WorldOptions } from '../options.ts';
import type { Scenario } from '../scenario.ts';

const FAULTS: ReadonlySet<string> = new Set<keyof FaultMix>([
  'pauseEveryMs',
  'partitionEveryMs',
  'oneWayEveryMs',
  'partialEveryMs',
  'flappingEveryMs',
  'resetEveryMs',
  'slowDiskEveryMs',
  'wallJumpEveryMs',
  'commandEveryMs',
  'carouselPermille',
]);
const FAULT_KINDS: ReadonlySet<string> = new Set<FaultAction['kind']>([
  'pause',
  'resume',
  'cut',
  'join',
  'reset',
  'slow-disk',
  'wall-jump',
  'command',
]);
const DRIFT_PPM_MAX = 100;
/** Messages carry the time, so their delay adds to its error. */
const NETWORK_DELAY_MS_MAX = 5;

/** Keeps only the faults under which expiry time must stay exact. */
export function withoutRestarts(faults: FaultMix): FaultMix {
  return Object.fromEntries(
    Object.entries(faults).map(([name, value]) => [name, FAULTS.has(name) ? value : 0]),
  ) as unknown as FaultMix;
}

export function withLowDriftAndDelay(surroundings: Surroundings): Surroundings {
  return {
    ...surroundings,
    clockDriftPpm: Math.min(surroundings.clockDriftPpm, DRIFT_PPM_MAX),
    networkDelayMsMax: Math.min(surroundings.networkDelayMsMax, NETWORK_DELAY_MS_MAX),
    longTailPermille: 0,
  };
}

/** True if expiry time must stay exact in this world or scenario. */
export function keepsTime(
  { surroundings, faults, tuning, spares }: WorldOptions,
  script: Scenario | null,
): boolean {
  const { clockDriftPpm, networkDelayMsMax, longTailPermille } = surroundings;
  if (tuning.clockSettlingMs > 0 || spares > 0 || longTailPermille > 0) return false;
  if (clockDriftPpm > DRIFT_PPM_MAX || networkDelayMsMax > NETWORK_DELAY_MS_MAX) return false;
  if (script !== null) return script.strokes.every(({ kind }) => FAULT_KINDS.has(kind));
  return Object.entries(faults).every(([name, value]) => value === 0 || FAULTS.has(name));
}
