/** Checks that the session of a driver's write is open, and puts the write into its lane (`kv/transactions/lanes.ts`). */

import { witness } from '../../../base/witness.ts';
import { isOnceWrite } from '../../../kv/operations/operation.ts';
import { type Evaluated, isEvaluated, type OnceWrite, type Request } from '../../../kv/requests/request.ts';
import { hasReason, type Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import type { Once } from '../../../kv/shard/shard_sessions.ts';
import { LANES_MAX } from '../../../kv/transactions/lanes.ts';
import { ErrorCode, type Once as WireOnce } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Claim } from '../../cluster/shards/session_proofs.ts';
import type { Shards } from '../../cluster/shards.ts';
import { type Problem, problemOfResult } from './errors.ts';

export const NO_SESSION: Problem = { code: ErrorCode.NO_SESSION, message: 'a write needs an open session' };
const BAD_ONCE: Problem = {
  code: ErrorCode.INVALID,
  message: `a lane is below ${LANES_MAX}, and a number is from 1 to 2^53 - 1`,
};

/** A handle is a session's id and so many random bits (`driver/session_handles.ts`). */
export const SALT_BITS = 16;

/** The session that a handle stands for, when this user presents it. A user's name has no space. */
export function sessionOfHandle(handle: bigint, user: string): { session: number; owner: string } {
  return {
    session: Number(handle >> BigInt(SALT_BITS)),
    owner: `${user} ${BigInt.asUintN(SALT_BITS, handle)}`,
  };
}

export class SessionClaims {
  readonly #client: Pick<ClientState, 'userName'>;
  readonly #shards: Shards;
  /** That a session is open, as last found in this turn. */
  #proof: Once | null = null;
  #provenHandle = 0n;
  /** The calls that wait for the leader to confirm their session. */
  readonly #unproven = new Map<bigint, ((answer: Once | Result) => void)[]>();

  constructor(client: Pick<ClientState, 'userName'>, shards: Shards) {
    this.#client = client;
    this.#shards = shards;
  }

  onTurnEnd(): void {
    this.#proof = null;
  }

  /** Calls `done` once, possibly before returning. */
  claim({ session: handle, lane, number: asked }: WireOnce, done: (answer: InLane | Problem) => void): void {
    const number = Number(asked);
    if (lane >= LANES_MAX || number < 1 || number > Number.MAX_SAFE_INTEGER) done(BAD_ONCE);
    else if (handle === 0n) done(NO_SESSION);
    else {
      if (this.#proof === null || this.#provenHandle !== handle) {
        this.#proof = this.#shards.sessions.proveLocally(this.#claimOf(handle));
        this.#provenHandle = handle;
      }
      if (this.#proof !== null) done(placeOf(this.#proof, lane, number));
      else
        this.#prove(handle, (answer) => {
          if (!('type' in answer)) done(placeOf(answer, lane, number));
          else if ('message' in answer) done(problemOfResult(answer, null));
        });
    }
  }

  /** A shard may need a later proof than this node has. */
  onResult(request: Request, result: Result): void {
    if (!hasReason(result, 'session-unproven')) return;
    const session =
      request.type === 'lane-write'
        ? request.session
        : isEvaluated(request)
          ? request.once?.session
          : undefined;
    if (session !== undefined) this.#shards.sessions.doubt(session);
  }

  #claimOf(handle: bigint): Claim {
    return { ...sessionOfHandle(handle, this.#client.userName), number: 0 };
  }

  /** Asks the first group's leader whether the session is open. The calls of a session share one question. */
  #prove(handle: bigint, done: (answer: Once | Result) => void): void {
    const waiting = this.#unproven.get(handle);
    if (waiting !== undefined) {
      waiting.push(done);
      return;
    }
    const all = [done];
    this.#unproven.set(handle, all);
    const { calls, sessions } = this.#shards;
    calls.start(sessions.prove(this.#claimOf(handle)), (answer) => {
      this.#unproven.delete(handle);
      for (const each of all) each(answer);
    });
  }
}

/** Whether a lane can make the request execute at most once. */
export function hasLane(request: Request): request is OnceWrite | Evaluated {
  if (!isEvaluated(request)) return isOnceWrite(request);
  return request.type !== 'script' || request.mode !== 'read';
}

function placeOf({ session, openIndex }: Once, lane: number, number: number): InLane {
  return { session, number, openIndex, lane };
}

/** The request that executes this one at most once. */
export function inLane(request: OnceWrite | Evaluated, place: InLane, { repeated }: WireOnce): Request {
  const { session, number, lane, openIndex } = place;
  if (!isEvaluated(request)) return { type: 'lane-write', session, number, write: request, lane, openIndex };
  const script = { once: { session, number, openIndex, lane, isRepeated: repeated }, ...request };
  witness?.onDerived(script, request);
  return script;
}
