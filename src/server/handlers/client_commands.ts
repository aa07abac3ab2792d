/** The CLIENT commands: name, list and close connections. */
import { fromUtf8 } from '../../codec/bytes.ts';
import { isWord, printable } from '../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf } from '../../protocol/reply.ts';
import type { ClientState } from '../front/client_state.ts';
import type { FrontDoor, Handler } from '../front/front_door.ts';

const NAME_BYTES_MAX = 1024;
export const SYNTAX_ERROR = errorReply('syntax error');

/** Returns an error if the name cannot be shown in CLIENT LIST, otherwise null. */
export function refuseName(name: Uint8Array): Reply | null {
  if (name.length > NAME_BYTES_MAX) return errorReply(`a name has at most ${NAME_BYTES_MAX} bytes`);
  return name.every((byte) => byte > 0x20 && byte < 0x7f)
    ? null
    : errorReply('Client names cannot contain spaces, newlines or special characters.');
}

function setName(
  client: ClientState,
  field: 'name' | 'libraryName' | 'libraryVersion',
  name: Uint8Array,
): Reply {
  const refusal = refuseName(name);
  if (refusal === null) client[field] = fromUtf8(name);
  return refusal ?? OK;
}

function lines(clients: readonly ClientState[], { clock }: FrontDoor): Reply {
  return {
    type: 'verbatim',
    text: clients.map((client) => `${client.describe(clock.monotonicMs())}\n`).join(''),
  };
}

const FILTERS = new Map<string, (client: ClientState) => string>([
  ['ID', ({ id }) => String(id)],
  ['ADDR', ({ connection }) => connection.remote],
  ['USER', ({ userName }) => userName],
]);

function ofType(clients: readonly ClientState[], type: string): ClientState[] {
  return clients.filter(({ isSubscribed }) => type.toLowerCase() === (isSubscribed ? 'pubsub' : 'normal'));
}

const kill: Handler = (args, self, { clients }) => {
  const isOldForm = args.length === 1;
  const words = isOldForm ? ['ADDR', fromUtf8(args[0]), 'SKIPME', 'no'] : args.map(fromUtf8);
  if (words.length % 2 !== 0) return SYNTAX_ERROR;
  let chosen = [...clients.keys()];
  let spared: ClientState | null = self;
  for (let at = 0; at < words.length; at += 2) {
    const [name, value] = [words[at].toUpperCase(), words[at + 1]];
    const fieldOf = FILTERS.get(name);
    if (fieldOf !== undefined) chosen = chosen.filter((client) => fieldOf(client) === value);
    else if (name === 'TYPE') chosen = ofType(chosen, value);
    else if (name === 'SKIPME' && /^(yes|no)$/i.test(value)) spared = /yes/i.test(value) ? self : null;
    else return SYNTAX_ERROR;
  }
  chosen = chosen.filter((client) => client !== spared);
  for (const client of chosen) clients.get(client)?.end();
  if (!isOldForm) return replyOf(chosen.length);
  return chosen.length === 0 ? errorReply('No such client') : OK;
};

export const CLIENT_HANDLERS = {
  'client|id': (_none, { id }) => replyOf(id),
  'client|getname': (_none, { name }) => replyOf(name === '' ? null : name),
  'client|setname': ([name], client) => setName(client, 'name', name),
  'client|setinfo': ([attribute, value], client) => {
    const word = printable(attribute).toUpperCase();
    if (word !== 'LIB-NAME' && word !== 'LIB-VER')
      return errorReply(`Unrecognized option '${printable(attribute)}'`);
    return setName(client, word === 'LIB-NAME' ? 'libraryName' : 'libraryVersion', value);
  },
  'client|info': (_none, client, door) => lines([client], door),
  'client|list': ([filter, ...values], _client, door) => {
    const all = [...door.clients.keys()];
    if (filter === undefined) return lines(all, door);
    if (isWord(filter, 'TYPE') && values.length === 1) return lines(ofType(all, printable(values[0])), door);
    const ids = new Set(values.map(printable));
    return isWord(filter, 'ID') && ids.size > 0
      ? lines(
          all.filter(({ id }) => ids.has(String(id))),
          door,
        )
      : SYNTAX_ERROR;
  },
  'client|kill': kill,
  // Accepted for compatibility, and has no effect.
  'client|no-evict': ([word]) => (isWord(word, 'ON') || isWord(word, 'OFF') ? OK : SYNTAX_ERROR),
} satisfies Record<string, Handler>;
