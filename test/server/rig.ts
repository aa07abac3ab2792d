/** Nodes over simulated seams, in virtual time, and a client that sends bytes and collects what comes back. */

import { SimClock } from '../../sim/env/clock.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import { Endpoint } from '../../sim/env/network/endpoint.ts';
import { SimNetwork } from '../../sim/env/network.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { simSecrets } from '../../sim/env/secrets.ts';
import { Trace } from '../../sim/env/trace.ts';
import { assert } from '../../src/base/assert.ts';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { concatBytes, fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { silentLogger } from '../../src/io/logger.ts';
import type { Address, Connection, ConnectionHandler, Network } from '../../src/io/network.ts';
import { Node, type NodeOptions } from '../../src/server/node/node.ts';

const PORT = 9000;

export interface TestMachine {
  readonly id: number;
  readonly disk: SimDisk;
  readonly process: SimProcess;
  /** The clock of the latest process. */
  clock: SimClock;
  node: Node | null;
  failure: Error | null;
}

export class ServerRig {
  readonly scheduler = new Scheduler();
  readonly machines: TestMachine[] = [];
  readonly network: SimNetwork;
  readonly #random: SimRandom;
  /** The events of the network and the disks. */
  readonly trace: Trace;
  readonly #members: Address[];
  readonly #options: Partial<NodeOptions>;
  readonly #client: Network;
  readonly #clockOffsetsMs: readonly number[];
  #boots = 0;

  /** @param clockOffsetsMs How far each node's clock is ahead. Default: 0. */
  constructor(nodes: number, options: Partial<NodeOptions> = {}, clockOffsetsMs: readonly number[] = []) {
    const { scheduler } = this;
    const trace = new Trace();
    this.#options = options;
    this.#clockOffsetsMs = clockOffsetsMs;
    this.#random = new SimRandom('server');
    this.network = new SimNetwork({ scheduler, random: this.#random.fork('network'), trace, faults: {} });
    this.#client = this.network.attach(new SimProcess('client', scheduler), 'client');
    this.trace = trace;
    this.#members = Array.from({ length: nodes }, (_node, at) => ({ host: `node${at + 1}`, port: PORT }));
    for (let id = 1; id <= nodes; id++) this.#addMachine(id);
    for (const machine of this.machines) this.boot(machine.id);
  }

  #addMachine(id: number): void {
    const { scheduler } = this;
    const random = this.#random.fork(`disk${id}`);
    const disk = new SimDisk({ scheduler, random, trace: this.trace, faults: { poisonViews: true } });
    const process = new SimProcess(`node${id}`, scheduler);
    this.machines.push({ id, disk, process, clock: this.#makeClock(id, process), node: null, failure: null });
  }

  #makeClock(id: number, process: SimProcess): SimClock {
    const offsetMs = this.#clockOffsetsMs[id - 1] ?? 0;
    return new SimClock(this.scheduler, process, { offsetMs, driftPpm: 0 });
  }

  /** Starts a new node with an empty disk. The group must already list it as `node<id>` with this identity. */
  join(identity: number, options: Partial<NodeOptions> = {}): void {
    const id = this.machines.length + 1;
    this.#addMachine(id);
    this.bootWith(id, options, identity);
  }

  machine(id: number): TestMachine {
    const machine = this.machines[id - 1];
    if (machine === undefined) throw new Error(`no machine ${id}`);
    return machine;
  }

  /** @param identity The identity of the data directory. */
  boot(id: number, identity = id): void {
    this.bootWith(id, {}, identity);
  }

  /** Like `boot`, with extra options. */
  bootWith(id: number, options: Partial<NodeOptions>, identity = id): void {
    const machine = this.machine(id);
    const { process, disk } = machine;
    machine.failure = null;
    machine.clock = this.#makeClock(id, process);
    Node.open(
      {
        id,
        ...this.#membershipOf(id, identity),
        directory: '/data',
        disk: disk.attach(process),
        clock: machine.clock,
        network: this.network.attach(process, `node${id}`),
        random: this.#random.fork(`boot${++this.#boots}`),
        secrets: simSecrets(machine.clock, this.#random.fork(`secrets${this.#boots}`)),
        logger: silentLogger,
        onFailure: (error) => {
          machine.failure = error;
        },
        ...this.#options,
        ...options,
      },
      (outcome) => {
        if (outcome.ok) machine.node = outcome.value;
        else machine.failure = outcome.error;
      },
    );
  }

  #membershipOf(
    id: number,
    identity: number,
  ): Pick<NodeOptions, 'members' | 'listen' | 'cluster' | 'identity'> {
    if (id <= this.#members.length) return { members: this.#members, identity };
    const cluster = Number(this.machine(1).node?.status().cluster);
    return { members: [], listen: { host: `node${id}`, port: PORT }, cluster, identity };
  }

  crash(id: number): void {
    const machine = this.machine(id);
    machine.node = null;
    machine.process.crash();
    machine.disk.crash();
    machine.process.restart();
  }

  /** Ends the node's process. The machine keeps running, so unsynced writes survive. */
  kill(id: number): void {
    const machine = this.machine(id);
    machine.node = null;
    machine.process.crash();
    machine.process.restart();
  }

  run(ms: number): void {
    this.scheduler.runUntil(this.scheduler.nowUs + ms * 1000);
  }

  leader(): number {
    for (let waited = 0; waited < 100; waited++) {
      const leader = this.machines.find(({ node }) => node?.replica.isLeader === true);
      if (leader !== undefined) return leader.id;
      this.run(100);
    }
    throw new Error('no leader');
  }

  dial(id: number, handler: ConnectionHandler): Connection {
    return this.#client.connect({ host: `node${id}`, port: PORT }, handler);
  }

  /** @param id A node's, or the name of another host. */
  connect(id: number | string, port = PORT): TestClient {
    return new TestClient(this, this.#client, { host: typeof id === 'string' ? id : `node${id}`, port });
  }
}

export class TestClient {
  readonly #rig: ServerRig;
  readonly connection: Connection;
  #received: Uint8Array[] = [];
  /** The connection was accepted. */
  isOpened = false;
  isClosed = false;

  constructor(rig: ServerRig, network: Network, address: { host: string; port: number }) {
    this.#rig = rig;
    this.connection = network.connect(address, {
      onOpen: () => {
        this.isOpened = true;
      },
      onData: (bytes) => {
        this.#received.push(bytes.slice());
      },
      onEnd: () => {
        this.isClosed = true;
      },
      onClose: () => {
        this.isClosed = true;
      },
    });
  }

  send(bytes: string | Uint8Array): void {
    this.connection.write(typeof bytes === 'string' ? utf8(bytes) : bytes);
  }

  /** Sends, lets time pass, and returns the bytes received meanwhile. */
  ask(bytes: string | Uint8Array, ms = 500): string {
    this.send(bytes);
    this.#rig.run(ms);
    return this.take();
  }

  /** Like `ask`, but returns as soon as the reply arrives. */
  askUntilAnswered(bytes: string): string {
    return fromUtf8(this.askForBytes(bytes));
  }

  /** Like `askUntilAnswered`, for a binary reply. */
  askForBytes(bytes: string | Uint8Array): Uint8Array {
    this.send(bytes);
    const isWhole = (): boolean => {
      const reader = new ReplyReader();
      for (const piece of this.#received) reader.push(piece);
      return reader.next() !== null;
    };
    for (let ms = 0; !isWhole() && !this.isClosed && ms < 20_000; ms++) this.#rig.run(1);
    return concatBytes(this.#received.splice(0));
  }

  take(): string {
    const text = fromUtf8(concatBytes(this.#received));
    this.#received = [];
    return text;
  }

  end(): void {
    this.connection.close();
  }

  /** Ends the client's output, and keeps reading. */
  endSending(): void {
    assert(this.connection instanceof Endpoint, 'the connection is simulated');
    this.connection.endSending();
  }
}
