/** The codec of the text dialect and RESP. They share one, because a connection may mix them. */
import type { ClientCodec } from './client_codec.ts';
import { ClientParser } from './client_parser.ts';
import { withCodes, withRedisCodes } from './reply.ts';
import { writeReply } from './reply_writer.ts';

const RETRY_CODES = { unsafe: 'ERR', now: 'TRYAGAIN', 'after-election': 'CLUSTERDOWN' } as const;

export const RESP_CODEC: ClientCodec = {
  newParser: (limits, commands) => new ClientParser(limits, commands),
  write: (reply, { protocol, usesCodes }, retry) =>
    writeReply(usesCodes ? withCodes(reply) : withRedisCodes(reply, RETRY_CODES[retry]), protocol),
};
