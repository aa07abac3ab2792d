/** Which requests may share a round, and where each keeps its lane. */

import { SLOTS, slotOf } from '../../../codec/slots.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { footprintOf, laneLockOf } from '../../../kv/operations/footprint.ts';
import { isPoint, operationOf } from '../../../kv/operations/operation.ts';
import type { Guard, OfKey, Point, Request, ScriptLane } from '../../../kv/requests/request.ts';
import { bytesOfFields, isEvaluated } from '../../../kv/requests/request.ts';
import type { Once } from '../../../kv/shard/shard_sessions.ts';

/** Larger commands gain nothing from sharing, and would hold up the others. */
const COMMAND_BYTES_MAX = 64 * 1024;
/** Each step in the shards executes the earlier steps' writes again, so the cost grows with the square of their number. */
export const STEPS_MAX = 128;

/** Whether the request may run on a coordinator's forks, among others. */
export function mayShare(request: Request): boolean {
  if (isEvaluated(request)) return true;
  if (request.type === 'lane-write') return request.isTrial !== true && mayShare(request.write);
  const isPlain =
    request.type === 'transaction'
      ? request.guards.length === 0 &&
        !request.success.some(answersRevision) &&
        request.success.filter(isDivisible).length <= STEPS_MAX
      : isPoint(request) && !answersRevision(request);
  return isPlain && bytesOfFields(request) <= COMMAND_BYTES_MAX;
}

/** Whether the shards can run the requests as they lock. They have no interpreter, and a commit has one lane. */
export function mayRunInShards(requests: readonly Request[]): boolean {
  return requests.every((one) => !isEvaluated(one) && (requests.length === 1 || one.type !== 'lane-write'));
}

/** A round in the shards may refuse too many of these. The answer must not depend on whether the request has company. */
export function isDivisible(point: Point): boolean {
  return operationOf(point).divide !== null;
}

/** A round's writes share one revision. A client that saw it between two of them could miss the second. */
function answersRevision(point: Point): boolean {
  if (point.type === 'set-if' || point.type === 'set-compared') return point.answer === 'revision';
  return point.type === 'get-revision' || point.type === 'revisions' || point.type === 'watch';
}

/** The request without its lane or its number in a session. */
export function commandOf(request: Request): Request {
  return request.type === 'lane-write' || request.type === 'shard-session-write' ? request.write : request;
}

/** What `commandOf` leaves out. */
export function onceOf(request: Request): Once | undefined {
  if (request.type !== 'lane-write' && request.type !== 'shard-session-write') return undefined;
  const { type: _type, write: _write, ...once } = request;
  return once;
}

/** A write that is no script does not say whether it is repeated. */
export function laneOf(request: Request): ScriptLane | undefined {
  if (request.type !== 'lane-write') return isEvaluated(request) ? request.once : undefined;
  const { session, number, openIndex, lane } = request;
  return { session, number, openIndex, lane, isRepeated: true };
}

/** The keys that every attempt at the request locks. There is at least one. */
export function declaredKeysOf(request: Request): Footprint {
  const footprint = footprintOf(request);
  return footprint.length === 0 ? [laneLockOf(laneOf(request))] : footprint;
}

/** The slot whose shard keeps the request's lane. If it stays in one shard, it is routed there too, before and after any split. */
export function laneSlotOf(request: Request): number {
  const keys = declaredKeysOf(request);
  return keys === 'all' ? SLOTS - 1 : slotOf(highestOf(keys).key);
}

/** The key with the highest slot. There must be one. */
export function highestOf(keys: readonly OfKey[]): OfKey {
  return keys.reduce((highest, one) => (slotOf(one.key) > slotOf(highest.key) ? one : highest));
}

/** The keys that the requests declare. */
export function keysIn(requests: readonly Request[]): Footprint {
  const all = requests.map(declaredKeysOf);
  return all.includes('all') ? 'all' : (all as OfKey[][]).flat();
}

export function guardsOf(request: Request): readonly Guard[] {
  return 'guards' in request ? request.guards : [];
}
