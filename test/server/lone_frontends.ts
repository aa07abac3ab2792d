/** A node's frontends and features without users, over a router and a store that the test provides. */

import { PEER_REVISION } from '../../src/base/peer_revision.ts';
import type { Clock } from '../../src/io/clock.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { Clients } from '../../src/server/clients/clients.ts';
import type { PieceExchange } from '../../src/server/cluster/piece_exchange.ts';
import type { Shards } from '../../src/server/cluster/shards.ts';
import { WriteAdmission } from '../../src/server/connection/write_admission.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import type { Services } from '../../src/server/features/feature.ts';
import { RunningFeatures } from '../../src/server/features/running_features.ts';
import { USERS } from '../../src/server/features/users/index.ts';
import { assembleFrontends } from '../../src/server/node/frontends.ts';

export function loneFrontends(later: (task: () => void) => void, router: object, store: object = {}) {
  const first = {
    group: 1,
    router,
    log: { lastIndex: 0 },
    store: { flushedIndex: 0, ...store },
    replica: { leader: 1, raft: { id: 1, configuration: { members: [], lastId: 0 } } },
    hardState: { initial: {} },
    stateMachine: { state: {}, read: () => ({ type: 'nothing' }) },
  };
  const clock = { monotonicMs: () => 0, wallMs: () => 0, later };
  const bus = { on() {}, answer() {} };
  const options = { clock, disk: { exists: () => false } };
  const writes = new WriteAdmission(clock as unknown as Clock);
  // A stopped one lets every write start at once.
  writes.stop();
  const shards = {
    options,
    first,
    writes,
    standby: null,
    retirement: null,
    standbys: [],
    onStandbys() {},
    peers: { bus },
    map: { isSplit: false, all: [] },
  } as unknown as Shards;
  const features = new RunningFeatures();
  const clients = new Clients({
    shards,
    budget: { clientBytesMax: 2 ** 30 },
    port: () => 0,
    events: features.events,
  });
  const services = {
    options,
    clock,
    shards,
    clients,
    peers: { upgrade: { mark: PEER_REVISION }, trust: { keyring: { notes: { loginRevision: 0 } } } },
    bus,
    commands: COMMAND_TABLE,
    limits: { ...DEFAULT_LIMITS },
    onFailure: (error: Error) => {
      throw error;
    },
  } as unknown as Services;
  features.start(services);
  features.stateOf(USERS).users.isTrusted = () => true;
  return { clients, ...assembleFrontends(services, features, {} as PieceExchange) };
}
