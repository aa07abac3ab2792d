/** AUTH and HELLO. */

import type { LoginQueues } from '../../../access/login_queues.ts';
import type { Passwords } from '../../../access/passwords.ts';
import { DEFAULT_USER } from '../../../access/user.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { printable } from '../../../protocol/arguments.ts';
import { errorReply, OK, type Reply } from '../../../protocol/reply.ts';
import type { ClientState, Login } from '../../clients/client_state.ts';
import { modeOf } from '../../clients/client_state.ts';
import { helloReply, isReplica, NO_AUTH, parseHello, ROLE, WRONG_PASSWORD } from '../../connection/hello.ts';
import { secretsOf } from '../../options/node_options.ts';
import type { Services, TaskHandler } from '../feature.ts';
import type { Refusals } from './refusals.ts';
import type { Users } from './users.ts';

export interface LoginParts extends Pick<Services, 'options' | 'shards' | 'clients'> {
  readonly users: Users;
  readonly passwords: Passwords;
  readonly logins: LoginQueues;
  readonly refusals: Refusals;
}

/** Do not reword this message: Redis clients recognize the error by its text. */
const NEEDLESS = errorReply('AUTH <password> called without any password configured for the default user');

export const auth: TaskHandler<LoginParts> = (args, client, parts, done) => {
  const { users, shards } = parts;
  const check = (confirmed: Result): void => {
    if (confirmed.type === 'error' && users.revision === 0) done(plainAnswer(confirmed));
    else if (args.length === 1 && users.isOpen) done(NEEDLESS);
    else logIn(args, client, parts, done);
  };
  // Ask the leader, since another node may have just created the user. Without a leader use the local copy, because
  // operators then need INFO.
  if (users.revision > 0 && shards.first.replica.leader === null) check({ type: 'ok' });
  else users.confirm(check, client.wait);
};

function logIn(
  args: readonly Uint8Array[],
  client: ClientState,
  parts: LoginParts,
  done: (reply: Reply) => void,
): void {
  const name = args.length === 1 ? DEFAULT_USER : fromUtf8(args[0]);
  const { remote } = client.connection;
  const isAbandoned = (): boolean => !parts.clients.sessions.has(client);
  checkPassword(parts, { name, password: args[args.length - 1], remote, isAbandoned }, (login) => {
    const username = args.length === 1 ? name : printable(args[0]);
    if (login !== null) client.logIn(login, parts.users);
    else parts.refusals.onClient(client, { reason: 'auth', context: 'toplevel', object: 'AUTH', username });
    done(login === null ? WRONG_PASSWORD : OK);
  });
}

interface LoginAttempt {
  readonly name: string;
  readonly password: Uint8Array;
  readonly remote: string;
  readonly isAbandoned: () => boolean;
}

/** Calls `done` with the login, or with null for a wrong password. A delay after a wrong password slows down guessing. */
export function checkPassword(
  parts: Pick<LoginParts, 'options' | 'users' | 'passwords' | 'logins'>,
  { name, password, remote, isAbandoned }: LoginAttempt,
  done: (login: Login | null) => void,
): void {
  const { users, passwords } = parts;
  const host = remote.replace(/:\d+$/, '');
  let matched: string | null = null;
  // Checked again at the end, because the user may change while the password is hashed.
  const isRight = (): boolean => {
    const hashes = users.rightsOf(name)?.user.hashes;
    return hashes === null || (matched !== null && hashes?.includes(matched) === true);
  };
  parts.logins.add(`${host} ${name}`, {
    // A password that was wrong may be right once the users have changed.
    guess: `${users.revision} ${secretsOf(parts.options).sha256(password)}`,
    isAbandoned,
    check: (report) =>
      passwords.match(password, users.rightsOf(name)?.user.hashes ?? [], (hash) => {
        matched = hash;
        report(isRight());
      }),
    done: (wasRight) => done(wasRight && isRight() ? { name, hash: matched } : null),
  });
}

/** A HELLO that fails changes nothing. */
export const hello: TaskHandler<LoginParts> = (args, client, parts, done) => {
  const asked = parseHello(args);
  if ('type' in asked) {
    done(asked);
    return;
  }
  const greet = (login: Reply): void => {
    if (login !== OK) {
      done(login);
      return;
    }
    client.protocol = asked.protocol ?? client.protocol;
    client.name = asked.name ?? client.name;
    done(
      helloReply(
        client,
        modeOf(client),
        parts.options.serverName,
        isReplica(parts.shards) ? 'replica' : ROLE,
      ),
    );
  };
  if (asked.login === undefined) greet(client.rights === null ? NO_AUTH : OK);
  else auth(asked.login, client, parts, greet);
};
