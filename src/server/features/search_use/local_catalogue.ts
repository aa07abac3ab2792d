/** The search indexes that a node knows without asking. Every shard has all definitions, but numbers them by itself. */

import type { Catalogue } from '../../../kv/records/live_keys.ts';
import type { Shards } from '../../cluster/shards.ts';

/** Null if the node has no replica of a shard. */
export function localCatalogue({ map, first }: Pick<Shards, 'map' | 'first'>): Catalogue | null {
  const group = map.isSplit
    ? map.all.find(({ hosted, isCurrent }) => isCurrent && hosted !== null)?.hosted
    : first;
  return group?.stateMachine.state.catalogue ?? null;
}
