/**
 * Lanes in a session of the node itself. A member that writes gets one before it goes to another coordinator, so that this node can
 * repeat it if that one is lost (`kv/transactions/lanes.ts`).
 */

import { OK } from '../../../kv/requests/answers.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { ScriptLane } from '../../../kv/requests/request.ts';
import { hasReason, type Result } from '../../../kv/requests/result.ts';
import { isGivenUp } from '../../../kv/transactions/lanes.ts';
import { NO_EFFECTS } from '../../../kv/transactions/script_effects.ts';
import { isNotOpen } from '../../../kv/transactions/sessions.ts';
import type { Requester } from '../routing/router_job.ts';
import type { Claim } from '../shards/session_proofs.ts';
import { call, type Task } from '../shards/shard_calls.ts';
import type { MemberLane } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';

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

  /** Null if the session is not ready. Call `release` in the end. */
  take(): ScriptLane | null {
    const proof = this.#session === 0 ? null : this.#parts.sessions.proveLocally(claimOf(this.#session));
    if (proof === null) {
      if (!this.#isAsking) this.#parts.calls.start(this.#renew());
      return null;
    }
    // The number in between is for the fence.
    this.#lastNumber += 2;
    const lane = this.#free.pop() ?? this.#count++;
    return {
      session: proof.session,
      number: this.#lastNumber,
      openIndex: proof.openIndex,
      lane,
      isRepeated: false,
    };
  }

  release({ lane }: ScriptLane): void {
    this.#free.push(lane);
  }

  /** The lane with a later proof that its session is open, which a shard has asked for. Null if there is none. */
  *withLaterProof(refused: ScriptLane): Task<ScriptLane | null> {
    const { sessions } = this.#parts;
    sessions.doubt(refused.session);
    const proof = yield* sessions.prove(claimOf(refused.session));
    return 'type' in proof || proof.openIndex <= refused.openIndex
      ? null
      : { ...refused, openIndex: proof.openIndex };
  }

  /**
   * Moves the lane on, so that its member has taken effect or never will. The guard makes that wait for a round that holds the
   * member's locks, and has already looked at the lane.
   */
  *close({ once, key: { bucket, key } }: MemberLane, requester: Requester | null): Task<Result> {
    const { map, sessions } = this.#parts;
    const { session, number, lane } = once;
    const proof = yield* sessions.prove(claimOf(session));
    if ('type' in proof && !isNotOpen(proof)) return proof;
    const write = {
      ...NO_EFFECTS,
      guards: [{ type: 'revision', bucket, key, is: '=', revision: 0 }],
    } as const;
    const { openIndex } = 'type' in proof ? once : proof;
    const next = { type: 'lane-write', session, number: number + 1, write, lane, openIndex } as const;
    const [[result]] = yield [{ target: map.ofKey(key), batch: [next], requester }];
    // A shard that has forgotten an ended session refuses the member too.
    const isClosed = isGivenUp(result) || (hasReason(result, 'session-unproven') && 'type' in proof);
    return result.type === 'error' && !isClosed ? result : OK;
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

function claimOf(session: number): Claim {
  return { session, number: 0, owner: OWNER };
}
