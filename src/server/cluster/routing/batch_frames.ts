/** Encodes batches and their outcomes as peer frames. */

import { EnvelopeError } from '../../../base/errors.ts';
import { size } from '../../../base/sizes.ts';
import { isWrite, peerRevisionNeeded } from '../../../kv/operations/operation.ts';
import { type BatchOutcome, type RequestBatch, valueBytes } from '../../../kv/operations/request_batch.ts';
import { decodeRequest, encodeRequest } from '../../../kv/operations/request_codec.ts';
import { withOwnSources } from '../../../kv/operations/shared_sources.ts';
import { DEFECT, DEFECT_AFTER_WRITE, defectResult } from '../../../kv/requests/defect.ts';
import type { Origin } from '../../../kv/requests/origin.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../../kv/requests/result_codec.ts';
import type { GroupId, Term } from '../../../log/entry.ts';
import type { OutdatedMember } from '../../peers/member_versions.ts';
import type { IdRange, PeerFrame, Question, Response } from '../../peers/peer_protocol.ts';

/** Returns an error if the member is too old to understand the request, otherwise null. */
export function upgradeRefusal(request: Request, member: OutdatedMember | null): Result | null {
  if (member === null || peerRevisionNeeded(request) <= member.revision) return null;
  return errorResult(
    'invalid',
    member.id === null
      ? `the cluster still uses peer revision ${member.revision}, which lacks this command: finish the upgrade first`
      : `node ${member.id} runs an earlier version that lacks this command: upgrade all nodes first`,
  );
}

export function isUpgradeRefusal(message: string): boolean {
  return message.endsWith('upgrade all nodes first') || message.endsWith('finish the upgrade first');
}

/** After this many bytes of values, the remaining results go into another response frame. */
const PART_BYTES = size('outcome-frame-bytes', 1024 * 1024, 8);

export function batchFrame(
  group: GroupId,
  id: number,
  batch: RequestBatch,
  term?: Term,
  abandoned?: IdRange,
  origin?: Origin,
): PeerFrame {
  return { kind: 'batch', group, id, requests: batch.map(encodeRequest), term, abandoned, origin };
}

/** @throws EnvelopeError `FORMAT` */
export function batchOf(frame: Question): RequestBatch {
  return withOwnSources(frame.requests.map(decodeRequest));
}

/** Splits an outcome with long values into several frames, since it may exceed the frame limit. */
export function responsesTo(
  { group, id }: Question,
  batch: RequestBatch,
  { results, refusal }: BatchOutcome,
): PeerFrame[] {
  const frames: PeerFrame[] = [];
  let part: (readonly unknown[])[] = [];
  let bytes = 0;
  for (let at = 0; at < results.length; at++) {
    if (bytes >= PART_BYTES.value) {
      frames.push({ kind: 'outcome', group, id, results: part, refusal: null, isLast: false });
      part = [];
      bytes = 0;
    }
    try {
      bytes += valueBytes(results[at]);
      part.push(encodeResult(results[at]));
    } catch (error) {
      part.push(encodeResult(defectResult(error, 'reply', isWrite(batch[at]) ? DEFECT_AFTER_WRITE : DEFECT)));
    }
  }
  const why = refusal === null ? null : encodeResult(refusal);
  frames.push({ kind: 'outcome', group, id, results: part, refusal: why, isLast: true });
  return frames;
}

/**
 * @param batch The requests that have no result yet.
 * @throws EnvelopeError `FORMAT`
 */
export function outcomeOf(frame: Response, batch: RequestBatch): BatchOutcome {
  const { results, refusal, isLast } = frame;
  const isMalformed = isLast ? results.length === 0 && refusal === null : results.length === batch.length;
  if (isMalformed || results.length > batch.length) {
    throw new EnvelopeError('FORMAT', `${results.length} results answer ${batch.length} requests`);
  }
  return { results: results.map(decodeResult), refusal: refusal === null ? null : decodeResult(refusal) };
}
