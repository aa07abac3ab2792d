/**
 * SCRIPT KILL. Scripts run on leaders, so it goes to the leader of the connection's group, or of every shard. Those across shards
 * run on any node, so all nodes are asked too.
 */

import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { codedReply, OK } from '../../../protocol/reply.ts';
import { KILL_AFTER_MS } from '../../../replica/mixed_batches.ts';
import type { Done } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { Services, TaskHandler } from '../feature.ts';

const NOT_BUSY = codedReply('NOTBUSY', 'No scripts in execution right now.');

const MessageType = messageTypes({ KillQuestion: 38, KillAnswer: 39 });
const KILL: Query<boolean> = {
  question: MessageType.KillQuestion,
  answer: MessageType.KillAnswer,
  decode: ([hasKilled]) => hasKilled === true,
};

/** Returns the function that ends the scripts in all nodes' rounds. It answers a flag. */
export function startRoundKills({ peers: { bus }, calls, coordinators }: Shards): (done: Done) => void {
  bus.answer(KILL, (_fields, reply) =>
    calls.start(coordinators.rounds.kill(), (hasKilled) => reply([hasKilled])),
  );
  return (done) =>
    calls.start(coordinators.rounds.kill(), (hasKilled) =>
      bus.ask(KILL, {
        waitMs: 2 * KILL_AFTER_MS,
        done: (answers) => done([{ type: 'flag', value: hasKilled || [...answers.values()].includes(true) }]),
      }),
    );
}

type KillParts = Pick<Services, 'shards'> & { readonly killInRounds: (done: Done) => void };

export const killScript: TaskHandler<KillParts> = (_none, _client, { shards, killInRounds }, done) => {
  const { isSplit, all } = shards.map;
  const targets = isSplit ? all.map(({ router }) => router) : [shards.standby ?? shards.first.router];
  const results: Result[] = [];
  const onResult = ([result]: readonly Result[]): void => {
    if (results.push(result) < targets.length + Number(isSplit)) return;
    const failure = results.find(({ type }) => type === 'error');
    if (results.some((one) => one.type === 'flag' && one.value)) done(OK);
    else done(failure === undefined ? NOT_BUSY : plainAnswer(failure));
  };
  for (const router of targets) router.route([{ type: 'script-kill' }], onResult);
  if (isSplit) killInRounds(onResult);
};
