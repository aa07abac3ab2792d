/** What all BACKUP subcommands share: who may send them, and the form of their answers. */

import { codedReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import { encodeAnswer, type TransferAnswer } from '../../../wire/backup/table_transfer.ts';
import { type NodeOptions, secretsOf } from '../../options/node_options.ts';

export const FORBIDDEN = codedReply('NOPERM', 'a backup needs a user who may read all keys of all buckets');

export function transferReply(options: NodeOptions, answer: TransferAnswer): Reply {
  const bytes = encodeAnswer(answer);
  return replyOf([secretsOf(options).sha256(bytes), bytes]);
}
