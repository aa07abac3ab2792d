/** Gives the sessions of each protocol what they need of the node and of its features. */

import type { Connection } from '../../io/network.ts';
import type { PieceExchange } from '../cluster/piece_exchange.ts';
import { BLOCKING } from '../features/blocking/index.ts';
import { CURSORS } from '../features/cursors/index.ts';
import type { Services } from '../features/feature.ts';
import { PUBSUB } from '../features/pubsub/index.ts';
import type { RunningFeatures } from '../features/running_features.ts';
import { SCRIPTS } from '../features/scripts/index.ts';
import { clusterNodesOf } from '../features/topology/cluster_nodes.ts';
import { TOPOLOGY } from '../features/topology/index.ts';
import { MasterShare } from '../features/topology/master_share.ts';
import { movedReply } from '../features/topology/split_cluster.ts';
import { USERS } from '../features/users/index.ts';
import { Binder } from '../frontends/conversation/binder.ts';
import {
  Conversation,
  type ConversationParts,
  type OpenConversation,
} from '../frontends/conversation/conversation.ts';
import { HttpRefusals } from '../frontends/conversation/http_refusals.ts';
import { CallExecutor, type ExecutorParts } from '../frontends/driver/call_executor.ts';
import { DriverHub } from '../frontends/driver/driver_hub.ts';
import { type DriverParts, DriverSession } from '../frontends/driver/driver_session.ts';
import { SubscriptionStreams } from '../frontends/driver/subscription_streams.ts';
import type { RelayParts } from '../frontends/relay/relay_host.ts';
import { Relays } from '../frontends/relay/relays.ts';
import { Session, type SessionParts } from '../frontends/resp/session.ts';

export interface Frontends {
  /** For text and RESP. */
  openSession(connection: Connection, port?: 'first' | 'cluster'): Session;
  /** For drivers and proxies. */
  openDriverSession(connection: Connection): DriverSession;
}

type Needed = Pick<Services, 'clock' | 'shards' | 'clients' | 'limits' | 'commands' | 'onFailure'>;

export function assembleFrontends(
  { clock, shards, clients, limits, commands, onFailure }: Needed,
  features: RunningFeatures,
  pieces: PieceExchange,
): Frontends {
  const { users, refusals } = features.stateOf(USERS);
  const { pubsub, notifications } = features.stateOf(PUBSUB);
  const { scripts, functions } = features.stateOf(SCRIPTS);
  const { cursors } = features.stateOf(CURSORS);
  const waits = features.stateOf(BLOCKING);
  const topology = { options: shards.options, shards, clients, ...features.stateOf(TOPOLOGY) };

  const conversation: ConversationParts = {
    shards,
    limits,
    counts: clients.counts,
    features,
    binder: new Binder({ shards, cursors, scripts, functions }),
    users,
    refusals,
    httpRefusals: new HttpRefusals(shards.options),
    movedReply: (request, client) => movedReply(request, client, topology),
  };
  const openConversation: OpenConversation = (client, sink = pubsub) =>
    new Conversation(client, conversation, sink);
  const common = { clock, shards, clients, features, waits, openConversation };
  const session: SessionParts = { ...common, limits, commands, pieces, users, onFailure };
  const runId = `${shards.options.id}@${clock.wallMs()}`;
  const relay: RelayParts = {
    ...common,
    runId,
    limits,
    commands,
    pieces,
    scripts,
    pubsub,
    notifications,
  };
  const executor: ExecutorParts = { ...common, pubsub };
  const driver: DriverParts = {
    clock,
    shards,
    limits,
    commands,
    clients,
    users,
    features,
    newExecutor: (client, outlet) => new CallExecutor(client, executor, outlet),
    newRelays: (client, claims, inPieces) => new Relays(client, relay, claims, inPieces),
    newSubscriptions: (client, host) =>
      new SubscriptionStreams(client, { memory: clients.memory, pubsub, notifications }, host),
    onFailure,
  };
  const hub = new DriverHub({
    clock,
    shards,
    limits,
    commands,
    nodesFor: (client) => clusterNodesOf(client, topology),
  });
  return {
    openSession: (connection, port) =>
      new Session(connection, session, port === 'cluster' ? new MasterShare(shards, cursors) : null),
    openDriverSession: (connection) => new DriverSession(connection, driver, hub),
  };
}
