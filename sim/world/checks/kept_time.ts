/**
 * Worlds in which a group must keep its time, whatever becomes of wall clocks: they have nothing to do with each other, and are set
 * back and ahead. A node that starts knows no time, so none ends there; nothing else is spared that moves leadership about.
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
const STROKES: ReadonlySet<string> = new Set<FaultAction['kind']>([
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
/** The time is told by messages, and late by as much as they are. */
const NETWORK_DELAY_MS_MAX = 5;

/** Those of the faults that a group keeps its time beside. */
export function spareProcesses(faults: FaultMix): FaultMix {
  return Object.fromEntries(
    Object.entries(faults).map(([name, value]) => [name, FAULTS.has(name) ? value : 0]),
  ) as unknown as FaultMix;
}

export function tellTimeInTime(surroundings: Surroundings): Surroundings {
  return {
    ...surroundings,
    clockDriftPpm: Math.min(surroundings.clockDriftPpm, DRIFT_PPM_MAX),
    networkDelayMsMax: Math.min(surroundings.networkDelayMsMax, NETWORK_DELAY_MS_MAX),
    longTailPermille: 0,
  };
}

/** Such a world, or a scenario that was shrunk from one. */
export function keepsTime(
  { surroundings, faults, tuning, spares }: WorldOptions,
  script: Scenario | null,
): boolean {
  const { clockDriftPpm, networkDelayMsMax, longTailPermille } = surroundings;
  if (tuning.clockSettlingMs > 0 || spares > 0 || longTailPermille > 0) return false;
  if (clockDriftPpm > DRIFT_PPM_MAX || networkDelayMsMax > NETWORK_DELAY_MS_MAX) return false;
  if (script !== null) return script.strokes.every(({ kind }) => STROKES.has(kind));
  return Object.entries(faults).every(([name, value]) => value === 0 || FAULTS.has(name));
}
