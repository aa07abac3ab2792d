/** What the levels of reads mean on a standby. A read without one gets the latest moment. One that names a bound gets that or an error. */

import { isWrite } from '../../kv/operations/operation.ts';
import type { Position } from '../../kv/requests/position.ts';
import type { ReadLevel, Request } from '../../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../../kv/requests/result.ts';
import { BEHIND } from '../../server/cluster/standby/refusals.ts';
import type { View } from './view.ts';

/** Moments do not arrive more often. So asking again would be in vain, and `export` goes on with plain reads. */
const MAX_AGE_MS_MIN = 100;
const TOO_STRICT = errorResult('invalid', `a standby lags, so its MAXAGE is at least ${MAX_AGE_MS_MIN}`);
const ONLY_STALE = errorResult(
  'invalid',
  'a standby lags, so it has no linearizable or lease reads: name no level or STALE, or ask the primary',
);
const NEEDS_POSITION = errorResult(
  'invalid',
  'the cluster has several shards, so on a standby MINREV takes a position, as READ STALE REV answers it',
);
const ROUTING_REASONS = ['wrong-shard', 'locked', 'leaves-shard', 'session-unproven'] as const;

/** @param lagMs See `StandbyStatus`. */
export function refusalOfLevel(level: ReadLevel, view: View, lagMs: number | null): Result | null {
  if (level.consistency !== 'stale') return ONLY_STALE;
  const { maxAgeMs, minRevision, minPosition } = level;
  if (maxAgeMs < MAX_AGE_MS_MIN) return TOO_STRICT;
  if ((lagMs ?? Number.POSITIVE_INFINITY) > maxAgeMs) {
    const lag = lagMs === null ? 'does not know its lag' : `lags by ${Math.ceil(lagMs)} ms`;
    return errorResult('unavailable', `too stale: this standby ${lag}, and MAXAGE is ${maxAgeMs}`);
  }
  if (minPosition === undefined) {
    if (minRevision > 0 && view.isSplit) return NEEDS_POSITION;
    return view.system.machine.appliedIndex < minRevision ? BEHIND : null;
  }
  return isBefore(view, minPosition) ? BEHIND : null;
}

/** Whether the request is a feed from a place that the primary may have given, and the view has not reached. */
export function isFeedAhead(request: Request, view: View): boolean {
  if (request.type !== 'feed') return false;
  if (request.position !== undefined) return isBefore(view, request.position);
  return !view.isSplit && view.system.machine.appliedIndex < (request.since ?? 0);
}

/** Only a later moment can help. A pipeline would take these reasons for news of the node's own group, and ask that. */
export function needsLaterMoment(result: Result): boolean {
  if (result.type !== 'error') return false;
  return result === BEHIND || ROUTING_REASONS.some((reason) => hasReason(result, reason));
}

/** A shard continues its parent's indices, so the comparison holds on either side of a split. */
function isBefore(view: View, position: Position): boolean {
  return position.some((mark) =>
    view.all.some(
      ({ first, end, machine }) => first < mark.end && end > mark.first && machine.appliedIndex < mark.index,
    ),
  );
}

/** The read as the view's shards take it, once the view has met its bounds. */
export function withoutBounds(request: Request): Request {
  if (isWrite(request) || request.readLevel?.consistency !== 'stale') return request;
  const { consistency, maxAgeMs, answer } = request.readLevel;
  return { ...request, readLevel: { consistency, maxAgeMs, minRevision: 0, answer } };
}
