/** SCRIPT KILL. Scripts run on leaders, so it goes to the leader of the connection's group, or of every shard. */

import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { codedReply, OK } from '../../../protocol/reply.ts';
import type { Services, TaskHandler } from '../feature.ts';

const NOT_BUSY = codedReply('NOTBUSY', 'No scripts in execution right now.');

export const killScript: TaskHandler<Pick<Services, 'shards'>> = (_none, { group }, { shards }, done) => {
  const { map } = shards;
  const targets = map.isSplit && group === shards.first ? [...map.all] : [group];
  const results: Result[] = [];
  const onResult = ([result]: readonly Result[]): void => {
    if (results.push(result) < targets.length) return;
    const failure = results.find(({ type }) => type === 'error');
    if (results.some((one) => one.type === 'flag' && one.value)) done(OK);
    else done(failure === undefined ? NOT_BUSY : plainAnswer(failure));
  };
  for (const { router } of targets) router.route([{ type: 'script-kill' }], onResult);
};
