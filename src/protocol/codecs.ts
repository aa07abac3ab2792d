/** The codec of the text dialect and RESP. */
import type { ClientCodec } from './client_codec.ts';
import { ClientParser } from './client_parser.ts';
import { withCodes, withRedisCodes } from './reply.ts';
import { writeReply } from './reply_writer.ts';

const RETRY_CODES = { unsafe: 'ERR', now: 'TRYAGAIN', 'after-election': 'CLUSTERDOWN' } as const;

/** Text and RESP share a codec, because one connection may mix them. */
export const RESP_CODEC: ClientCodec = {
  newParser: (limits, commands) => new ClientParser(limits, commands),
  write(reply, { protocol, usesCodes }, retry) {
    if (usesCodes) return writeReply(withCodes(reply), protocol);
    return writeReply(protocol === 3 ? withRedisCodes(reply, RETRY_CODES[retry]) : reply, protocol);
  },
};
