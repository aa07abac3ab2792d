/** Shapes the cluster of a scene, and harms it. */

import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { type FaultAction, isFault } from '../../../sim/database/world/faults/faults.ts';

/** The keys `b`, `c` and `a` lie in these three shards, in that order. */
export const THREE_SHARDS = [5000, 12_000];

export function inject({ state }: Talk, fault: FaultAction): void {
  if (isFault(fault)) state.onFault(fault.kind, 'node' in fault ? [fault.node] : []);
  state.world.inject(fault);
}
