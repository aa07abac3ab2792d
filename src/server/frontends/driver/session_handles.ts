/**
 * Opens and closes the sessions of drivers.
 *
 * A session's id is a log index, which a cluster that was wiped or restored gives out again. A driver that outlives that must
 * not share another's lanes. So it gets a handle: the id and 16 random bits, which are stored as part of the session's owner.
 */

import { utf8 } from '../../../codec/bytes.ts';
import type { Random } from '../../../io/random.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { invalid } from '../../../protocol/arguments.ts';
import { ask, type Commands } from '../../../protocol/command.ts';
import type { Request } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Body } from '../calls/errors.ts';
import { SALT_BITS, sessionOfHandle } from '../calls/session_claims.ts';
import type { Meaning } from './meaning.ts';

const IDLE_MS = 10 * 60 * 1000;
const IDLE_MS_MIN = 1000;
const CLOSED: Body = { case: 'result', value: { ok: true } };

/** Returns null for any other request. A user needs no right to SESSION, only to some command that writes or publishes. */
export function sessionMeaning(
  { body }: Request,
  client: ClientState,
  commands: Commands,
  random: Random,
): Meaning | null {
  if (body.case !== 'openSession' && body.case !== 'closeSession') return null;
  const closing = ask({
    type: 'session-close',
    ...sessionOfHandle(body.case === 'closeSession' ? body.value.session : 0n, client.userName),
  });
  const named = commands.find(utf8('SESSION'));
  const writers = [...(named === null ? [] : [named]), ...commands.all]
    .flatMap((one) => one.subcommands?.all ?? [one])
    .filter(({ access, name }) => access === 'write' || name.endsWith('publish'));
  const used = [writers.find((one) => client.rights?.check(closing, [one]) === null) ?? writers[0]];
  if (body.case === 'closeSession') return { command: closing, used, respond: () => CLOSED };
  const idleMs = body.value.idleMs || IDLE_MS;
  const salt = BigInt(random.below(2 ** SALT_BITS));
  const command =
    idleMs < IDLE_MS_MIN
      ? invalid(`a session's idle time is at least ${IDLE_MS_MIN} ms`)
      : ask({ type: 'session-open', idleMs, owner: sessionOfHandle(salt, client.userName).owner });
  const respond = (result: Result): Body => ({
    case: 'result',
    value: { ok: true, number: (BigInt(countOf(result)) << BigInt(SALT_BITS)) | salt },
  });
  return { command, used, respond };
}
