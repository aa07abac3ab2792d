/** RESP2 cannot tell a reply from a message, so a connection with subscriptions may send only a few commands. */
import type { ClientCommand } from '../../protocol/command.ts';
import { errorReply, type Reply, replyOf } from '../../protocol/reply.ts';

const ALLOWED = /^([ps]?(un)?subscribe|quit|reset)$/;

/** The reply to a command in that mode, or null if the command runs as usual. */
export function replyWhileSubscribed(command: ClientCommand, name: string): Reply | null {
  if (command.verb === 'say' && name === 'ping')
    return replyOf(['pong', command.reply.type === 'bulk' ? command.reply.value : '']);
  if (ALLOWED.test(name)) return null;
  return errorReply(
    `Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
  );
}
