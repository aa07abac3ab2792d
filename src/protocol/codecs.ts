/** The codec of the text dialect and RESP. */
import type { ClientCodec } from './client_codec.ts';
import { ClientParser } from './client_parser.ts';
import type { Answers } from './command.ts';
import { withCodes, withRedisCodes } from './reply.ts';
import { writeReply } from './reply_writer.ts';

const RETRY_CODES = { unsafe: 'ERR', now: 'TRYAGAIN', 'after-election': 'CLUSTERDOWN' } as const;

/** Text and RESP share a codec, because one connection may mix them. */
function codecFor(answers: Answers): ClientCodec {
  return {
    newParser: (limits, commands) => new ClientParser(limits, commands),
    write(reply, { protocol, usesCodes }, retry) {
      if (usesCodes) return writeReply(withCodes(reply), protocol);
      const hasRedisCodes = protocol === 3 || answers === 'redis';
      return writeReply(hasRedisCodes ? withRedisCodes(reply, RETRY_CODES[retry]) : reply, protocol);
    },
  };
}

export const CODECS = { envelopedb: codecFor('envelopedb'), redis: codecFor('redis') } as const;
export const RESP_CODEC = CODECS.envelopedb;
