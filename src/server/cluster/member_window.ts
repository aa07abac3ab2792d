/**
 * Chooses how many of a connection's next requests go to a round together, as one member. They then keep their order without a
 * round trip each.
 *
 * A round answers a prefix of a member, and has locked the other keys in vain. So the number follows what the last round has
 * answered, and the size of its answers.
 *
 * A round's answers cannot go in pieces. So a read that may be long goes only with other reads, and is repeated alone if it is. A
 * string is rarely long, so GET and GETDEL go with any request. One that meets a long bitmap ends its member, and is repeated too.
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import { witness } from '../../base/witness.ts';
import { footprintOf } from '../../kv/operations/footprint.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import { answerBytes, type RequestBatch } from '../../kv/operations/request_batch.ts';
import { isInPieces } from '../../kv/reads/long_answer.ts';
import { bytesOfFields, ITEM_BYTES, isEvaluated, type Request } from '../../kv/requests/request.ts';
import { hasReason, type Result } from '../../kv/requests/result.ts';
import { DEFAULT_TIMING } from '../../raft/core.ts';
import { hasUnknown, isClusterFailure, isStaleRead } from './routing/router_job.ts';
import { noteFilled, takesFilled } from './shards/key_effects.ts';
import { isError, type Target } from './shards/shard_calls.ts';
import type { Shards } from './shards.ts';
import { ROUND_REQUESTS } from './transactions/round.ts';
import {
  commandOf,
  guardsOf,
  isDivisible,
  laneOf,
  mayShare,
  STEPS_MAX,
} from './transactions/round_request.ts';
import { pointsOf } from './transactions/transaction_plan.ts';

/** A round costs about as much as this many batches to one shard each, one after the other. */
export const RUNS_MIN = size('merged-runs', 4, 2);
/** The answers that a member aims at. A lane may have to store them. */
export const MEMBER_ANSWER_BYTES = size('merged-answer-bytes', 256 * 1024, 200);
/** Lists are read again, in pieces, if the answers are this many times as long. */
const EXCESS_MAX = 4;
const MEMBER_BYTES_MAX = 256 * 1024;
const FIRST_SIZE = 16;
const GROWTH = 8;

export class MemberWindow {
  readonly #shards: Shards;
  #size = FIRST_SIZE;
  /** So many runs go alone before the next member. */
  #pausedRuns = 0;

  constructor(shards: Shards) {
    this.#shards = shards;
  }

  /** How many of the first requests go together. 0 or 1 if that does not pay. */
  count(batch: RequestBatch, targetOf: (request: Request) => Target | null): number {
    if (this.#pausedRuns > 0) {
      this.#pausedRuns--;
      return 0;
    }
    const { map, coordinators } = this.#shards;
    const hasLanes = laneOf(batch[0]) !== undefined;
    const filled = new Set<string>();
    let [count, spanning, runs, bytes, divisible] = [0, 0, 0, 0, 0];
    let [hasWrite, hasList, needsForks, isRemote] = [false, false, hasLanes, false];
    for (let last: Target | null = null; count < Math.min(batch.length, this.#size); count++) {
      const request = batch[count];
      const keys = footprintOf(request);
      if (keys === 'all' || !mayShare(request) || isStaleRead(request) || guardsOf(request).length > 0) break;
      if ((laneOf(request) !== undefined) !== hasLanes || takesFilled(request, filled)) break;
      const [target, shards] = [targetOf(request), keys.map(({ key }) => map.ofKey(key))];
      // A shard without a leader must not hold up the requests before this one.
      if (shards.some(({ leader }) => leader === null)) break;
      // Only a script that has left its shard is known to be better off in a round.
      const hasChoice = target !== null || !isEvaluated(request);
      if (hasChoice && (keys.length === 0 || coordinators.rounds.planner.touchesOtherKeys(request))) break;
      hasWrite ||= isWrite(request);
      hasList ||= mayListInPieces(request);
      needsForks ||= isEvaluated(request);
      // On forks, each command for a shard on another node costs a round trip.
      isRemote ||= hasChoice && shards.some(({ isCurrent }) => !isCurrent);
      bytes += ITEM_BYTES + bytesOfFields(request);
      for (const point of pointsOf(commandOf(request))) {
        divisible += Number(isDivisible(point));
        noteFilled(point, filled);
      }
      if ((hasWrite && hasList) || (needsForks && isRemote)) break;
      if (bytes > MEMBER_BYTES_MAX || divisible > STEPS_MAX) break;
      spanning += Number(target === null && spanning === count);
      runs += Number(target === null || target !== last);
      last = target;
    }
    if (runs < RUNS_MIN.value) {
      if (count === this.#size) this.#resize(2 * count + 1);
      return spanning;
    }
    sometimes('a pipeline over several shards goes to a round');
    return count;
  }

  /** Returns those of the member's results that hold. The other requests have had no effect, and must be sent again. */
  take(requests: RequestBatch, results: readonly Result[], tookMs: number): readonly Result[] {
    if (requests.length === 1) return results;
    // The round may have lacked a lock or a write that the first request does not need.
    const isRefused = results.every(isClusterFailure) && !hasUnknown(results);
    let bytes = 0;
    const end = results.findIndex((result, at) => {
      bytes += answerBytes(result);
      if (isRefused) return true;
      if (at === results.length - 1 && isInPieces(requests[at]) && hasReason(result, 'string-too-long'))
        return true;
      return (
        mayListInPieces(requests[at]) && (isError(result) || bytes > EXCESS_MAX * MEMBER_ANSWER_BYTES.value)
      );
    });
    if (end >= 0) witness?.onMerged(requests, requests.slice(end));
    const count = end < 0 ? results.length : end;
    const fitting = Math.floor((results.length * MEMBER_ANSWER_BYTES.value) / Math.max(1, bytes));
    const isWhole = count === requests.length;
    this.#resize(Math.min(fitting, isWhole ? Math.max(this.#size, GROWTH * count) : 2 * count));
    if (isWhole) return results;
    sometimes('a round answers only some requests of a pipeline');
    // The next round would wait as long, for a shard or a lock that its first requests may not need.
    if (tookMs > (this.#shards.options.timing ?? DEFAULT_TIMING).electionTimeoutMs)
      this.#pausedRuns = requests.length - count;
    return results.slice(0, count);
  }

  #resize(size: number): void {
    this.#size = Math.max(1, Math.min(ROUND_REQUESTS.value, size));
  }
}

function mayListInPieces(request: Request): boolean {
  return request.type !== 'get' && isInPieces(request) && !isWrite(request);
}
