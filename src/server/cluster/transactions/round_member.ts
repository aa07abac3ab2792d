/** The requests of one connection that wait for a round, in order, and the locks that they are known to need. */

import { assert } from '../../../base/assert.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Requester } from '../routing/router_job.ts';
import type { Fence } from '../routing/write_order.ts';
import type { Shard } from '../shards/shard.ts';
import type { LockSet } from './lock_set.ts';
import type { RoundRequest } from './round_request.ts';
import { guardsOf } from './round_request.ts';

/** Takes the results of a non-empty prefix. After an unknown outcome, later commands must wait for the fence. */
export type RoundDone = (results: readonly Result[], fence?: Fence) => void;

export class RoundMember {
  /** A request with guards stands alone, since they are compared as the locks are taken. */
  requests: readonly RoundRequest[];
  readonly requester: Requester;
  locks: LockSet;
  /** It gets a round of its own. */
  isSolitary: boolean;
  /** Its first request is no script, and is beyond the limits of one. */
  isTooLarge = false;
  /** How often its rounds have failed, and how often its first script has touched a key that was not locked. */
  failures = 0;
  misses = 0;
  /** The shard that had no locks for its last round. */
  busy: Shard | null = null;
  /** No round starts for it after this time. */
  deadlineMs: number;
  /** Since when one of its shards has had no leader. */
  leaderlessSinceMs: number | null = null;
  /** How long the locks must last, if a round has shown that. */
  patienceMs = 0;
  /** The script that has begun and not ended. A long one stays so while a round that has lost its locks is repeated. */
  running: { readonly request: RoundRequest; readonly sinceMs: number } | null = null;
  killed: RoundRequest | null = null;
  isAnswered = false;
  readonly #done: RoundDone;

  constructor(
    requests: readonly RoundRequest[],
    locks: LockSet,
    requester: Requester,
    deadlineMs: number,
    done: RoundDone,
  ) {
    const guarded = requests.findIndex((request) => guardsOf(request).length > 0);
    this.requests = guarded < 0 ? requests : requests.slice(0, Math.max(1, guarded));
    this.isSolitary = guarded === 0;
    this.locks = locks;
    this.requester = requester;
    this.deadlineMs = deadlineMs;
    this.#done = done;
  }

  answer(results: readonly Result[], fence?: Fence): void {
    assert(!this.isAnswered, 'a member of a round is answered once');
    this.isAnswered = true;
    this.running = null;
    this.#done(results, fence);
  }
}
