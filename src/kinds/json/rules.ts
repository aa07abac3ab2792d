/** Which rules a `JSON.*` request follows. The request says so, since what a log entry writes and answers must never change. */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { ProtocolLimits } from '../../protocol/command.ts';
import type { Definition } from '../../protocol/definition.ts';
import { inTwoVersions, isVersion2, version2Of } from '../collection/version_2.ts';

/**
 * - `first`: those of peer revision 16, with their faults;
 * - `corrected`: RedisJSON 8.8's rules for what is selected and stored;
 * - `redis`: also its spelling of numbers, strings and errors, and its order of members (`--answers redis`).
 */
export type Rules = 'first' | 'corrected' | 'redis';

export interface WithRules {
  /** Only in second versions. */
  readonly answers?: 'redis';
}

export const RULES_FIELD = { answers: field.optional(field.oneOf('redis')) };

export function rulesOf(request: WithRules & { readonly type: string }): Rules {
  return isVersion2(request) ? (request.answers ?? 'corrected') : 'first';
}

export function withCorrection(first: Definition): Definition[] {
  return inTwoVersions(first, (request) =>
    'isNarrow' in request ? PeerRevision.NarrowPaths : PeerRevision.Corrections,
  );
}

export function knowsCorrections(context: ProtocolLimits): boolean {
  return mayUse(context, PeerRevision.Corrections);
}

/**
 * Gives the request the latest rules that all members know. One with an option that the first version lacks is a second version
 * already, and the router refuses it until the upgrade is finished.
 */
export function withLatestRules<Some extends { readonly type: string }>(
  request: Some,
  limits: ProtocolLimits,
): Some {
  if (!knowsCorrections(limits)) return request;
  const type = isVersion2(request) ? request.type : version2Of(request.type);
  return { ...request, type, answers: 'redis' };
}
