/** What all BACKUP subcommands share: who may send them, and the form of their answers. */

import { codedReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import { encodeAnswer, type TransferAnswer } from '../../../wire/backup/table_transfer.ts';
import { FOLLOWING } from '../../clients/client_state.ts';
import { type NodeOptions, secretsOf } from '../../options/node_options.ts';
import type { Feature, TaskHandler } from '../feature.ts';

const FORBIDDEN = codedReply('NOPERM', 'a backup needs a user who may read all keys of all buckets');

/** Each subcommand shows all data, or decides what the cluster believes about its copies. */
export function forReadersOfAll<Own extends object, Parts>(
  feature: Feature<Own, Parts>,
): Feature<Own, Parts> {
  const guarded =
    (name: string, task: TaskHandler<Parts>): TaskHandler<Parts> =>
    (args, client, parts, done) => {
      const follows = FOLLOWING.has(name);
      if (client.rights?.seesAll !== true && !(follows && client.parting !== null)) return done(FORBIDDEN);
      client.isFollowing ||= follows;
      task(args, client, parts, done);
    };
  const tasks = Object.entries(feature.tasks ?? {}).map(([name, task]) => [name, guarded(name, task)]);
  return { ...feature, tasks: Object.fromEntries(tasks) };
}

export function transferReply(options: NodeOptions, answer: TransferAnswer): Reply {
  const bytes = encodeAnswer(answer);
  return replyOf([secretsOf(options).sha256(bytes), bytes]);
}
