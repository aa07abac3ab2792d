/** What a standby refuses, and its words for that. */

import { isWrite } from '../../../kv/operations/operation.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { errorResult } from '../../../kv/requests/result.ts';

/** Redis' words. */
export const READ_ONLY = errorResult('invalid', "READONLY You can't write against a read only replica.");
export const LOADING = 'LOADING this standby has no copy of its primary yet';
export const LOCKED_OUT = errorResult(
  'unavailable',
  'the primary has refused the login of this standby, which serves nobody until it follows again: see INFO replication',
);
export const BEHIND = errorResult('unavailable', 'too stale: this standby has not reached that revision yet');
export const NO_MESSAGES = errorResult(
  'invalid',
  'a standby has only keyspace events, and no other messages: publish and subscribe at the primary',
);

/** These concern the node itself, and go to its own group. */
const OWN: ReadonlySet<string> = new Set(['session-open', 'session-close', 'session-touch', 'member-list']);

export function isOwn({ type }: Request): boolean {
  return OWN.has(type);
}

/** The request without its lane or its session. What only reads may run twice, so it needs neither. */
export function unwrapped(request: Request): Request {
  return request.type === 'lane-write' || request.type === 'session-write' ? request.write : request;
}

/** Whether the request is a write that only the primary can take. A script's writes are refused as it makes them. */
export function changesPrimary(asked: Request): boolean {
  if (!isWrite(asked)) return false;
  const request = unwrapped(asked);
  if (request.type === 'transaction') return request.success.some(isWrite) || request.failure.some(isWrite);
  if (request.type === 'program') return request.steps.some(changesPrimary);
  return request.type !== 'script' && request.type !== 'script-kill' && !isOwn(request);
}
