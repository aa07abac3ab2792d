/**
 * Encodes runs and their outcomes as peer frames. A node before protocol revision 3 understands only single requests, so it
 * gets the requests of a run one at a time.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { revisionNeeded } from '../../kv/operation.ts';
import type { Request } from '../../kv/request.ts';
import { decodeRequest, encodeRequest } from '../../kv/request_codec.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import { decodeResult, encodeResult } from '../../kv/result_codec.ts';
import { type Run, type RunOutcome, singleRequestOutcome, valueBytes } from '../../kv/run.ts';
import { withOwnSources } from '../../kv/shared_sources.ts';
import type { GroupId, Term } from '../../log/entry.ts';
import type { IdRange, PeerFrame } from '../peers/peer_protocol.ts';

/** The first protocol revision in which one frame can carry several requests. */
export const RUNS_REVISION = 3;
/** An earlier leader judges a whole run by its first request, so it gets only reads, only writes or only scripts. */
export const MIXED_RUNS_REVISION = 7;

export interface OutdatedMember {
  readonly id: number;
  readonly revision: number;
}

/** Returns an error if the member is too old to understand the request, otherwise null. */
export function upgradeRefusal(request: Request, member: OutdatedMember | null): Result | null {
  if (member === null || revisionNeeded(request) <= member.revision) return null;
  return errorResult(
    'invalid',
    `node ${member.id} runs an earlier version that lacks this command: upgrade all nodes first`,
  );
}

export function isUpgradeRefusal(message: string): boolean {
  return message.endsWith('upgrade all nodes first');
}

/** After this many bytes of values, the remaining results go into another response frame. */
const PART_BYTES = size('outcome-frame-bytes', 1024 * 1024, 8);

export type Question = PeerFrame & { readonly kind: 'request' | 'run' };
export type Response = PeerFrame & { readonly kind: 'response' | 'outcome' };

export function isQuestion(frame: PeerFrame): frame is Question {
  return frame.kind === 'request' || frame.kind === 'run';
}

export function isResponse(frame: PeerFrame): frame is Response {
  return frame.kind === 'response' || frame.kind === 'outcome';
}

export function runFrame(group: GroupId, id: number, run: Run, term?: Term, abandoned?: IdRange): PeerFrame {
  return { kind: 'run', group, id, requests: run.map(encodeRequest), term, abandoned };
}

/** Encodes only the first request, for a peer too old to accept several in one frame (see `RUNS_REVISION`). */
export function requestFrame(group: GroupId, id: number, [first]: Run): PeerFrame {
  return { kind: 'request', group, id, request: encodeRequest(first) };
}

/** @throws EnvelopeError `FORMAT` */
export function runOf(frame: Question): Run {
  return frame.kind === 'request'
    ? [decodeRequest(frame.request)]
    : withOwnSources(frame.requests.map(decodeRequest));
}

/** Splits an outcome with long values into several frames, since it may exceed the frame limit. */
export function responsesTo({ kind, group, id }: Question, { results, refusal }: RunOutcome): PeerFrame[] {
  if (kind === 'request') {
    return [{ kind: 'response', group, id, result: encodeResult(results[0] ?? (refusal as Result)) }];
  }
  const frames: PeerFrame[] = [];
  let part: (readonly unknown[])[] = [];
  let bytes = 0;
  for (const result of results) {
    if (bytes >= PART_BYTES.value) {
      frames.push({ kind: 'outcome', group, id, results: part, refusal: null, isLast: false });
      part = [];
      bytes = 0;
    }
    part.push(encodeResult(result));
    bytes += valueBytes(result);
  }
  const why = refusal === null ? null : encodeResult(refusal);
  frames.push({ kind: 'outcome', group, id, results: part, refusal: why, isLast: true });
  return frames;
}

/**
 * @param run The requests that have no result yet.
 * @throws EnvelopeError `FORMAT`
 */
export function outcomeOf(frame: Response, run: Run): RunOutcome {
  if (frame.kind === 'response') return singleRequestOutcome(run[0], decodeResult(frame.result));
  const { results, refusal, isLast } = frame;
  const isMalformed = isLast ? results.length === 0 && refusal === null : results.length === run.length;
  if (isMalformed || results.length > run.length) {
    throw new EnvelopeError('FORMAT', `${results.length} results answer ${run.length} requests`);
  }
  return { results: results.map(decodeResult), refusal: refusal === null ? null : decodeResult(refusal) };
}
