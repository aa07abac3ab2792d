import { footprintOf } from '../../kv/operations/footprint.ts';
import { isEvaluated, type Request } from '../../kv/requests/request.ts';
import type { Target } from './shards/shard_calls.ts';
import type { Shards } from './shards.ts';

/** Null if the request needs several shards, or work of this node. */
export function targetOf({ map, first }: Shards, request: Request): Target | null {
  if (!map.isSplit) return first;
  if (request.type === 'session-close' || request.type === 'member-remove') return null;
  const footprint = footprintOf(request);
  if (footprint === 'all') return isEvaluated(request) && map.all.length === 1 ? map.all[0] : null;
  if (footprint.length === 0) return isEvaluated(request) ? map.all[0] : first;
  const shard = map.ofKey(footprint[0].key);
  for (let at = 1; at < footprint.length; at++) if (map.ofKey(footprint[at].key) !== shard) return null;
  return shard;
}
