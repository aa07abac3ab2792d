/** The CLIENT commands: name, list, unblock and close connections. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Clock } from '../../../io/clock.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { integerIn, isWord, NOT_AN_INTEGER, printable } from '../../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf, SYNTAX_ERROR } from '../../../protocol/reply.ts';
import { refuseName } from '../../connection/hello.ts';
import { hasSubscriptions, type ListedClient } from './client_line.ts';

/** The clients of a node, or of a proxy. */
export interface ClientRegistry {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly listedClients: readonly ListedClient[];
  describe(client: ListedClient): string;
  localAddressOf(client: ListedClient): string;
  kill(client: ListedClient): void;
  /** Returns whether the client was blocked. */
  unblock(client: ListedClient, answer: Result): boolean;
}

type Handler = (
  args: readonly Uint8Array[],
  client: ListedClient,
  parts: { readonly registry: ClientRegistry },
) => Reply;

const TIMED_OUT: Result = { type: 'nothing' };
const UNBLOCKED = errorResult('invalid', 'UNBLOCKED client unblocked via CLIENT UNBLOCK');

function setName(
  client: ListedClient,
  field: 'name' | 'libraryName' | 'libraryVersion',
  name: Uint8Array,
): Reply {
  const refusal = refuseName(name);
  if (refusal === null) client[field] = fromUtf8(name);
  return refusal ?? OK;
}

function lines(clients: readonly ListedClient[], registry: ClientRegistry): Reply {
  return { type: 'verbatim', text: clients.map((client) => `${registry.describe(client)}\n`).join('') };
}

type Filter = (client: ListedClient) => boolean;

/** Other nodes are not listed as clients, so no client has one of Redis' last three types. */
function typeFilter(word: Uint8Array): Filter | Reply {
  const type = printable(word).toLowerCase();
  if (!['normal', 'pubsub', 'master', 'replica', 'slave'].includes(type))
    return errorReply(`Unknown client type '${printable(word)}'`);
  return (client) => type === (hasSubscriptions(client) ? 'pubsub' : 'normal');
}

function killFilter(name: string, word: Uint8Array, registry: ClientRegistry): Filter | Reply {
  const [text, number] = [fromUtf8(word), integerIn(word, 1, Number.MAX_SAFE_INTEGER)];
  switch (name) {
    case 'ID':
      return number === null ? errorReply('client-id should be greater than 0') : ({ id }) => id === number;
    case 'ADDR':
      return ({ connection }) => connection.remote === text;
    case 'LADDR':
      return (client) => registry.localAddressOf(client) === text;
    case 'USER':
      return ({ userName }) => userName === text;
    case 'TYPE':
      return typeFilter(word);
    case 'MAXAGE':
      if (number === null) return errorReply('maxage should be greater than 0');
      return ({ connectedAtMs }) => registry.clock.monotonicMs() - connectedAtMs >= 1000 * number;
    default:
      return SYNTAX_ERROR;
  }
}

const kill: Handler = (args, self, { registry }) => {
  const isOldForm = args.length === 1;
  const words = isOldForm ? [utf8('ADDR'), args[0]] : args;
  if (words.length % 2 !== 0) return SYNTAX_ERROR;
  let chosen = registry.listedClients;
  let sparesSelf = !isOldForm;
  for (let at = 0; at < words.length; at += 2) {
    const [name, value] = [printable(words[at]).toUpperCase(), words[at + 1]];
    if (name === 'SKIPME' && (isWord(value, 'YES') || isWord(value, 'NO'))) {
      sparesSelf = isWord(value, 'YES');
      continue;
    }
    const filter = killFilter(name, value, registry);
    if (typeof filter !== 'function') return filter;
    chosen = chosen.filter(filter);
  }
  if (sparesSelf) chosen = chosen.filter((client) => client !== self);
  for (const client of chosen) registry.kill(client);
  if (!isOldForm) return replyOf(chosen.length);
  return chosen.length === 0 ? errorReply('No such client') : OK;
};

const list: Handler = ([filter, ...values], _client, { registry }) => {
  const all = registry.listedClients;
  if (filter === undefined) return lines(all, registry);
  if (isWord(filter, 'TYPE') && values.length === 1) {
    const isOfType = typeFilter(values[0]);
    return typeof isOfType === 'function' ? lines(all.filter(isOfType), registry) : isOfType;
  }
  if (!isWord(filter, 'ID') || values.length === 0) return SYNTAX_ERROR;
  const ids = new Set(values.map(idOf));
  if (ids.has(null)) return errorReply('Invalid client ID');
  const named = all.filter(({ id }) => ids.has(id));
  return lines(named, registry);
};

const unblock: Handler = ([word, how], _client, { registry }) => {
  const isError = how !== undefined && isWord(how, 'ERROR');
  if (how !== undefined && !isError && !isWord(how, 'TIMEOUT'))
    return errorReply('CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  const id = idOf(word);
  if (id === null) return errorReply(NOT_AN_INTEGER.message);
  const client = registry.listedClients.find((one) => one.id === id);
  return replyOf(Number(client !== undefined && registry.unblock(client, isError ? UNBLOCKED : TIMED_OUT)));
};

function idOf(word: Uint8Array): number | null {
  return integerIn(word, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
}

/** No key is evicted, and keys have no access times, so these switches have no effect. */
const ignoredSwitch: Handler = ([word]) => (isWord(word, 'ON') || isWord(word, 'OFF') ? OK : SYNTAX_ERROR);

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
  'client|info': (_none, client, { registry }) => lines([client], registry),
  'client|list': list,
  'client|kill': kill,
  'client|unblock': unblock,
  'client|no-evict': ignoredSwitch,
  'client|no-touch': ignoredSwitch,
} satisfies Record<string, Handler>;
