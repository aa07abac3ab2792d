/**
 * One of three nodes restarts with an empty disk under its old id, while the others crash and are cut off. The cluster must
 * refuse it and tell it why, keep all acknowledged writes, and keep serving.
 *
 * In other runs the node loses only its term and vote. It must then refuse to start, on every attempt and through power
 * cuts.
 */
import type { NodeOptions } from '../../../src/server/node.ts';
import type { SimRandom } from '../../env/random.ts';
import { CountingClient } from '../../world/checks/counting_client.ts';
import { Invariants } from '../../world/checks/invariants.ts';
import { type Mark, runTrial } from '../trial.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

const NODES = 3;
/** By this time every node knows the others' identities. */
const ACQUAINTED_MS = 900;
const STORM_MS = 2000;
const CALM_MS = 15_000;
const STEP_MS = 10;
const VOTES_ALONE_PERMILLE = 400;
/** Part of a node's error when the leader knows of entries that the node has lost. */
const HEARD_OF_ENTRIES = 'but its log ends at';
/** Longer than a node takes to start. */
const START_MS = 200;

export function tryLostDisk(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new LostDiskTrial(random).run());
}

class LostDiskTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #invariants = new Invariants(NODES);
  readonly #client: CountingClient;
  readonly #lostAtMs: number;
  readonly #losesVotesAlone: boolean;
  /** The machine whose disk was lost, once that has happened. */
  #lost: GroupMachine | null = null;
  /** The error with which that machine's node stopped. */
  #refusal: string | null = null;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: NODES,
      nodeOptions: (machine) => this.#nodeOptions(machine),
      onFailure: (machine, error) => this.#onFailure(machine, error),
    });
    this.#client = new CountingClient('a', this.#group.attachOutside('client'), random.fork('client'));
    this.#losesVotesAlone = random.fork('what is lost').chance(VOTES_ALONE_PERMILLE);
    this.#lostAtMs = random.between(ACQUAINTED_MS, STORM_MS - 300);
  }

  run(): void {
    const group = this.#group;
    for (const machine of group.machines) group.boot(machine);
    while (group.nowMs < STORM_MS) {
      this.#advance();
      if (group.nowMs > ACQUAINTED_MS) this.#fault();
      if (this.#lost === null && group.nowMs >= this.#lostAtMs) this.#lose(this.#random.pick(group.machines));
    }
    group.network.healAll();
    for (const machine of group.machines) this.#bootIfDown(machine);
    const end = group.nowMs + CALM_MS;
    const before = this.#client.acknowledged;
    while (this.#client.acknowledged <= before + 2 || this.#refusal === null) {
      if (this.#refusal === null) for (const machine of group.machines) this.#bootIfDown(machine);
      if (group.nowMs > end) throw new Error(`${CALM_MS} ms into the calm: ${this.#describe()}`);
      this.#advance();
    }
    for (const machine of group.machines) this.#bootIfDown(machine);
    for (const until = group.nowMs + START_MS; group.nowMs < until; ) this.#advance();
  }

  #nodeOptions(machine: GroupMachine): Partial<NodeOptions> {
    // A new data directory gets a new identity.
    return { identity: this.#lost === machine && !this.#losesVotesAlone ? 100 + machine.id : machine.id };
  }

  #onFailure(machine: GroupMachine, error: Error): void {
    const isRefused = error.message.includes(
      this.#losesVotesAlone ? 'could vote twice' : 'the group refuses this node',
    );
    if (machine === this.#lost && error.message.includes(HEARD_OF_ENTRIES)) {
      // The node noticed its lost entries before the cluster refused it. It must still be refused after a restart.
      this.#group.markDown(machine);
    } else if (machine === this.#lost && isRefused) {
      this.#refusal = error.message;
      this.#group.markDown(machine);
    } else this.#group.fail(error);
  }

  #advance(): void {
    // The lost disk breaks that node's durability invariants, so only the others are checked.
    this.#group.advanceChecked(STEP_MS, this.#invariants, (machine) => machine !== this.#lost);
    if (this.#lost?.node?.replica.isLeader === true) {
      throw new Error(`node ${this.#lost.id} leads, although its disk was lost`);
    }
    if (this.#losesVotesAlone && this.#lost !== null && this.#lost.node !== null)
      throw new Error(`node ${this.#lost.id} has started, although its term and vote were lost`);
    const others = this.#group.machines.filter((machine) => machine.node !== null && machine !== this.#lost);
    const hosts = others.map(({ host }) => host);
    this.#client.step(this.#group.nowMs, hosts);
    if (this.#client.problem !== null) throw new Error(this.#client.problem);
  }

  /** Starts a stopped machine, unless the cluster has refused it. */
  #bootIfDown(machine: GroupMachine): void {
    const isRefused = machine === this.#lost && this.#refusal !== null && !this.#losesVotesAlone;
    if (!machine.isUp && !isRefused) this.#group.boot(machine);
  }

  #fault(): void {
    const random = this.#random;
    const group = this.#group;
    if (random.chance(30)) group.crash(random.pick(group.machines));
    if (random.chance(20)) group.cutOff(random.pick(group.machines));
    if (random.chance(20)) group.network.healAll();
    for (const machine of group.machines) if (random.chance(60)) this.#bootIfDown(machine);
  }

  #lose(machine: GroupMachine): void {
    const { machines } = this.#group;
    // Restarting the others checks that they stored the node's identity on disk.
    if (this.#random.chance(700)) for (const other of machines) this.#group.crash(other);
    this.#group.crash(machine);
    if (this.#losesVotesAlone)
      for (const copy of ['vote-a', 'vote-b']) machine.disk.loseName(`/data/${copy}`);
    else machine.disk.wipe();
    this.#lost = machine;
    this.#group.boot(machine);
  }

  #describe(): string {
    const nodes = this.#group.machines.map((machine) => {
      const { id, node } = machine;
      const why = machine === this.#lost && this.#refusal !== null ? `: ${this.#refusal}` : '';
      if (node === null) return `${id} is down${why}`;
      return `${id} is ${node.replica.raft.role} in term ${node.replica.raft.term}`;
    });
    return `${this.#client.acknowledged} writes acknowledged; ${nodes.join('; ')}`;
  }
}
