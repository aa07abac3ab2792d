/** Pub/sub across the cluster, and keyspace events. It has frames of its own instead of the bus, with a window for each peer. */

import { EVENTS_SETTING } from '../../../kv/changes/event_flags.ts';
import { memberOf } from '../../../raft/configuration.ts';
import { by } from '../families.ts';
import { feature } from '../feature.ts';
import { USERS } from '../users/index.ts';
import { Notifications } from './notifications.ts';
import { PubSub } from './pubsub.ts';
import { PUBSUB_COMMANDS } from './pubsub_commands.ts';
import { PUBSUB_TASKS } from './pubsub_tasks.ts';

export const PUBSUB = feature({
  needs: ['options', 'peers', 'shards', 'clients', 'limits', 'onFailure'],
  uses: [USERS],
  start({ options, peers, shards, clients, limits, onFailure, users }) {
    const { replica } = shards.first;
    const pubsub = new PubSub({
      ...options,
      peers,
      voters: () => replica.raft.configuration.voters,
      isMember: () => memberOf(replica.raft.configuration, options.id) !== undefined,
      memory: clients.memory,
      onFailure,
      onTraffic: () => users.keepFresh(),
    });
    peers.onPubSub = (peer, frame, answer) => pubsub.onQuestions(peer, frame, answer);
    peers.onTally = (peer, tally) => pubsub.onTally(peer, tally);
    peers.onLinkAdmitted = (peer) => pubsub.onPeerUp(peer);
    peers.onLinkDown = (peer) => pubsub.onPeerDown(peer);
    return { pubsub, notifications: new Notifications(shards, options.clock, pubsub, limits.databases) };
  },
  commands: PUBSUB_COMMANDS,
  tasks: PUBSUB_TASKS,
  settings: ({ notifications }) => ({
    [EVENTS_SETTING]: {
      value: notifications.flags,
      parse: (name: string) => `the cluster stores '${name}', so set it by itself`,
    },
  }),
  info: ({ pubsub: { subscriptions } }) => ({
    Clients: { pubsub_clients: subscriptions.subscribers },
    Stats: {
      pubsub_channels: subscriptions.sizeOf('channel'),
      pubsub_patterns: subscriptions.sizeOf('pattern'),
      pubsubshard_channels: subscriptions.sizeOf('shard'),
    },
  }),
  metrics({ pubsub }, out) {
    const { subscriptions, delivery, counts: messages } = pubsub;
    out.gauge('subscribers', 'Clients with a subscription', subscriptions.subscribers);
    out.counter(
      'subscribers_cut_off_total',
      'Subscribers closed for not reading, or for a missed message',
      delivery.counts.cutOff,
    );
    out.counter(
      'messages_total',
      'Pub/sub messages: published here, delivered to a subscriber here, dropped for a slow or lost peer',
      by('event', { ...messages, delivered: delivery.counts.delivered }),
    );
  },
  on: {
    clientReset: ({ pubsub }, client) => pubsub.subscriptions.removeAll(client.subscriber),
    clientKilled: ({ pubsub }, client) => pubsub.subscriptions.removeAll(client.subscriber),
    stop({ notifications, pubsub }) {
      notifications.stop();
      pubsub.stop();
    },
  },
});
