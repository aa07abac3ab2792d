/** The clients of a node, whatever their protocol: their sessions, their memory and what they have done. */

import { DEFAULT_USER } from '../../access/user.ts';
import type { Connection } from '../../io/network.ts';
import type { Shards } from '../cluster/shards.ts';
import { ClientMemory } from '../connection/client_memory.ts';
import type { ClientSession } from '../connection/client_session.ts';
import { CommandStatistics } from '../connection/command_statistics.ts';
import type { ParserState } from '../connection/connection_state.ts';
import { CONNECTIONS_MAX, DEFAULT_TIMEOUTS } from '../options/node_options.ts';
import { clientRefusal, PROTECTED_MODE } from '../options/security.ts';
import { ClientState, type KnownUsers } from './client_state.ts';
import { ConnectionLimit } from './connection_limit.ts';
import { SilentClients } from './silent_clients.ts';

/** A follower takes a cut each second at the latest, and must also fetch its entries. */
const PARTING_MS = 5000;

export interface ClientEvents {
  /** The node is closing the client's connection, which may take as long as its pending replies. */
  clientKilled(client: ClientState): void;
  /** The client's connection has closed. */
  clientGone(client: ClientState): void;
  /** The client's user was changed. */
  rightsChange(client: ClientState): void;
}

export interface ClientsOptions {
  readonly shards: Shards;
  readonly budget: { readonly clientBytesMax: number };
  /** The node's first port. */
  readonly port: () => number;
  readonly events: ClientEvents;
}

export class Clients {
  readonly sessions = new Map<ClientState, ClientSession>();
  readonly silent = new SilentClients(() => ++this.counts.clients);
  readonly connections: ConnectionLimit;
  readonly memory: ClientMemory;
  readonly statistics = new CommandStatistics();
  /** Totals since the node started. */
  readonly counts = {
    clients: 0,
    rejected: 0,
    commands: 0,
    errors: 0,
    hits: 0,
    misses: 0,
    crossSlotScripts: 0,
    bytesIn: 0,
    bytesOut: 0,
  };
  readonly #options: ClientsOptions;

  constructor(options: ClientsOptions) {
    const { shards, budget } = options;
    const { connectionsMax = CONNECTIONS_MAX, descriptorsMax = Number.POSITIVE_INFINITY } = shards.options;
    this.#options = options;
    this.connections = new ConnectionLimit(connectionsMax, {
      max: descriptorsMax,
      shards: () => shards.map.all.length,
    });
    this.memory = new ClientMemory(budget, () => this.sessions.values(), shards.options, {
      writes: shards.writes,
      waitMs: (shards.options.timeouts ?? DEFAULT_TIMEOUTS).answerMs,
    });
  }

  get firstPort(): number {
    return this.#options.port();
  }

  /** The cluster port for a client that came to it, otherwise the first port. */
  portOf({ share }: ClientState): number {
    return share === null ? this.firstPort : (this.#options.shards.options.clusterPort ?? 0);
  }

  /** The clients that CLIENT LIST shows, apart from the silent ones. */
  get listed(): ClientState[] {
    return [...this.sessions.keys()].filter(({ isKilled }) => !isKilled);
  }

  /** The new client has no rights until its `review`. */
  add<Parser extends ParserState>(
    connection: Connection,
    parser: Parser,
    session: ClientSession,
  ): ClientState<Parser> {
    const { shards } = this.#options;
    const silent = this.silent.find(connection);
    const client = new ClientState(
      silent?.client?.id ?? ++this.counts.clients,
      connection,
      parser,
      shards,
      silent?.atMs ?? shards.options.clock.monotonicMs(),
    );
    this.sessions.set(client, session);
    return client;
  }

  /** Call it when the connection has closed, and the session holds no more memory. */
  remove(client: ClientState, session: ClientSession): void {
    this.sessions.delete(client);
    client.parting?.cancel();
    this.memory.remove(session);
    this.#options.events.clientGone(client);
    this.connections.delete(client.connection);
  }

  /** Closes the connection after its pending replies. It is unlisted at once, however long the client keeps its end open. */
  kill(client: ClientState): void {
    client.isKilled = true;
    this.#options.events.clientKilled(client);
    this.sessions.get(client)?.end();
  }

  /**
   * Updates every client's rights after the users changed. Closes clients whose user or password was removed. An anonymous
   * client stays connected, and may have to log in. A subscriber that has lost one of its channels is closed, and so is a
   * client that protected mode would refuse now. A follower first gets the time to fetch the change.
   */
  review(users: KnownUsers & { readonly isOpen: boolean }): void {
    const { security = {}, clock } = this.#options.shards.options;
    for (const client of this.sessions.keys()) {
      if (clientRefusal(client.connection, security, users) === PROTECTED_MODE) {
        this.kill(client);
        continue;
      }
      const { userName, rights } = client;
      client.review(users);
      if (client.rights !== rights) this.#options.events.rightsChange(client);
      if (
        client.isFollowing &&
        (client.rights !== rights || client.parting !== null) &&
        !client.isSubscribed &&
        client.tracker === null
      ) {
        client.parting ??= clock.after(PARTING_MS, () => this.kill(client));
        continue;
      }
      const isLoggedOut = client.rights === null && typeof client.login?.hash === 'string';
      const isRenamed = userName !== DEFAULT_USER && userName !== client.userName;
      if (!isLoggedOut && !isRenamed && (client.rights === rights || client.mayKeepSubscriptions)) continue;
      this.kill(client);
    }
  }
}
