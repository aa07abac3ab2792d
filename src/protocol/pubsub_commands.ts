/** The commands of pub/sub. None is logged: `server/pubsub` executes them. */

import { PeerRevision } from '../base/peer_revision.ts';
import { GLOB_REST_BYTES_MAX, splitGlob } from '../kv/reads/glob.ts';
import * as field from '../kv/requests/field_codecs.ts';
import type { Message } from '../kv/transactions/messages.ts';
import { checkValue, type Invalid, invalid } from './arguments.ts';
import type { Description, ProtocolLimits, PubSubTaskName } from './command.ts';
import { ANY, commandsOnly, define, family, fast } from './definition.ts';
import type { Reply } from './reply.ts';

declare module '../kv/requests/request.ts' {
  interface PointReads {
    /**
     * Answers its `seed`, and reads nothing. A session's transaction that publishes ends with one, so that the node can tell
     * a stored answer from a new one. The key only keeps the request in a shard of the transaction.
     */
    stamp: OfKeys & { readonly seed: number };
  }
}

const PUBSUB = { access: 'connection', categories: ['pubsub'], keys: 'none' } as const;
const COMMAND = { group: 'channels', ...PUBSUB } as const;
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

function task(name: PubSubTaskName, check: Check, least: number, most = ANY): Description {
  return {
    ...PUBSUB,
    args: [least, most],
    parse: (args, context) => check(args, context) ?? { verb: 'task', name, args },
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

export const STAMP = define('stamp', {
  is: 'point-read',
  fields: { ...field.ofKeys, seed: field.number },
  peerRevision: PeerRevision.PubSub,
  run: (_keys, { seed }) => ({ type: 'count', count: seed }),
});

/** Shard channels are declared as keys, as in Redis, because cluster clients choose a node by them. */
export const PUBSUB_COMMANDS = commandsOnly({
  PUBLISH: {
    ...COMMAND,
    ...publish('channel'),
    help: ['channel message', 'Sends a message to the subscribers at all nodes'],
  },
  SUBSCRIBE: {
    ...COMMAND,
    ...task('subscribe', checkChannels, 1),
    help: ['channel...', 'Receives the messages of channels'],
  },
  UNSUBSCRIBE: {
    ...COMMAND,
    ...task('unsubscribe', checkChannels, 0),
    help: ['[channel...]', 'Leaves these channels, or all'],
  },
  PSUBSCRIBE: {
    ...COMMAND,
    ...task('psubscribe', checkPatterns, 1),
    help: ['pattern...', 'Receives the messages of all channels that match'],
  },
  PUNSUBSCRIBE: {
    ...COMMAND,
    ...task('punsubscribe', checkChannels, 0),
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
    ...task('ssubscribe', checkChannels, 1),
    keys: 'all',
    help: ['channel...', 'Receives the messages of shard channels'],
  },
  SUNSUBSCRIBE: {
    ...COMMAND,
    ...task('sunsubscribe', checkChannels, 0),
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
      CHANNELS: task('pubsub|channels', checkPatterns, 0, 1),
      NUMSUB: task('pubsub|numsub', checkChannels, 0),
      NUMPAT: task('pubsub|numpat', checkChannels, 0, 0),
      SHARDCHANNELS: task('pubsub|shardchannels', checkPatterns, 0, 1),
      SHARDNUMSUB: task('pubsub|shardnumsub', checkChannels, 0),
      HELP: {
        ...PUBSUB,
        categories: [],
        args: [0, 0],
        parse: () => ({ verb: 'say', name: 'pubsub|help', reply: HELP }),
      },
    }),
  },
});
