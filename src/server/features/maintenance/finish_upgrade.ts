/** `MEMBER FINISHUPGRADE`: ends the hold of an upgrade (see `peers/upgrade.ts`), and answers once this node uses the new revision. */

import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { errorReply, failureReply, type Reply } from '../../../protocol/reply.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import type { Services, TaskHandler } from '../feature.ts';

const FINISHED = plainAnswer({ type: 'ok' });
const LATE = failureReply('unknown', 'the upgrade is finishing, but waits for the disk of a node');

export const finishUpgrade: TaskHandler<Pick<Services, 'shards'>> = (_none, _client, { shards }, done) => {
  const { peers, first, options } = shards;
  const { clock, timeouts = DEFAULT_TIMEOUTS } = options;
  // After an empty linearizable read, this node knows the current members.
  first.replica.read([{ type: 'revisions', bucket: SYSTEM_BUCKET, keys: [] }], ({ refusal }) => {
    if (refusal !== null) return done(plainAnswer(refusal));
    const why = peers.upgrade.finish();
    if (why !== null) return done(errorReply(why));
    if (peers.upgradeStage === 'complete') return done(FINISHED);
    const end = (reply: Reply = FINISHED): void => {
      timer.cancel();
      peers.upgrade.waiters.delete(end);
      done(reply);
    };
    const timer = clock.after(timeouts.answerMs, () => end(LATE));
    peers.upgrade.waiters.add(end);
  });
};
