/** The names of a lab's hosts, by the faults that may strike them. */
import type { Route } from '../../faults/fault.ts';
import { faultyPostgresHosts, postgresHosts } from '../postgres/settings.ts';
import type { LabSettings } from '../settings.ts';
import type { HostFault } from './lab_fault.ts';

export function hostNames(prefix: 'node' | 'standby' | 'machine' | 'client', count: number): string[] {
  return Array.from({ length: count }, (_none, at) => `${prefix}${at + 1}`);
}

export class Cast {
  readonly nodes: readonly string[];
  readonly standbys: readonly string[];
  readonly machines: readonly string[];
  /** Those three together. */
  readonly withDisks: readonly string[];
  readonly clients: readonly string[];
  /** These three leave out the hosts with `faults: false`. */
  readonly servers: readonly string[];
  readonly processes: readonly string[];
  readonly faulty: readonly string[];
  /** All but the operator. */
  readonly all: readonly string[];
  readonly #postgres: readonly string[];

  constructor(settings: LabSettings, { nodes, clients }: Pick<LabSettings, 'nodes' | 'clients'> = settings) {
    this.nodes = hostNames('node', nodes);
    this.machines = hostNames('machine', settings.machines);
    this.standbys = hostNames('standby', settings.standby);
    this.withDisks = [...this.nodes, ...this.standbys, ...this.machines];
    this.clients = hostNames('client', clients);
    this.#postgres = postgresHosts(settings.lab);
    this.servers = [...this.withDisks, ...faultyPostgresHosts(settings.lab)];
    this.processes = [...settings.processes].flatMap(([name, { faults }]) => (faults ? [name] : []));
    this.faulty = [...this.servers, ...this.processes, ...this.clients];
    this.all = [...this.withDisks, ...settings.processes.keys(), ...this.#postgres, ...this.clients];
  }

  /** The hosts that this one may talk to. */
  peersOf(host: string): string[] {
    return this.all.filter(
      (other) => other !== host && !(this.clients.includes(host) && this.clients.includes(other)),
    );
  }

  /** The other side of a partition. PostgreSQL has no peers, so it is cut off from its users. */
  outsideOf(inside: readonly string[]): string[] {
    const hasPostgres = inside.some((host) => this.#postgres.includes(host));
    const others = hasPostgres ? this.all : [...this.withDisks, ...this.#postgres];
    return others.filter((host) => !inside.includes(host));
  }

  partition(
    inside: readonly string[],
    outside: readonly string[] = this.outsideOf(inside),
  ): HostFault & { kind: 'cut' } {
    const routes = inside.flatMap((one) =>
      outside.flatMap((other): Route<string>[] => [
        [one, other],
        [other, one],
      ]),
    );
    return { kind: 'cut', routes };
  }

  /** The host's connections break, and it reaches nobody. */
  isolation(host: string, peers = this.peersOf(host)): HostFault {
    return { ...this.partition([host], peers), resets: true };
  }

  /** The same, but that a server still reaches the clients. */
  disconnection(host: string): HostFault {
    const isServer = [...this.withDisks, ...this.#postgres].includes(host);
    return this.isolation(
      host,
      this.peersOf(host).filter((peer) => !isServer || !this.clients.includes(peer)),
    );
  }
}

export function stall(from: string, receivers: readonly string[]): HostFault {
  return { kind: 'cut', routes: receivers.map((to) => [from, to]) };
}
