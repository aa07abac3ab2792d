/**
 * A few nodes on a simulated network, which a trial starts, crashes and cuts off. By default, the first failure or panic of
 * a node ends the trial.
 */

import { silentLogger } from '../../../src/io/logger.ts';
import type { Address, Network } from '../../../src/io/network.ts';
import { Node, type NodeOptions } from '../../../src/server/node.ts';
import { SimClock } from '../../env/clock.ts';
import { SimDisk } from '../../env/disk.ts';
import { SimNetwork } from '../../env/network.ts';
import { SimProcess } from '../../env/process.ts';
import type { SimRandom } from '../../env/random.ts';
import { Scheduler } from '../../env/scheduler.ts';
import { simSecrets } from '../../env/secrets.ts';
import { Trace } from '../../env/trace.ts';
import type { Invariants } from '../../world/checks/invariants.ts';

export const NODE_PORT = 9000;
const TIMING = { heartbeatMs: 30, electionTimeoutMs: 150 };
const US_PER_MS = 1000;
/** These sizes are small, because allocating and copying at starts and crashes dominates a short trial. */
const LOG = { segmentBytes: 1 << 14, cacheBytes: 1 << 14 };
const MEMTABLE_BYTES = 1 << 15;

export interface GroupMachine {
  readonly id: number;
  readonly host: string;
  readonly disk: SimDisk;
  readonly process: SimProcess;
  readonly clock: SimClock;
  /** Null while the node is down or starting. */
  node: Node | null;
  /** True from the start of the process, before `node` is set. */
  isUp: boolean;
}

export interface NodeGroupOptions {
  readonly random: SimRandom;
  /** The number of machines. Their ids start at 1. */
  readonly machines: number;
  /** The first `founders` machines found the cluster. Default: all. */
  readonly founders?: number;
  readonly networkFaults?: ConstructorParameters<typeof SimNetwork>[0]['faults'];
  /** Extra node options, requested at each start. */
  readonly nodeOptions: (machine: GroupMachine) => Partial<NodeOptions>;
  /** Called when a node fails, panics or cannot open. Default: the trial fails. */
  readonly onFailure?: (machine: GroupMachine, error: Error) => void;
  /** A node has opened. */
  readonly onOpen?: (machine: GroupMachine, node: Node) => void;
}

export class NodeGroup {
  readonly scheduler = new Scheduler();
  readonly network: SimNetwork;
  readonly machines: readonly GroupMachine[];
  /** The founders' addresses. */
  readonly members: readonly Address[];
  readonly #options: NodeGroupOptions;
  #boots = 0;
  #failure: Error | null = null;

  constructor(options: NodeGroupOptions) {
    this.#options = options;
    const { random, machines, founders = machines, networkFaults = {} } = options;
    const { scheduler } = this;
    const trace = new Trace();
    this.network = new SimNetwork({
      scheduler,
      random: random.fork('network'),
      trace,
      faults: networkFaults,
    });
    this.machines = Array.from({ length: machines }, (_none, at) => this.#makeMachine(at + 1, trace));
    this.members = this.machines.slice(0, founders).map(({ host }) => ({ host, port: NODE_PORT }));
  }

  get nowMs(): number {
    return this.scheduler.nowUs / US_PER_MS;
  }

  /** The leader with the highest term. */
  get leader(): Node | null {
    let leader: Node | null = null;
    for (const { node } of this.machines) {
      if (node?.replica.isLeader !== true) continue;
      if (leader === null || node.replica.raft.term > leader.replica.raft.term) leader = node;
    }
    return leader;
  }

  /** The hosts of the open nodes. */
  get hosts(): string[] {
    return this.machines.filter(({ node }) => node !== null).map(({ host }) => host);
  }

  /** Connects a new process, outside the machines, to the network. */
  attachOutside(name: string): Network {
    return this.network.attach(new SimProcess(name, this.scheduler), name);
  }

  /** Makes the next `advance` throw this error. Only the first error is kept. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  /** @throws Error the first failure of a node or check. */
  advance(ms: number): void {
    this.scheduler.runUntil(this.scheduler.nowUs + ms * US_PER_MS);
    if (this.#failure !== null) throw this.#failure;
  }

  /**
   * Like `advance`, but checks the invariants after each event.
   * @param isChecked Selects the nodes to check. Default: all.
   */
  advanceChecked(
    ms: number,
    invariants: Invariants,
    isChecked: (machine: GroupMachine) => boolean = () => true,
  ): void {
    const until = this.scheduler.nowUs + ms * US_PER_MS;
    while (this.scheduler.stepUntil(until)) {
      for (const machine of this.machines) {
        const { id, node, process } = machine;
        if (node === null || !process.hasRun) continue;
        process.hasRun = false;
        if (isChecked(machine)) invariants.check(id, node);
      }
      if (this.#failure !== null) throw this.#failure;
    }
  }

  boot(machine: GroupMachine): void {
    machine.isUp = true;
    const { id, disk, process, clock, host } = machine;
    const { random, nodeOptions, onOpen } = this.#options;
    const fail = (error: Error): void => this.#onFailure(machine, error);
    const { store, ...rest } = nodeOptions(machine);
    process.run(() => {
      Node.open(
        {
          id,
          members: this.members,
          directory: '/data',
          disk: disk.attach(process),
          clock,
          network: this.network.attach(process, host),
          random: random.fork(`boot${++this.#boots}`),
          secrets: simSecrets(clock, random.fork(`secrets${this.#boots}`)),
          logger: silentLogger,
          timing: TIMING,
          timeouts: { noLeaderMs: 600, answerMs: 1000 },
          log: LOG,
          ...rest,
          store: { memtableBytes: MEMTABLE_BYTES, ...store },
          onFailure: fail,
        },
        (outcome) => {
          if (!outcome.ok) {
            fail(outcome.error);
            return;
          }
          machine.node = outcome.value;
          onOpen?.(machine, outcome.value);
        },
      );
    });
  }

  /** Cuts the machine's power, unless it is already down. */
  crash(machine: GroupMachine): void {
    if (!machine.isUp) return;
    this.markDown(machine);
    machine.process.crash();
    machine.disk.crash();
    machine.process.restart();
  }

  /** Records that the node has stopped by itself. */
  markDown(machine: GroupMachine): void {
    machine.isUp = false;
    machine.node = null;
  }

  /** Blocks all routes between this machine and the others, until `network.healAll`. */
  cutOff({ host }: GroupMachine): void {
    for (const other of this.machines) {
      if (other.host === host) continue;
      this.network.block(other.host, host);
      this.network.block(host, other.host);
    }
  }

  #makeMachine(id: number, trace: Trace): GroupMachine {
    const { scheduler } = this;
    const random = this.#options.random.fork(`machine${id}`);
    const process = new SimProcess(`node${id}`, scheduler);
    const disk = new SimDisk({ scheduler, random: random.fork('disk'), trace, faults: {} });
    const clock = new SimClock(scheduler, process, { offsetMs: random.below(10_000), driftPpm: 0 });
    const machine = { id, host: `node${id}`, disk, process, clock, node: null, isUp: false };
    process.onPanic = (error) => this.#onFailure(machine, error);
    return machine;
  }

  #onFailure(machine: GroupMachine, error: Error): void {
    const { onFailure } = this.#options;
    if (onFailure === undefined) this.fail(error);
    else onFailure(machine, error);
  }
}
