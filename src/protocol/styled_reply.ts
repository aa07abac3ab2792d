/** The bytes of a reply, with the error codes and the protocol that its connection has chosen. */
import { type Reply, withCodes, withRedisCodes } from './reply.ts';
import { type Protocol, writeReply } from './reply_writer.ts';

/** The settings of HELLO and ERRORS that were in force when the command was parsed. */
export interface ReplyStyle {
  readonly protocol: Protocol;
  readonly usesCodes: boolean;
}

/** Whether and when the client may safely resend all its unanswered commands. */
export type RetryAdvice = keyof typeof RETRY_CODES;

const RETRY_CODES = { unsafe: 'ERR', now: 'TRYAGAIN', 'after-election': 'CLUSTERDOWN' } as const;

export function styledReply(
  reply: Reply,
  { protocol, usesCodes }: ReplyStyle,
  retry: RetryAdvice,
): Uint8Array {
  const coded = usesCodes ? withCodes(reply) : withRedisCodes(reply, RETRY_CODES[retry]);
  // The errors of search have codes of their own, as in Redis.
  const hasOwnCode = coded.type === 'error' && coded.text.startsWith('ERR SEARCH_');
  return writeReply(hasOwnCode ? { type: 'error', text: coded.text.slice('ERR '.length) } : coded, protocol);
}
