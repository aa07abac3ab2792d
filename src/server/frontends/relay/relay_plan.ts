/**
 * Makes one request of the commands that a proxy has relayed together, if any of them writes. They then share one entry and one lane.
 * A retry gets all their answers from that lane, also those of the reads between the writes, which could not run again.
 */

import { witness } from '../../../base/witness.ts';
import { isPoint, isWrite } from '../../../kv/operations/operation.ts';
import {
  type Evaluated,
  type Request,
  type Step,
  sameReadLevel,
  type Transaction,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Slot } from '../calls/call.ts';
import { requestOfSteps } from '../conversation/transaction_queue.ts';

/** Whether the requests are reads that a replica takes as one batch. */
export function areSimpleReads(requests: readonly Request[]): boolean {
  const readLevel = (request: Request) => (isWrite(request) ? undefined : request.readLevel);
  return requests.every(
    (one) => isPoint(one) && !isWrite(one) && sameReadLevel(readLevel(one), readLevel(requests[0])),
  );
}

/** Null if one of the commands must execute by itself. */
export function merged(slots: readonly Slot[]): Transaction | Evaluated | null {
  const steps: Step[] = [];
  for (const slot of slots) {
    const own = stepsOf(slot);
    if (own === null) return null;
    for (const step of own) steps.push(step);
  }
  const request = requestOfSteps([], steps);
  witness?.onMerged(
    request,
    slots.flatMap((slot) => slot.request ?? []),
  );
  return request;
}

/** The result of each command's request. Null if they are not those of these commands, as when a lane's number is used again. */
export function divided(slots: readonly Slot[], results: readonly Result[]): Result[] | null {
  const own: Result[] = [];
  let next = 0;
  for (const slot of slots) {
    if (slot.request === null) continue;
    const count = stepsOf(slot)?.length ?? 0;
    if (slot.command.verb !== 'exec') own.push(results[next]);
    else own.push({ type: 'transaction', branch: 'success', results: results.slice(next, next + count) });
    next += count;
  }
  return next === results.length ? own : null;
}

function stepsOf({ command, request }: Slot): readonly Step[] | null {
  if (request === null) return [];
  if (command.verb === 'exec' && 'guards' in request && request.guards.length === 0)
    return request.type === 'program'
      ? request.steps
      : request.type === 'transaction'
        ? request.success
        : null;
  const isPlain = command.verb === 'ask' && command.waitMs === 0 && !('readLevel' in request);
  return (isPlain && isPoint(request)) || request.type === 'script' ? [request] : null;
}
