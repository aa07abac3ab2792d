/** Single commands and their results, for callers that hold a state machine and need no connection. */
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { ReplyReader } from '../../../src/client/reply_reader.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { answer } from '../../../src/protocol/answer.ts';
import { type Ask, DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import { writeReply } from '../../../src/protocol/reply_writer.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';
import { bytesOf, type Reply, replyOf } from '../model/reply.ts';
import { type Request, wireOf } from '../model/request.ts';

/** Parses the request as a node does. Null if a node answers it by itself. */
export function askOf(request: Request): Ask | null {
  const [verb, ...args] = wireOf(request)[0].map(bytesOf);
  const bucket = `db${request.database}`;
  const context = {
    ...DEFAULT_LIMITS,
    commands: COMMAND_TABLE,
    bucket,
    used: [],
    commonRevision: () => PEER_REVISION,
  };
  const command = makeCommand(verb, args, context);
  return command.verb === 'ask' ? command : null;
}

export function replyTo(result: Result): Reply {
  const reader = new ReplyReader();
  reader.push(writeReply(answer('resp', 'plain', result, () => 0n)));
  const reply = reader.next();
  if (reply === null) throw new Error('a reply is cut short');
  return replyOf(reply);
}
