/**
 * A simulated network between named hosts. Processes use it through `attach`. The simulation uses the other methods to
 * partition it and to break connections.
 *
 * - `network/channel.ts`: one direction of a connection: latency, order, blocking and loss
 * - `network/endpoint.ts`: one side of a connection: windows, buffers, callbacks and closing
 * - `network/link.ts`: a whole connection: connecting and breaking
 * - `network/faults.ts`: fault rates
 *
 * A receiver always sees a prefix of the written bytes, and nothing after the connection breaks.
 */
import type { Address, Connection, ConnectionHandler, Listener, Network } from '../../src/io/network.ts';
import type { BlockedState } from './network/channel.ts';
import { SimNetworkError } from './network/endpoint.ts';
import type { NetworkFaults } from './network/faults.ts';
import { type Acceptor, Link, type LinkOwner } from './network/link.ts';
import { Weather } from './network/weather.ts';
import type { NetworkProbe } from './probes.ts';
import { SimCrash, type SimProcess } from './process.ts';
import type { SimRandom } from './random.ts';
import type { Scheduler } from './scheduler.ts';
import type { Trace } from './trace.ts';

export type { NetworkFaults } from './network/faults.ts';

export interface SimNetworkOptions {
  readonly scheduler: Scheduler;
  readonly random: SimRandom;
  readonly trace: Trace;
  /** Omitted faults take their values from `NO_NETWORK_FAULTS`. */
  readonly faults: Partial<NetworkFaults>;
  /** Observes every send and its outcome. Optional. */
  readonly probe?: NetworkProbe | null;
}

const FREE_PORT_MIN = 49_152;

export class SimNetwork implements LinkOwner {
  /** Called just before a packet with data arrives, so that a fault can hit exactly that one. */
  onPacket: LinkOwner['onPacket'] = null;
  /** Nodes in protected mode refuse these hosts. All others count as their own machine. */
  readonly foreignHosts = new Set<string>();
  /** A firewall refuses the new connections on these routes, each as `from>to`. The other side can still dial. */
  readonly refusedRoutes = new Set<string>();
  /** `unblock` and `healAll` leave these routes as they are. */
  readonly heldRoutes = new Set<string>();
  readonly #weather: Weather;
  /** By `host:port`. */
  readonly #listeners = new Map<string, SimListener>();
  readonly #links = new Set<Link>();
  /** The blocked routes, as `from>to`. */
  readonly #blocked = new Set<string>();
  #connections = 0;
  #nextPort = FREE_PORT_MIN;

  constructor(options: SimNetworkOptions) {
    this.#weather = new Weather(options.scheduler, options.random, options.trace, options.faults);
    this.#weather.probe = options.probe ?? null;
  }

  /** Returns a `Network` for a process on `host`. It works until the process next exits or crashes. */
  attach(process: SimProcess, host: string): Network {
    return new AttachedNetwork(this, this.#weather.scheduler, process, host);
  }

  /** Changes some faults from now on. */
  setFaults(faults: Partial<NetworkFaults>): void {
    this.#weather.faults = { ...this.#weather.faults, ...faults };
  }

  /** Blocks traffic in one direction only. Idempotent. */
  block(fromHost: string, toHost: string): void {
    const route = `${fromHost}>${toHost}`;
    if (this.#blocked.has(route)) return;
    this.#blocked.add(route);
    this.#weather.event(`block ${route}`, 0, 0);
    for (const link of this.#links) {
      for (const channel of link.channels) if (channel.route === route) channel.block();
    }
  }

  unblock(fromHost: string, toHost: string): void {
    const route = `${fromHost}>${toHost}`;
    if (this.heldRoutes.has(route) || !this.#blocked.delete(route)) return;
    this.#weather.event(`unblock ${route}`, 0, 0);
    for (const link of this.#links) {
      for (const channel of link.channels) if (channel.route === route) channel.unblock();
    }
  }

  /** Packets sent from now on take `us` longer, in one direction only. */
  delay(fromHost: string, toHost: string, us: number): void {
    this.#weather.delaysUs.set(`${fromHost}>${toHost}`, us);
  }

  /** Ends all blocks and delays. Packets in flight keep their delay. */
  healAll(): void {
    this.#weather.delaysUs.clear();
    for (const route of [...this.#blocked]) {
      const [fromHost, toHost] = route.split('>');
      this.unblock(fromHost, toHost);
    }
  }

  /** Breaks every connection between the two hosts. */
  resetConnections(hostA: string, hostB: string): void {
    for (const link of [...this.#links]) if (link.joins(hostA, hostB)) link.reset();
  }

  /** Like `resetConnections`, but the side that accepted a connection sees only that its input ends. */
  hangUpConnections(hostA: string, hostB: string): void {
    for (const link of this.#links) if (link.joins(hostA, hostB)) link.hangUp();
  }

  /** Sends a probe of TCP keep-alive on each connection of the process. */
  probeFrom(process: SimProcess): void {
    for (const link of this.#links) link.probeFrom(process);
  }

  /** The number of connections that have at least one open side. */
  get size(): number {
    return this.#links.size;
  }

  /** Those connections, oldest first. */
  get links(): readonly Link[] {
    return [...this.#links];
  }

  isBlocked(from: string, to: string): BlockedState {
    return this.#blocked.size > 0 && this.#blocked.has(`${from}>${to}`) ? 'blocked' : 'free';
  }

  acceptor(host: string, port: number): Acceptor | null {
    return this.#listeners.get(`${host}:${port}`) ?? null;
  }

  onLinkGone(link: Link): void {
    this.#links.delete(link);
  }

  onProcessCrash(process: SimProcess): void {
    for (const [address, listener] of this.#listeners) {
      if (listener.process === process) this.#listeners.delete(address);
    }
    for (const link of [...this.#links]) link.onProcessCrash(process);
  }

  /** False when the address is taken. */
  addListener(host: string, port: number, listener: SimListener): boolean {
    const address = `${host}:${port}`;
    if (this.#listeners.has(address)) return false;
    this.#listeners.set(address, listener);
    return true;
  }

  removeListener(host: string, port: number, listener: SimListener): void {
    const address = `${host}:${port}`;
    if (this.#listeners.get(address) === listener) this.#listeners.delete(address);
  }

  freePort(host: string): number {
    for (;;) {
      const port = this.#nextPort++;
      if (!this.#listeners.has(`${host}:${port}`)) return port;
    }
  }

  connect(
    caller: { readonly process: SimProcess; readonly generation: number; readonly host: string },
    address: Address,
    handler: ConnectionHandler,
  ): Connection {
    const { process, generation, host } = caller;
    const number = ++this.#connections;
    const link = new Link({
      weather: this.#weather.between(host, address.host),
      owner: this,
      number,
      process,
      generation,
      fromHost: host,
      // This port is only displayed, so it need not be in the real range.
      fromPort: FREE_PORT_MIN + number,
      toHost: address.host,
      toPort:
        this.refusedRoutes.size > 0 && this.refusedRoutes.has(`${host}>${address.host}`) ? 0 : address.port,
      handler,
    });
    this.#links.add(link);
    link.start();
    return link.client;
  }
}

/** The network as a process sees it, from its start until its exit or crash. */
class AttachedNetwork implements Network {
  readonly #network: SimNetwork;
  readonly #scheduler: Scheduler;
  readonly #process: SimProcess;
  readonly #generation: number;
  readonly #host: string;

  constructor(network: SimNetwork, scheduler: Scheduler, process: SimProcess, host: string) {
    this.#network = network;
    this.#scheduler = scheduler;
    this.#process = process;
    this.#generation = process.generation;
    this.#host = host;
    process.onceCrashed(() => network.onProcessCrash(process));
  }

  listen(
    address: Address,
    onConnection: (connection: Connection) => void,
    onError: (error: Error) => void,
  ): Listener {
    this.#check();
    const listener = new SimListener(
      this.#network,
      this.#host,
      this.#process,
      this.#generation,
      onConnection,
    );
    this.#scheduler.soon(() => {
      if (listener.isClosed || this.#process.generation !== this.#generation) return;
      const error = this.#own(address.host) ? listener.start(address.port) : 'EADDRNOTAVAIL';
      if (error === null) return;
      const failure = new SimNetworkError(error, `${address.host}:${address.port}`);
      this.#process.runAs(this.#generation, () => onError(failure));
    });
    return listener;
  }

  connect(address: Address, handler: ConnectionHandler): Connection {
    this.#check();
    const host = isLoopback(address.host) ? this.#host : address.host;
    return this.#network.connect(
      { process: this.#process, generation: this.#generation, host: this.#host },
      { host, port: address.port },
      handler,
    );
  }

  #own(host: string): boolean {
    return host === this.#host || host === '0.0.0.0' || host === '::' || isLoopback(host);
  }

  #check(): void {
    if (this.#process.generation !== this.#generation) throw new SimCrash(this.#process.name);
  }
}

export class SimListener implements Listener, Acceptor {
  readonly process: SimProcess;
  readonly generation: number;
  readonly onConnection: (connection: Connection) => void;
  readonly #network: SimNetwork;
  readonly #host: string;
  #port = 0;
  #isClosed = false;

  constructor(
    network: SimNetwork,
    host: string,
    process: SimProcess,
    generation: number,
    onConnection: (connection: Connection) => void,
  ) {
    this.#network = network;
    this.#host = host;
    this.process = process;
    this.generation = generation;
    this.onConnection = onConnection;
  }

  get port(): number {
    return this.#port;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Begins to listen; returns the system's error name, or null. */
  start(port: number): string | null {
    const actual = port === 0 ? this.#network.freePort(this.#host) : port;
    if (!this.#network.addListener(this.#host, actual, this)) return 'EADDRINUSE';
    this.#port = actual;
    return null;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    if (this.#port !== 0) this.#network.removeListener(this.#host, this.#port, this);
  }
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '127.0.0.1' || host === '::1';
}
