/**
 * The proxy: runs beside an application, and keeps its Redis connections through the loss of any node. It stores nothing. It parses
 * commands as a node does, keeps each connection's state, and sends the commands on with the driver's engine. See docs/proxy.md.
 */

import { type Address, formatAddress } from '../base/address.ts';
import type { Failure } from '../client/driver/driver_error.ts';
import type { Clock } from '../io/clock.ts';
import type { Connection, Listener } from '../io/network.ts';
import type { Result } from '../kv/requests/result.ts';
import { DEFAULT_LIMITS, type ProtocolLimits } from '../protocol/command.ts';
import { DATABASES_MAX } from '../protocol/databases.ts';
import { errorReply } from '../protocol/reply.ts';
import { styledReply } from '../protocol/styled_reply.ts';
import { ScriptCache } from '../script/script_cache.ts';
import { ClientMemory } from '../server/connection/client_memory.ts';
import { CommandStatistics } from '../server/connection/command_statistics.ts';
import { IdleTimeout } from '../server/connection/idle_timeout.ts';
import { WriteAdmission } from '../server/connection/write_admission.ts';
import { clientLine } from '../server/features/client_list/client_line.ts';
import { COMMAND_TABLE } from '../server/features/command_table.ts';
import { CONNECTIONS_MAX } from '../server/options/node_options.ts';
import { PEER_REVISION } from '../server/peers/peer_protocol.ts';
import { ANONYMOUS, type Login, Logins } from './logins.ts';
import type { ProxyClient } from './proxy_client.ts';
import { PROXY_MEMORY_BYTES, PROXY_TIMEOUT_MS, type ProxyOptions } from './proxy_options.ts';
import type { ProxyParts } from './proxy_parts.ts';
import { ProxySession } from './proxy_session.ts';
import { SeenMessages } from './seen_messages.ts';
import type { TrackingFeed } from './tracking_feed.ts';

/** Kubernetes waits a second for a probe. */
const PROBE_MS = 800;
const TOO_MANY = styledReply(
  errorReply('max number of clients reached'),
  { protocol: 2, usesCodes: false },
  'unsafe',
);

export class RedisProxy implements ProxyParts {
  readonly options: ProxyOptions;
  readonly clock: Clock;
  readonly limits: ProtocolLimits;
  readonly commands = COMMAND_TABLE;
  readonly timeoutMs: number;
  readonly logins: Logins;
  readonly feeds = new Map<Login, TrackingFeed>();
  readonly scripts = new ScriptCache();
  readonly seenMessages = new SeenMessages();
  readonly memory: ClientMemory;
  readonly writes: WriteAdmission;
  readonly statistics = new CommandStatistics();
  readonly counts = { clients: 0, rejected: 0, bytesIn: 0, bytesOut: 0, closedSubscribers: 0 };
  readonly #sessions = new Map<
    ProxyClient,
    { readonly session: ProxySession; readonly listener: Listener }
  >();
  readonly #listeners: readonly Listener[];
  readonly #idleTimeout: IdleTimeout;
  #isStopped = false;

  constructor(options: ProxyOptions) {
    const { network, clock, logger, onFailure } = options;
    this.options = options;
    this.clock = clock;
    this.limits = {
      ...(options.limits ?? DEFAULT_LIMITS),
      databases: DATABASES_MAX,
      commonRevision: () => PEER_REVISION,
    };
    this.timeoutMs = options.timeoutMs ?? PROXY_TIMEOUT_MS;
    this.logins = new Logins(options, this.timeoutMs);
    const sessions = () => [...this.#sessions.values()].map(({ session }) => session);
    this.writes = new WriteAdmission(clock);
    this.memory = new ClientMemory(
      { clientBytesMax: options.memoryBytes ?? PROXY_MEMORY_BYTES },
      sessions,
      options,
      { writes: this.writes, waitMs: this.timeoutMs },
    );
    this.#idleTimeout = new IdleTimeout(clock, (sinceMs) => {
      for (const [client, { session }] of this.#sessions)
        if (session.isIdleSince(sinceMs) && !client.isSubscribed) this.kill(client);
    });
    this.#idleTimeout.set(options.idleTimeoutSeconds ?? 0);
    this.#listeners = options.listen.map((address) => {
      const onError = (error: Error): void => {
        // Failing to open a port is fatal. Failing to accept one connection is not.
        if (this.counts.clients === 0) onFailure(error);
        else logger.log('warn', 'accept-failed', { why: error.message });
      };
      const listener: Listener = network.listen(
        address,
        (connection) => this.#accept(connection, listener),
        onError,
      );
      return listener;
    });
  }

  /** The port of each address that it listens on; 0 until that is known, and for a Unix socket. */
  get ports(): number[] {
    return this.#listeners.map(({ port }) => port);
  }

  get connections(): number {
    return this.#sessions.size;
  }

  get listedClients(): ProxyClient[] {
    return [...this.#sessions.keys()].filter(({ isKilled }) => !isKilled);
  }

  /** Calls `done` with why no node can be reached, or with null. A node that wants a password has been reached. */
  probe(done: (problem: string | null) => void): void {
    if (this.#isStopped) {
      done('stopping');
      return;
    }
    const login = this.logins.acquire(ANONYMOUS);
    const finish = (failure: Failure | null): void => {
      this.logins.release(login);
      // A refusal of the proxy's TLS has the same code, and the drivers' protocol carries no finer one.
      done(failure === null || failure.message.includes('needs a password') ? null : failure.message);
    };
    this.logins.confirm(login, finish, PROBE_MS);
  }

  /** Answers the commands in flight, within their timeout, and closes all connections. */
  stop(done: () => void): void {
    this.#isStopped = true;
    this.#idleTimeout.set(0);
    for (const listener of this.#listeners) listener.close();
    const sessions = [...this.#sessions.values()];
    const patience = this.clock.after(this.timeoutMs, () => {
      for (const { session } of sessions) session.evict();
    });
    for (const { session } of sessions) session.end();
    this.logins.close(() => {
      patience.cancel();
      done();
    });
  }

  addressOf(client: ProxyClient): Address {
    return { host: client.connection.localHost ?? '', port: this.#sessions.get(client)?.listener.port ?? 0 };
  }

  localAddressOf(client: ProxyClient): string {
    return formatAddress(this.addressOf(client));
  }

  describe(client: ProxyClient): string {
    const isBlocked = this.#sessions.get(client)?.session.isBlocked === true;
    return clientLine(client, this.clock.monotonicMs(), {
      localAddress: this.localAddressOf(client),
      isBlocked,
    });
  }

  kill(client: ProxyClient): void {
    client.isKilled = true;
    this.#sessions.get(client)?.session.end();
  }

  unblock(client: ProxyClient, answer: Result): boolean {
    return this.#sessions.get(client)?.session.unblock(answer) === true;
  }

  push(client: ProxyClient, bytes: Uint8Array | null): boolean {
    const session = this.#sessions.get(client)?.session;
    if (bytes !== null && session?.isOpen) session.onMessage(bytes);
    return session?.isOpen === true;
  }

  evict(client: ProxyClient): void {
    this.#sessions.get(client)?.session.evict();
  }

  onClosed(client: ProxyClient): void {
    const session = this.#sessions.get(client)?.session;
    this.#sessions.delete(client);
    if (session !== undefined) this.memory.remove(session);
  }

  #accept(connection: Connection, listener: Listener): void {
    if (this.#isStopped || this.#sessions.size >= (this.options.connectionsMax ?? CONNECTIONS_MAX)) {
      this.counts.rejected++;
      connection.handler = { onData: () => {}, onClose: () => {} };
      connection.write(TOO_MANY);
      connection.close();
      return;
    }
    const session = new ProxySession(connection, this);
    connection.handler = session;
    this.#sessions.set(session.client, { session, listener });
  }
}
