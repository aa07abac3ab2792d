/** Checks a driver's Hello. */

import { DEFAULT_USER } from '../../../access/user.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { failureReply, type Reply } from '../../../protocol/reply.ts';
import { ErrorCode, type Hello } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { refuseName } from '../../connection/hello.ts';
import { type Problem, problemOfReply } from '../calls/errors.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';

/** Logs the client in. Calls `done` once, possibly before returning, with null on success. */
export function greet(
  hello: Hello,
  client: ClientState,
  { clock, features, users }: FrontendParts,
  done: (problem: Problem | null) => void,
): void {
  const { version, user, password, clientName, libraryName, libraryVersion } = hello;
  const finish = (reply: Reply | null): void => done(reply?.type === 'error' ? problemOfReply(reply) : null);
  const badName = [clientName, libraryName, libraryVersion]
    .map((name) => refuseName(utf8(name)))
    .find((refusal) => refusal !== null);
  if (badName !== undefined) {
    finish(badName);
    return;
  }
  client.name = clientName;
  client.libraryName = libraryName;
  client.libraryVersion = libraryVersion;
  client.wait.onProgress(clock.monotonicMs());
  const logIn = (): void => {
    const closed = users.refusalOf();
    if (closed !== null) finish(failureReply('unavailable', closed));
    else if (password !== undefined)
      features.runTask('auth', [utf8(user || DEFAULT_USER), password], client, finish);
    else if (client.rights !== null && (user === '' || user === client.userName)) done(null);
    else
      done({ code: ErrorCode.UNAUTHENTICATED, message: `user '${user || DEFAULT_USER}' needs a password` });
  };
  if (version < 1) done({ code: ErrorCode.PROTOCOL, message: 'the hello names no version: the lowest is 1' });
  else if (users.refusalOf() === null) logIn();
  else users.confirm(() => clock.later(logIn), client.wait);
}
