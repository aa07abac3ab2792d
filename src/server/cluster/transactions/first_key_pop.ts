/**
 * A pop of several keys looks no further than the first key that has an element. If that is the very first, one shard can answer
 * it alone. A busy worker of Celery or Sidekiq pops like this.
 */

import { witness } from '../../../base/witness.ts';
import { countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Shard } from '../shards/shard.ts';
import type { ShardMap } from '../shards/shard_map.ts';

/** The pop of the first key alone, if this node's replica shows that key. Should it find nothing, the whole request must run. */
export function firstKeyPop(
  map: ShardMap,
  request: Request,
): { readonly shard: Shard; readonly pop: Request } | null {
  if (!('keys' in request) || !request.type.includes('-pop-first')) return null;
  const keys = request.keys.slice(0, 1);
  const shard = map.ofKey(keys[0]);
  const found = shard.servesReads
    ? shard.hosted?.stateMachine.readAt({ type: 'revisions', bucket: request.bucket, keys }, 0)
    : null;
  if (!found || countOf(itemsOf(found)[0]) === 0) return null;
  const pop = { ...request, keys };
  witness?.onDerived(pop, request);
  return { shard, pop };
}
