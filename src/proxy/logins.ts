/**
 * The proxy's connections to the cluster. The proxy has no user of its own: for each user and password that its clients give, it
 * runs one driver engine, and the nodes check every command against that user's rights.
 */

import { type Address, formatAddress } from '../base/address.ts';
import { DriverError, type Failure } from '../client/driver/driver_error.ts';
import { Engine, type EngineOptions } from '../client/driver/engine/engine.ts';
import { KnownCluster } from '../client/driver/engine/known_cluster.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Timer } from '../io/clock.ts';
import { nameOf } from '../kv/records/key_name.ts';
import type { ProxyOptions } from './proxy_options.ts';

/** An engine outlives its last client by this long, since many applications connect for each request. */
const LINGER_MS = 60_000;
const LOG_PAUSE_MS = 10_000;
const CHECK = { case: 'relay', value: { input: utf8('PING\r\n'), checksOnly: true } } as const;

export interface Credentials {
  readonly user: string;
  /** Undefined for a client that has not logged in. */
  readonly password: Uint8Array | undefined;
}

export const ANONYMOUS: Credentials = { user: '', password: undefined };

export interface Login {
  readonly credentials: Credentials;
  readonly engine: Engine;
  /** A node has accepted it. */
  isConfirmed: boolean;
  clients: number;
  lingering: Timer | null;
}

export class Logins {
  readonly #options: ProxyOptions;
  /** All engines share it, so they move together, and a new one knows what the others have learned. */
  #cluster: KnownCluster;
  readonly #timeoutMs: number;
  readonly #logins = new Map<string, Login>();
  /** Where nodes were last reached. All of those in the options may have been replaced since the start. */
  #reached: readonly Address[] = [];
  #closing = 0;
  #logAtMs = 0;
  #onClosed: (() => void) | null = null;

  constructor(options: ProxyOptions, timeoutMs: number) {
    this.#options = options;
    this.#timeoutMs = timeoutMs;
    this.#cluster = new KnownCluster(options.nodes);
    this.#cluster.followers.add(this.#onMove);
  }

  get size(): number {
    return this.#logins.size;
  }

  /** Call `release` with it in the end. */
  acquire(credentials: Credentials): Login {
    const name = loginName(credentials);
    const login = this.#logins.get(name) ?? {
      credentials,
      engine: this.newEngine(credentials, 'commands'),
      isConfirmed: false,
      clients: 0,
      lingering: null,
    };
    this.#logins.set(name, login);
    login.clients++;
    login.lingering?.cancel();
    return login;
  }

  release(login: Login): void {
    if (--login.clients > 0) return;
    if (login.isConfirmed && this.#onClosed === null)
      login.lingering = this.#options.clock.after(LINGER_MS, () => this.#drop(login));
    else this.#drop(login);
  }

  /** Asks a node whether it accepts the login. `done` gets null if it does. */
  confirm(login: Login, done: (failure: Failure | null) => void, timeoutMs = this.#timeoutMs): void {
    login.engine.call(CHECK, { timeoutMs, onlyReads: true }, (outcome) => {
      const failure = outcome.ok ? null : failureOf(outcome.error);
      if (failure === null || failure.code === 'UNAUTHENTICATED') login.isConfirmed = failure === null;
      else this.#logFailure(failure);
      done(failure);
    });
  }

  /** A subscriber has an engine to itself, since a node keeps subscriptions by connection. */
  newEngine(credentials: Credentials, purpose: 'commands' | 'messages'): Engine {
    const reached = [...this.#logins.values()].flatMap(({ engine }) => engine.map.reachedAddresses);
    if (reached.length > 0) this.#reached = reached;
    const addresses = new Map(
      [...this.#cluster.seeds, ...this.#reached].map((one) => [formatAddress(one), one]),
    );
    const options = optionsOf(credentials, this.#cluster, [...addresses.values()]);
    return new Engine(purpose === 'commands' ? { ...options, isEager: true } : options, this.#options);
  }

  /** For a subscriber, which goes ahead of the other engines in a planned switch. */
  newEngineAt(successor: readonly Address[], credentials: Credentials): Engine {
    return new Engine(optionsOf(credentials, this.#cluster.successorAt(successor), successor), this.#options);
  }

  closeEngine(engine: Engine): void {
    this.#closing++;
    engine.close(() => {
      this.#closing--;
      this.#reportClosed();
    });
  }

  /** Calls `done` once all clients have released their logins, and the engines are closed. */
  close(done: () => void): void {
    this.#onClosed = done;
    for (const login of this.#logins.values()) if (login.clients === 0) this.#drop(login);
    this.#reportClosed();
  }

  readonly #onMove = (successor: KnownCluster): void => {
    this.#options.logger.log('warn', 'cluster-moved', { nodes: successor.seeds.map(formatAddress).join() });
    this.#cluster = successor;
    successor.followers.add(this.#onMove);
    this.#reached = [];
  };

  /** Libraries drop the error of a handshake and connect again, so only the log shows its cause. */
  #logFailure({ code, message }: Failure): void {
    const { clock, logger } = this.#options;
    if (code === 'CLOSED' || clock.monotonicMs() < this.#logAtMs) return;
    this.#logAtMs = clock.monotonicMs() + LOG_PAUSE_MS;
    logger.log('warn', 'cluster-unavailable', { why: message });
  }

  #drop(login: Login): void {
    const { reachedAddresses } = login.engine.map;
    if (reachedAddresses.length > 0) this.#reached = reachedAddresses;
    login.lingering?.cancel();
    this.#logins.delete(loginName(login.credentials));
    this.closeEngine(login.engine);
  }

  #reportClosed(): void {
    const done = this.#onClosed;
    if (done === null || this.#logins.size + this.#closing > 0) return;
    this.#onClosed = () => {};
    done();
  }
}

export function failureOf(error: Error): Failure & { readonly mayHaveApplied: boolean } {
  return error instanceof DriverError
    ? error
    : { code: 'INTERNAL', message: error.message, mayHaveApplied: true };
}

function optionsOf(
  credentials: Credentials,
  cluster: KnownCluster,
  addresses: readonly Address[],
): EngineOptions {
  const login = { ...credentials, clientName: 'envelopedb-proxy', relays: true } as const;
  return { addresses, login, sessionIdleMs: 0, cluster };
}

function loginName({ user, password }: Credentials): string {
  return password === undefined ? '' : `${user.length} ${user} ${nameOf(password)}`;
}
