/** The requests of one connection that wait for a round, in order, and the locks that they are known to need. */

import { assert } from '../../../base/assert.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { OfKey, Request, ScriptLane } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { NO_LEADER, type Requester } from '../routing/router_job.ts';
import type { Fence } from '../routing/write_order.ts';
import type { Shard } from '../shards/shard.ts';
import type { LockSet } from './lock_set.ts';
import { guardsOf, highestOf, keysIn } from './round_request.ts';

/** Takes the results of a prefix. After an unknown outcome, later commands must wait for the fence. */
export type RoundDone = (results: readonly Result[], fence?: Fence) => void;

/** The results of requests whose round has an unknown outcome. */
export function asUnknown(requests: readonly Request[], why: Result): Result[] {
  return requests.map((request) => (isWrite(request) ? why : NO_LEADER));
}

/** What a node asks of a round. */
export interface Application {
  readonly requests: readonly Request[];
  readonly requester: Requester;
  readonly lane?: MemberLane | undefined;
}

/** The lane of a whole member, which keeps the list of its results. That list, or an error, is the member's one result. */
export interface MemberLane {
  readonly once: ScriptLane;
  /** Every attempt locks this key, and its shard has the lane. */
  readonly key: OfKey;
}

/** The highest key lies in the home, however few of the requests an attempt runs. */
export function memberLaneOf(requests: readonly Request[], once: ScriptLane): MemberLane {
  const keys = keysIn(requests);
  assert(keys !== 'all', 'a member in a lane names its keys');
  return { once, key: highestOf(keys) };
}

export class RoundMember {
  /** A request with guards stands alone, since they are compared as the locks are taken. */
  requests: readonly Request[];
  readonly requester: Requester;
  readonly lane: MemberLane | undefined;
  locks: LockSet;
  /** It gets a round of its own. */
  isSolitary: boolean;
  /** It cannot run on forks. */
  needsShards = false;
  /** It reaches keys that it does not name, which it can do only on forks. */
  needsForks = false;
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
  running: { readonly request: Request; readonly sinceMs: number } | null = null;
  killed: Request | null = null;
  isAnswered = false;
  readonly #done: RoundDone;

  constructor(
    { requests, requester, lane }: Application,
    locks: LockSet,
    deadlineMs: number,
    done: RoundDone,
  ) {
    const guarded = requests.findIndex((request) => guardsOf(request).length > 0);
    this.requests = guarded < 0 ? requests : requests.slice(0, Math.max(1, guarded));
    this.isSolitary = guarded === 0;
    this.locks = locks;
    this.requester = requester;
    this.lane = lane;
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
