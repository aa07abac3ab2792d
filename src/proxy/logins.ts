/**
 * The proxy's connections to the cluster. The proxy has no user of its own: for each user and password that its clients give, it
 * runs one driver engine, and the nodes check every command against that user's rights.
 */

import { type Address, formatAddress } from '../base/address.ts';
import { DriverError, type Failure } from '../client/driver/driver_error.ts';
import { Engine } from '../client/driver/engine/engine.ts';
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
  /** Its nodes are replaced when their cluster names a successor. */
  #options: ProxyOptions;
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
      [...this.#options.nodes, ...this.#reached].map((one) => [formatAddress(one), one]),
    );
    const login = { ...credentials, clientName: 'envelopedb-proxy', relays: true } as const;
    const options = { addresses: [...addresses.values()], login, sessionIdleMs: 0, onMove: this.#onMove };
    return new Engine(purpose === 'commands' ? { ...options, isEager: true } : options, this.#options);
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

  readonly #onMove = (successor: readonly Address[]): void => {
    const [known, nodes] = [this.#options.nodes, successor].map((list) => list.map(formatAddress).join());
    if (nodes !== known) this.#options.logger.log('warn', 'cluster-moved', { nodes });
    this.#options = { ...this.#options, nodes: successor };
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

function loginName({ user, password }: Credentials): string {
  return password === undefined ? '' : `${user.length} ${user} ${nameOf(password)}`;
}
