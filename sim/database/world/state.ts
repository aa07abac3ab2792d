/** The view that phases, faults, checks and profiles have of the world. `world.ts` implements it. */

import type { RareProbe } from '../../../src/base/rare.ts';
import type { LogFields } from '../../../src/io/logger.ts';
import type { Address, Network } from '../../../src/io/network.ts';
import type { Node, NodeOptions } from '../../../src/server/node/node.ts';
import type { History } from '../../check/history.ts';
import type { CrashShapes } from '../../env/disk.ts';
import type { SimNetwork } from '../../env/network.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Scheduler } from '../../env/scheduler.ts';
import type { Trace } from '../../env/trace.ts';
import type { Settings } from './checks/power_cut.ts';
import type { SimClient } from './clients/client.ts';
import type { ClientRequest } from './clients/client_request.ts';
import type { Batch } from './clients/workload.ts';
import type { FaultAction } from './faults/faults.ts';
import type { Machine } from './machine.ts';
import type { Members, MembersWorld } from './members.ts';

/** A profile replaces these to configure and observe the nodes. */
export interface NodeHooks {
  /** Overrides the world's options, at each start of a node. */
  options: (machine: Machine) => Partial<NodeOptions>;
  onOpen: (machine: Machine, node: Node) => void;
  /** By default, a report of diverged replicas fails the run. */
  onLog: (machine: Machine, event: string, fields: LogFields) => void;
  /** Gets the events of the levels `warn` and `error`. */
  onWarning?: NodeHooks['onLog'] | undefined;
  /** A node has stopped with an error, or failed to start. By default, the run fails unless a disk fault explains it. */
  onStop?: ((machine: Machine, error: Error) => void) | undefined;
}

/** Starts and ends the nodes' processes; see `lifecycle.ts`. */
export interface NodeControl {
  readonly hooks: NodeHooks;
  boot(machine: Machine): void;
  crash(machine: Machine, shapes?: CrashShapes): void;
  kill(machine: Machine): void;
  stopInOrder(machine: Machine): void;
  settings(id: number): Settings;
  onNodeError(machine: Machine, check: string, what: string, error: Error): void;
}

export interface WorldState extends MembersWorld {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  readonly stormMs: number;
  readonly random: SimRandom;
  readonly network: SimNetwork;
  /** The addresses of all machines, including spares. */
  readonly addresses: readonly Address[];
  readonly history: History;
  readonly clients: readonly SimClient[];
  readonly members: Members;
  readonly lifecycle: NodeControl;
  readonly rareProbe: RareProbe;
  /** True if the world replays a scenario. */
  readonly isScripted: boolean;
  readonly failed: boolean;
  /** Counts crashes and kills. */
  crashes: number;
  /** When a client's FLUSHALL last took effect. That may be in the calm, if the client has left without an answer. */
  flushedAtUs: number;
  /** The nemesis sets these four hooks to aim its faults. */
  onElection: (node: number) => void;
  onMark: (node: number, name: string) => void;
  onBoot: (node: number) => void;
  onVote: (node: number) => void;
  machine(id: number): Machine;
  /** The members' machines, except those that are down permanently. */
  inService(): Machine[];
  /** These machines start a new cluster from a backup, with a history of its own. No node of the old one may run any more. */
  onRestored(machines: readonly Machine[]): void;
  /** Adds an event to the trace. */
  note(label: string, a?: number, b?: number): void;
  /** Applies a fault now and records it for the scenario. */
  inject(action: FaultAction): void;
  /** Records a client's requests for the scenario. */
  record(batch: Batch<ClientRequest>): void;
  /** The requests that the scenario has for this client, or null if the world draws them. */
  batchesOf<Request extends ClientRequest>(client: number): Batch<Request>[] | null;
  /** Connects a new process, outside the machines, to the network. */
  attachOutside(name: string): Network;
  /** Runs events for `ms`, or until a check fails. */
  advance(ms: number): void;
}
