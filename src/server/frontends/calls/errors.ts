/** Tells a driver what an error means: its code, whether the write may have happened, and whether to try again. */

import { RETIRED_MESSAGE } from '../../../base/retirement.ts';
import { isAdministration, isWrite } from '../../../kv/operations/operation.ts';
import { isFeedExpired } from '../../../kv/reads/feed.ts';
import { DEFECT_MESSAGE } from '../../../kv/requests/defect.ts';
import { isCrossSlot } from '../../../kv/requests/division.ts';
import { isEvaluated, type Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { isNotOpen } from '../../../kv/transactions/sessions.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import type { ErrorInit, ResponseInit } from '../../../wire/encoders.ts';
import { ErrorCode, type Once } from '../../../wire/envelopedb_pb.ts';
import { isUpgradeRefusal } from '../../cluster/routing/batch_frames.ts';

const FAILURE_CODES = {
  unavailable: ErrorCode.UNAVAILABLE,
  overloaded: ErrorCode.OVERLOADED,
  unknown: ErrorCode.UNKNOWN_OUTCOME,
  corruption: ErrorCode.CORRUPTION,
  internal: ErrorCode.INTERNAL,
} as const;

const PREFIX_CODES = new Map<string, ErrorCode>([
  ['ERR', ErrorCode.INVALID],
  ['WRONGTYPE', ErrorCode.WRONG_TYPE],
  ['EXECABORT', ErrorCode.ABORTED],
  ['NOAUTH', ErrorCode.UNAUTHENTICATED],
  ['WRONGPASS', ErrorCode.UNAUTHENTICATED],
  ['NOPERM', ErrorCode.DENIED],
]);

export type Body = NonNullable<ResponseInit['body']>;
export type Failure = Extract<Reply, { type: 'error' }>;

export interface Problem {
  readonly code: ErrorCode;
  readonly message: string;
}

export const NOT_REPEATABLE: Problem = {
  code: ErrorCode.UNKNOWN_OUTCOME,
  message: 'an earlier attempt may have taken effect, and this command cannot be repeated safely',
};

export function problemOfReply({ text, code }: Failure): Problem {
  // The driver repeats the call until it is sent to the successor.
  if (RETIRED_MESSAGE.test(text)) return { code: ErrorCode.UNAVAILABLE, message: text };
  const prefix = text.slice(0, Math.max(0, text.indexOf(' ')));
  const named = PREFIX_CODES.get(prefix);
  return {
    code: code === undefined ? (named ?? ErrorCode.INVALID) : FAILURE_CODES[code],
    message: named === undefined ? text : text.slice(prefix.length + 1),
  };
}

export function problemOfResult(result: Result & { message: string }, request: Request | null): Problem {
  const { message } = result;
  if (result.type === 'script-error') {
    const hasRun = request !== null && isEvaluated(request) && !isCrossSlot(message);
    return { code: hasRun ? ErrorCode.SCRIPT : ErrorCode.INVALID, message };
  }
  if (isNotOpen(result)) return { code: ErrorCode.NO_SESSION, message };
  if (isFeedExpired(result)) return { code: ErrorCode.FEED_EXPIRED, message };
  return problemOfReply(plainAnswer(result) as Failure);
}

/** Whether running the command twice could change something twice. */
export function mayWrite(command: ClientCommand): boolean {
  if (command.verb === 'task') return command.isRepeatable !== true;
  if (!('request' in command)) return command.verb === 'publish';
  const { request } = command;
  if (request.type === 'script') return request.mode === 'write';
  return isWrite(request) && !['member-list', 'session-open', 'session-close'].includes(request.type);
}

/** Whether the request may simply run again. The commands for members were made to be repeated. */
export function isRepeatable(command: ClientCommand): boolean {
  return !mayWrite(command) || ('request' in command && isAdministration(command.request));
}

/** The error of a request that was refused before it became a call. */
export function refusal({ code, message }: Problem): ErrorInit {
  return { code, message, retryable: code === ErrorCode.UNAVAILABLE || code === ErrorCode.OVERLOADED };
}

export function errorBody(value: ErrorInit): Body {
  return { case: 'error', value };
}

/** For a call whose response cannot be made. A repeat would only meet the defect again. */
export function defectBody(hasApplied: 'maybe' | 'no'): Body {
  const mayHaveApplied = hasApplied === 'maybe';
  const code = mayHaveApplied ? ErrorCode.UNKNOWN_OUTCOME : ErrorCode.INTERNAL;
  return errorBody({ code, message: DEFECT_MESSAGE, retryable: false, mayHaveApplied });
}

/** @param request What the command has become, in its lane. Null if it has not got that far. */
export function errorOfCall(
  command: ClientCommand,
  once: Once | undefined,
  request: Request | null,
  problem: Problem,
): ErrorInit {
  const { code } = problem;
  const isInDoubt =
    code === ErrorCode.UNKNOWN_OUTCOME ||
    code === ErrorCode.SCRIPT ||
    // A plain DEL deletes a damaged key, and then fails to count it.
    (request?.type === 'delete' && (code === ErrorCode.CORRUPTION || code === ErrorCode.INTERNAL)) ||
    (once?.repeated === true && !settlesEarlierAttempts(problem, request, once.session));
  const error = { ...refusal(problem), mayHaveApplied: isInDoubt && mayWrite(command) };
  if (code !== ErrorCode.UNKNOWN_OUTCOME) return error;
  return { ...error, retryable: isInLane(request) || isRepeatable(command) };
}

/** Whether the error shows that the call's earlier attempts changed nothing either. */
function settlesEarlierAttempts(
  { code, message }: Problem,
  request: Request | null,
  session: bigint,
): boolean {
  if (code === ErrorCode.NO_SESSION) return session === 0n;
  if (request?.type !== 'lane-write' || isUpgradeRefusal(message) || RETIRED_MESSAGE.test(message))
    return false;
  // These come from the lane's record. A write over several shards can also be refused before its lane is read.
  return (
    code === ErrorCode.WRONG_TYPE ||
    code === ErrorCode.ABORTED ||
    (code === ErrorCode.INVALID && request.write.type !== 'transaction' && 'key' in request.write)
  );
}

export function isInLane(request: Request | null): boolean {
  return (
    request !== null &&
    (request.type === 'lane-write' || (isEvaluated(request) && request.once !== undefined))
  );
}
