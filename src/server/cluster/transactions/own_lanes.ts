/**
 * Lanes in a session of the node itself. A client's write gets one before it goes to another coordinator, so that this node can
 * repeat it if that one is lost (`kv/transactions/lanes.ts`).
 */

import { assert } from '../../../base/assert.ts';
import { witness } from '../../../base/witness.ts';
import { slotOf } from '../../../codec/slots.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import { OK } from '../../../kv/requests/answers.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { PointWrite, ScriptLane, Transaction } from '../../../kv/requests/request.ts';
import { isEvaluated } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import { isGivenUp } from '../../../kv/transactions/lanes.ts';
import { NO_EFFECTS } from '../../../kv/transactions/script_effects.ts';
import { isNotOpen } from '../../../kv/transactions/sessions.ts';
import type { Requester } from '../routing/router_job.ts';
import type { Fence } from '../routing/write_order.ts';
import type { Claim } from '../shards/session_proofs.ts';
import type { Task } from '../shards/shard_calls.ts';
import { call } from '../shards/shard_calls.ts';
import type { RoundParts } from './round_parts.ts';
import type { RoundRequest } from './round_request.ts';
import { declaredKeysOf, laneOf, laneSlotOf } from './round_request.ts';

/** No user can have this name. */
const OWNER = ' node';
const IDLE_MS = 3_600_000;

export class OwnLanes {
  readonly #parts: RoundParts;
  /** 0 while none is open. */
  #session = 0;
  #isAsking = false;
  readonly #free: number[] = [];
  #count = 0;
  #lastNumber = 0;

  constructor(parts: RoundParts) {
    this.#parts = parts;
  }

  /** Puts each write that has no lane into one. Returns null if the session is not ready. Call `release` in the end. */
  wrap(requests: readonly RoundRequest[]): readonly RoundRequest[] | null {
    if (!requests.some(needsLane)) return requests;
    const proof = this.#session === 0 ? null : this.#parts.sessions.proveLocally(claimOf(this.#session));
    if (proof === null) {
      if (!this.#isAsking) this.#parts.calls.start(this.#renew());
      return null;
    }
    const { session, openIndex } = proof;
    return requests.map((request) => {
      if (!needsLane(request)) return request;
      // The number in between is for the fence.
      this.#lastNumber += 2;
      const lane = this.#free.pop() ?? this.#count++;
      // A script that only reads must keep its answer too if others follow it, or its repeat would see their writes.
      return inLane(request, {
        session,
        number: this.#lastNumber,
        openIndex,
        lane,
        isRepeated: requests.length > 1,
      });
    });
  }

  /** @param own Those of the results of `wrap` that it has changed. */
  release(own: readonly RoundRequest[]): void {
    for (const request of own) this.#free.push(laneOf(request)?.lane ?? 0);
  }

  /** A shard needs a later proof that the session is open. */
  doubt(): void {
    if (this.#session !== 0) this.#parts.sessions.doubt(this.#session);
  }

  /** The requests with a later proof that the session is open. Null if the first cannot get one. */
  *withLaterProof(requests: readonly RoundRequest[]): Task<readonly RoundRequest[] | null> {
    const refused = laneOf(requests[0]);
    if (refused?.session !== this.#session) return null;
    this.doubt();
    const proof = yield* this.#parts.sessions.prove(claimOf(refused.session));
    if ('type' in proof || proof.openIndex <= refused.openIndex) return null;
    return requests.map((request) => {
      const once = laneOf(request);
      if (once?.session !== refused.session) return request;
      return inLane(request.type === 'lane-write' ? request.write : request, {
        ...once,
        openIndex: proof.openIndex,
      });
    });
  }

  /** Once the fence has passed, each of these writes has taken effect or never will. */
  fenceOf(own: readonly RoundRequest[]): Fence {
    return (requester, done) => this.#parts.calls.start(this.#close(own, requester), done);
  }

  /** Moves each lane on. The guard makes that wait for a round that holds the write's locks, and has already looked at the lane. */
  *#close(own: readonly RoundRequest[], requester: Requester | null): Task<Result> {
    const { map, sessions } = this.#parts;

    for (const request of own) {
      const [once, keys, slot] = [laneOf(request), declaredKeysOf(request), laneSlotOf(request)];
      const lock = keys === 'all' ? undefined : keys.find(({ key }) => slotOf(key) === slot);
      assert(once !== undefined && lock !== undefined, 'a forwarded write has a lane and a key');
      const proof = yield* sessions.prove(claimOf(once.session));
      if ('type' in proof && !isNotOpen(proof)) return proof;
      const guards = [
        { type: 'revision', bucket: lock.bucket, key: lock.key, is: '=', revision: 0 },
      ] as const;
      const { openIndex } = 'type' in proof ? once : proof;
      const next = inLane({ ...NO_EFFECTS, guards }, { ...once, number: once.number + 1, openIndex });
      const [[result]] = yield [{ target: map.ofSlot(slot), batch: [next], requester }];
      // A shard that has forgotten an ended session refuses the write too.
      if (hasReason(result, 'session-unproven') && 'type' in proof) continue;
      if (result.type === 'error' && !isGivenUp(result)) return result;
    }
    return OK;
  }

  *#renew(): Task<void> {
    const { first, sessions } = this.#parts;
    this.#isAsking = true;
    if (this.#session === 0)
      this.#session = countOf(yield* call(first, { type: 'session-open', idleMs: IDLE_MS, owner: OWNER }));
    else {
      const proof = yield* sessions.prove(claimOf(this.#session));
      if ('type' in proof && isNotOpen(proof)) this.#session = 0;
    }
    this.#isAsking = false;
  }
}

/** The request as it is sent while an earlier attempt may still be on its way. */
export function asRepeat(request: RoundRequest): RoundRequest {
  return isEvaluated(request) && request.once !== undefined
    ? inLane(request, { ...request.once, isRepeated: true })
    : request;
}

function needsLane(request: RoundRequest): boolean {
  return isWrite(request) && laneOf(request) === undefined;
}

function inLane(request: RoundRequest, once: ScriptLane): RoundRequest {
  if (isEvaluated(request)) {
    const script = { ...request, once };
    witness?.onDerived(script, request);
    return script;
  }
  const { session, number, lane, openIndex } = once;
  return { type: 'lane-write', session, number, write: request as PointWrite | Transaction, lane, openIndex };
}

function claimOf(session: number): Claim {
  return { session, number: 0, owner: OWNER };
}
