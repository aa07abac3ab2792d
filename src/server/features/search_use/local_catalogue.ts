/** The search indexes that a node knows without asking. Every shard has all definitions, but numbers them by itself. */

import type { Catalogue } from '../../../kv/records/live_keys.ts';
import type { Shards } from '../../cluster/shards.ts';

/** Null if the node has no replica of a shard. */
export function localCatalogue({
  map,
  first,
  standby,
}: Pick<Shards, 'map' | 'first' | 'standby'>): Catalogue | null {
  if (standby !== null) return standby.machines[0]?.state.catalogue ?? null;
  const group = map.isSplit
    ? map.all.find(({ hosted, isCurrent }) => isCurrent && hosted !== null)?.hosted
    : first;
  return group?.stateMachine.state.catalogue ?? null;
}
