/** Each node answers as one of Redis' sentinels, at its first port and at the sentinel port. */

import { ANY } from '../../../protocol/definition.ts';
import { immediateCommand, PLAIN } from '../../../protocol/node_commands.ts';
import { feature } from '../feature.ts';
import { PUBSUB } from '../pubsub/index.ts';
import { USERS } from '../users/index.ts';
import { Sentinel } from './sentinel.ts';
import { SentinelSession } from './sentinel_session.ts';

export const SENTINEL = feature({
  needs: ['options', 'bus', 'shards', 'clients', 'commands', 'onFailure'],
  uses: [USERS, PUBSUB],
  start({ options, bus, shards, clients, pubsub }) {
    const sentinel = new Sentinel(
      {
        options,
        first: shards.first,
        bus,
        port: () => clients.firstPort,
        retirement: () => shards.retirement,
      },
      pubsub.subscriptions,
    );
    pubsub.onSubscribed = (connection) => sentinel.onSubscribed(connection);
    return { sentinel };
  },
  commands: {
    SENTINEL: {
      group: 'replication',
      help: ['subcommand [name]', "The cluster as Redis' sentinels would report it"],
      ...immediateCommand('sentinel', PLAIN, 1, ANY),
    },
  },
  handlers: {
    sentinel: (args, { connection }, { sentinel }) => sentinel.answer(args, connection, 'client'),
  },
  prepare({ sentinel, users }, client, command) {
    const waits = command.verb === 'node' && command.name === 'sentinel' && sentinel.expectsElection;
    // Confirming the users ends when a leader has answered, or a command would stop waiting for one.
    return waits ? (done) => users.confirm(done, client.wait) : null;
  },
  port(parts) {
    const { options, sentinel, clients } = parts;
    if (!options.sentinelPort) return null;
    return {
      port: options.sentinelPort,
      // Connections without a login must leave room for those with one.
      isFull: () => 2 * sentinel.portConnections >= clients.connections.limit,
      accept: (connection) => new SentinelSession(connection, parts),
    };
  },
  on: {
    linkUp: ({ sentinel }, peer) => sentinel.onLinkUp(peer),
    leaderChange: ({ sentinel }) => sentinel.reviewMaster(),
    retirement: ({ sentinel }) => sentinel.reviewMaster(),
    stop: ({ sentinel }) => sentinel.stop(),
  },
});
