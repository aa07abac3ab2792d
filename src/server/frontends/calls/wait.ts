/**
 * Runs a call that waits: a blocking command, or a feed. A driver or a proxy may repeat it at another node while this one still waits.
 *
 * So each attempt of a pop in a lane is recorded only if it finds something. That fixes the lane's answer, and later attempts get
 * it. A repeat does not wait: it closes the lane, and times out at once unless the lane has an element. Otherwise the earlier
 * attempt could take one, and nothing would wake the repeat. So the sender goes by its own clock, and makes a new call.
 */

import { sometimes } from '../../../base/rare.ts';
import { isPoint } from '../../../kv/operations/operation.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { type Done, isUnknown } from '../../cluster/routing/router_job.ts';
import type { Call } from './call.ts';

export const RIGHTS_CHANGED = errorResult('unavailable', 'the user was changed during the read: ask again');
export const WAIT_ENDED = errorResult('unavailable', 'the wait was ended');
const TIMED_OUT: Result = { type: 'nothing' };

/** @param owner The connection, whose user's rights may change during the wait. */
export function wait(call: Call, owner: ClientState, done: Done): void {
  const { client, retrier, waitMs, slots } = call;
  const { clock, waits } = call.conversation.parts;
  const [sent] = call.requests;
  const request = sent.type === 'lane-write' ? sent.write : sent;
  const hasGivenUp = (): boolean =>
    call.ending !== null || (retrier !== null && clock.monotonicMs() >= retrier.deadlineMs);
  if (request.type === 'feed') {
    const deadlineMs = clock.monotonicMs() + waitMs;
    // A retrier goes on waiting at another node.
    const end: Done = (results) => done(retrier !== null && call.ending !== null ? [call.ending] : results);
    waits.feedWaits.start(
      request,
      { client, deadlineMs, isEnding: () => call.endsFeed, done: end },
      call.requester,
    );
  } else if (!isPoint(request)) call.route(done);
  else if (hasGivenUp()) done([call.ending ?? WAIT_ENDED]);
  else if (sent !== request && retrier?.once?.repeated === true) {
    sometimes('a repeated pop closes its lane');
    call.route(([result]) => done([isEmptyAnswer(result) ? TIMED_OUT : result]));
  } else {
    const { command, used } = slots.find((slot) => slot.request !== null) ?? slots[0];
    waits.blocked.start(request, waitMs, {
      client,
      hasGivenUp,
      ...(sent.type === 'lane-write' && { wrap: () => ({ ...sent, isTrial: true }) }),
      refusal: () => (owner.rights?.check(command, used) === null ? null : RIGHTS_CHANGED),
      done: (result, attemptMs) => {
        call.startedAtMs = attemptMs;
        if (isUnknown(result)) client.onUnknown(request);
        done([result]);
      },
    });
  }
}
