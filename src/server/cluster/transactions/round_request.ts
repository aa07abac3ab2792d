/** Which requests may share a round, and where each keeps its lane. */

import { SLOTS, slotOf } from '../../../codec/slots.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { footprintOf, laneLockOf } from '../../../kv/operations/footprint.ts';
import { isPoint, operationOf } from '../../../kv/operations/operation.ts';
import type {
  Evaluated,
  Guard,
  Point,
  PointWrite,
  Request,
  ScriptLane,
  Transaction,
} from '../../../kv/requests/request.ts';
import { bytesOfFields, isEvaluated } from '../../../kv/requests/request.ts';
import type { LaneWrite } from '../../../kv/shard/lane_writes.ts';
import { ROUNDS_MAX } from './cross_shard.ts';

export type RoundRequest =
  Evaluated | Point | Transaction | (LaneWrite & { readonly write: PointWrite | Transaction });

/** Larger commands gain nothing from sharing, and would hold up the others. */
export const COMMAND_BYTES_MAX = 64 * 1024;

export function isRoundRequest(request: Request): request is RoundRequest {
  if (isEvaluated(request)) return true;
  if (request.type === 'lane-write') return request.isTrial !== true && isRoundRequest(request.write);
  const mayShare =
    request.type === 'transaction'
      ? request.guards.length === 0 &&
        !request.success.some(answersRevision) &&
        request.success.filter(isDivisible).length <= ROUNDS_MAX
      : isPoint(request) && !answersRevision(request);
  return mayShare && bytesOfFields(request) <= COMMAND_BYTES_MAX;
}

/** A transaction of its own may refuse too many of these. The answer must not depend on whether the request has company. */
export function isDivisible(point: Point): boolean {
  return operationOf(point).divide !== null;
}

/** A round's writes share one revision. A client that saw it between two of them could miss the second. */
export function answersRevision(point: Point): boolean {
  if (point.type === 'set-if' || point.type === 'set-compared') return point.answer === 'revision';
  return point.type === 'get-revision' || point.type === 'revisions' || point.type === 'watch';
}

export function withoutLane(request: RoundRequest): Evaluated | Point | Transaction {
  return request.type === 'lane-write' ? request.write : request;
}

/** A write that is no script does not say whether it is repeated. */
export function laneOf(request: RoundRequest): ScriptLane | undefined {
  if (request.type !== 'lane-write') return isEvaluated(request) ? request.once : undefined;
  const { session, number, openIndex, lane } = request;
  return { session, number, openIndex, lane, isRepeated: true };
}

/** The keys that every attempt at the request locks. There is at least one. */
export function declaredKeysOf(request: RoundRequest): Footprint {
  const footprint = footprintOf(request);
  return footprint.length === 0 ? [laneLockOf(laneOf(request))] : footprint;
}

/** The slot whose shard keeps the request's lane. If it stays in one shard, it is routed there too, before and after any split. */
export function laneSlotOf(request: RoundRequest): number {
  const keys = footprintOf(request);
  return keys === 'all' ? SLOTS - 1 : keys.reduce((highest, { key }) => Math.max(highest, slotOf(key)), 0);
}

export function guardsOf(request: RoundRequest): readonly Guard[] {
  return request.type === 'program' ? request.guards : [];
}
