/** HELLO's arguments and reply, and the errors of a login. Nodes, their sentinel ports and the proxy share them. */

import { fromUtf8 } from '../../codec/bytes.ts';
import { integerIn, isWord } from '../../protocol/arguments.ts';
import { quotedWord } from '../../protocol/quoted_word.ts';
import { MODULES, REDIS_VERSION, SERVER_NAME } from '../../protocol/redis_version.ts';
import { codedReply, errorReply, type Reply, replyOf } from '../../protocol/reply.ts';
import type { Protocol } from '../../protocol/reply_writer.ts';

const NAME_BYTES_MAX = 1024;

/** Returns an error if the name cannot be shown in CLIENT LIST, otherwise null. */
export function refuseName(name: Uint8Array): Reply | null {
  if (name.length > NAME_BYTES_MAX) return errorReply(`a name has at most ${NAME_BYTES_MAX} bytes`);
  return name.every((byte) => byte > 0x20 && byte < 0x7f)
    ? null
    : errorReply('Client names cannot contain spaces, newlines or special characters.');
}

export const ROLE = 'master';

/** A standby and a retired node call themselves replicas, so that clients write elsewhere. */
export function isReplica(node: {
  readonly standby: object | null;
  readonly retirement: object | null;
}): boolean {
  return node.standby !== null || node.retirement !== null;
}

export const NO_AUTH = codedReply('NOAUTH', 'Authentication required.');

export const WRONG_PASSWORD = codedReply('WRONGPASS', 'invalid username-password pair or user is disabled.');

export function helloReply(
  { protocol, id }: { readonly protocol: Protocol; readonly id: number },
  mode: string,
  server = SERVER_NAME,
  role = ROLE,
): Reply {
  return replyOf({
    server,
    version: REDIS_VERSION,
    proto: protocol,
    id,
    mode,
    role,
    modules: mode === 'sentinel' ? [] : MODULES,
  });
}

export interface HelloArguments {
  protocol?: Protocol;
  login?: readonly Uint8Array[];
  name?: string;
}

export function parseHello([version, ...options]: readonly Uint8Array[]): HelloArguments | Reply {
  if (version === undefined) return {};
  const protocol = integerIn(version, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  if (protocol === null) return errorReply('Protocol version is not an integer or out of range');
  if (protocol !== 2 && protocol !== 3) return codedReply('NOPROTO', 'unsupported protocol version');
  const greeting: HelloArguments = { protocol };
  for (let at = 0; at < options.length; at++) {
    if (isWord(options[at], 'AUTH') && at + 2 < options.length)
      greeting.login = [options[++at], options[++at]];
    else if (isWord(options[at], 'SETNAME') && at + 1 < options.length) {
      const refusal = refuseName(options[++at]);
      if (refusal !== null) return refusal;
      greeting.name = fromUtf8(options[at]);
    } else return errorReply(`Syntax error in HELLO option ${quotedWord(options[at])}`);
  }
  return greeting;
}
