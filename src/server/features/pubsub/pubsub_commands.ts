/** The commands of pub/sub. None is logged. */

import { GLOB_REST_BYTES_MAX, splitGlob } from '../../../kv/reads/glob.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { checkValue, type Invalid, invalid } from '../../../protocol/arguments.ts';
import type { Description, ProtocolLimits, TaskTraits } from '../../../protocol/command.ts';
import { ANY, type Documented, family, fast } from '../../../protocol/definition.ts';
import type { Reply } from '../../../protocol/reply.ts';

const PUBSUB = { access: 'connection', categories: ['pubsub'], keys: 'none' } as const;
const COMMAND = { group: 'channels', ...PUBSUB } as const;
const JOINS: TaskTraits = { users: 'known' };
const LISTS: TaskTraits = { users: 'known', isRepeatable: true };
const HELP: Reply = {
  type: 'array',
  items: [
    'PUBSUB CHANNELS|SHARDCHANNELS [pattern]: the channels that have subscribers',
    'PUBSUB NUMSUB|SHARDNUMSUB [channel...]: each channel with its number of subscribers',
    'PUBSUB NUMPAT: the number of patterns that have subscribers',
  ].map((text) => ({ type: 'simple', text })),
};

type Check = (names: readonly Uint8Array[], limits: ProtocolLimits) => Invalid | null;

const checkChannels: Check = (names, { keyBytes }) => {
  const long = names.find(({ length }) => length > keyBytes);
  return long ? invalid(`channel is ${long.length} bytes, the limit is ${keyBytes} (max key bytes)`) : null;
};

const checkPatterns: Check = (names, limits) =>
  checkChannels(names, limits) ??
  (names.some(
    (name) => name.length > GLOB_REST_BYTES_MAX && splitGlob(name).rest.length > GLOB_REST_BYTES_MAX,
  )
    ? invalid(`a pattern has at most ${GLOB_REST_BYTES_MAX} bytes from its first wildcard on`)
    : null);

function task(name: string, traits: TaskTraits, check: Check, least: number, most = ANY): Description {
  return {
    ...PUBSUB,
    args: [least, most],
    parse: (args, context) => check(args, context) ?? { verb: 'task', name, args, ...traits },
  };
}

function publish(scope: Message['scope']): Description {
  return {
    ...fast(PUBSUB),
    args: [2, 2],
    parse: ([channel, payload], context) =>
      checkChannels([channel], context) ??
      checkValue(payload, context) ?? {
        verb: 'publish',
        message: { type: 'publish', scope, channel, payload },
      },
  };
}

/** Shard channels are declared as keys, as in Redis, because cluster clients choose a node by them. */
export const PUBSUB_COMMANDS: Readonly<Record<string, Documented>> = {
  PUBLISH: {
    ...COMMAND,
    ...publish('channel'),
    help: ['channel message', 'Sends a message to the subscribers at all nodes'],
  },
  SUBSCRIBE: {
    ...COMMAND,
    ...task('subscribe', JOINS, checkChannels, 1),
    help: ['channel...', 'Receives the messages of channels'],
  },
  UNSUBSCRIBE: {
    ...COMMAND,
    ...task('unsubscribe', {}, checkChannels, 0),
    help: ['[channel...]', 'Leaves these channels, or all'],
  },
  PSUBSCRIBE: {
    ...COMMAND,
    ...task('psubscribe', JOINS, checkPatterns, 1),
    help: ['pattern...', 'Receives the messages of all channels that match'],
  },
  PUNSUBSCRIBE: {
    ...COMMAND,
    ...task('punsubscribe', {}, checkChannels, 0),
    help: ['[pattern...]', 'Leaves these patterns, or all'],
  },
  SPUBLISH: {
    ...COMMAND,
    ...publish('shard'),
    keys: 'first',
    help: ['channel message', 'Sends a message to a shard channel'],
  },
  SSUBSCRIBE: {
    ...COMMAND,
    ...task('ssubscribe', JOINS, checkChannels, 1),
    keys: 'all',
    help: ['channel...', 'Receives the messages of shard channels'],
  },
  SUNSUBSCRIBE: {
    ...COMMAND,
    ...task('sunsubscribe', {}, checkChannels, 0),
    keys: 'all',
    help: ['[channel...]', 'Leaves these shard channels, or all'],
  },
  PUBSUB: {
    group: COMMAND.group,
    help: [
      'CHANNELS|NUMSUB|NUMPAT|SHARDCHANNELS|SHARDNUMSUB [argument...]',
      'The subscriptions at all nodes',
    ],
    ...family('connection', {
      CHANNELS: task('pubsub|channels', LISTS, checkPatterns, 0, 1),
      NUMSUB: task('pubsub|numsub', LISTS, checkChannels, 0),
      NUMPAT: task('pubsub|numpat', LISTS, checkChannels, 0, 0),
      SHARDCHANNELS: task('pubsub|shardchannels', LISTS, checkPatterns, 0, 1),
      SHARDNUMSUB: task('pubsub|shardnumsub', LISTS, checkChannels, 0),
      HELP: {
        ...PUBSUB,
        categories: [],
        args: [0, 0],
        parse: () => ({ verb: 'say', name: 'pubsub|help', reply: HELP }),
      },
    }),
  },
};
