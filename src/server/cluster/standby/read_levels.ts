/** What the levels of reads mean on a standby. A read without one gets the latest moment. One that names a bound gets that or an error. */

import { isWrite } from '../../../kv/operations/operation.ts';
import type { ReadLevel, Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { View } from './view.ts';

/** Moments do not arrive more often. So asking again would be in vain, and `export` goes on with plain reads. */
const MAX_AGE_MS_MIN = 100;
const TOO_STRICT = errorResult('invalid', `a standby lags, so its MAXAGE is at least ${MAX_AGE_MS_MIN}`);
export const BEHIND = errorResult('unavailable', 'too stale: this standby has not reached that revision yet');
const ONLY_STALE = errorResult(
  'invalid',
  'a standby lags, so it has no linearizable or lease reads: name no level or STALE, or ask the primary',
);
const NEEDS_POSITION = errorResult(
  'invalid',
  'the cluster has several shards, so on a standby MINREV takes a position, as READ STALE REV answers it',
);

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
  // A shard continues its parent's indices, so the comparison holds on either side of a split.
  const isBehind = minPosition.some((mark) =>
    view.all.some(
      ({ first, end, machine }) => first < mark.end && end > mark.first && machine.appliedIndex < mark.index,
    ),
  );
  return isBehind ? BEHIND : null;
}

/** The read as the view's shards take it, once the view has met its bounds. */
export function withoutBounds(request: Request): Request {
  if (isWrite(request) || request.readLevel?.consistency !== 'stale') return request;
  const { consistency, maxAgeMs, answer } = request.readLevel;
  return { ...request, readLevel: { consistency, maxAgeMs, minRevision: 0, answer } };
}
