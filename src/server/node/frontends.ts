/** Gives the sessions of each protocol what they need of the node and of its features. */

import type { Connection } from '../../io/network.ts';
import type { PieceExchange } from '../cluster/piece_exchange.ts';
import { BLOCKING } from '../features/blocking/index.ts';
import { CURSORS } from '../features/cursors/index.ts';
import { HANDOVER } from '../features/handover/index.ts';
import { PUBSUB } from '../features/pubsub/index.ts';
import type { RunningFeatures } from '../features/running_features.ts';
import { SCRIPTS } from '../features/scripts/index.ts';
import { clusterNodesOf } from '../features/topology/cluster_nodes.ts';
import { TOPOLOGY } from '../features/topology/index.ts';
import { MasterShare } from '../features/topology/master_share.ts';
import { movedReply } from '../features/topology/split_cluster.ts';
import { USERS } from '../features/users/index.ts';
import type { FrontendParts, NodeServices } from '../frontends/conversation/frontend_parts.ts';
import { HttpRefusals } from '../frontends/conversation/http_refusals.ts';
import { DriverHub } from '../frontends/driver/driver_hub.ts';
import { DriverSession } from '../frontends/driver/driver_session.ts';
import { Session } from '../frontends/resp/session.ts';

export interface Frontends {
  /** For text and RESP. */
  openSession(connection: Connection, port?: 'first' | 'cluster'): Session;
  /** For drivers and proxies. */
  openDriverSession(connection: Connection): DriverSession;
}

export function assembleFrontends(
  { clock, shards, clients, limits, commands, onFailure }: NodeServices,
  features: RunningFeatures,
  pieces: PieceExchange,
): Frontends {
  const { users, refusals } = features.stateOf(USERS);
  const { pubsub, notifications } = features.stateOf(PUBSUB);
  const { scripts, functions } = features.stateOf(SCRIPTS);
  const { cursors } = features.stateOf(CURSORS);
  const topology = { options: shards.options, shards, clients, ...features.stateOf(TOPOLOGY) };
  const parts: FrontendParts = {
    clock,
    shards,
    clients,
    limits,
    commands,
    onFailure,
    users,
    refusals,
    pubsub,
    notifications,
    handover: features.stateOf(HANDOVER).handover,
    scripts,
    functions,
    cursors,
    runId: `${shards.options.id}@${clock.wallMs()}`,
    features,
    pieces,
    waits: features.stateOf(BLOCKING),
    httpRefusals: new HttpRefusals(shards.options),
    movedReply: (request, client) => movedReply(request, client, topology),
    nodesFor: (client) => clusterNodesOf(client, topology),
  };
  const hub = new DriverHub(parts);
  return {
    openSession: (connection, port) =>
      new Session(connection, parts, port === 'cluster' ? new MasterShare(shards, cursors) : null),
    openDriverSession: (connection) => new DriverSession(connection, parts, hub),
  };
}
