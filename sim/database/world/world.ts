/**
 * A simulated world: machines that run the production code, their network, clients, and the checks after each event.
 * It is drawn from a seed or replays a scenario. `run.ts` takes it through its phases.
 */

import { type RareProbe, setRareProbe } from '../../../src/base/rare.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { setWitness } from '../../../src/base/witness.ts';
import type { Address, Network } from '../../../src/io/network.ts';
import { History, type Operation } from '../../check/history.ts';
import { SimNetwork } from '../../env/network.ts';
import { SimProcess } from '../../env/process.ts';
import { SimRandom } from '../../env/random.ts';
import { Scheduler } from '../../env/scheduler.ts';
import { Trace } from '../../env/trace.ts';
import type { Probe } from '../../report/probe.ts';
import { FinalCheck } from './checks/final_check.ts';
import { HistoryWatch } from './checks/history_watch.ts';
import type { Invariants } from './checks/invariants.ts';
import { PowerCutWatch } from './checks/power_cut_watch.ts';
import { RaftGroups } from './checks/raft_groups.ts';
import type { SimClient } from './clients/client.ts';
import type { Batch } from './clients/workload.ts';
import { drawOptions } from './draw_options.ts';
import { Atlas } from './faults/atlas.ts';
import { describeFault, type FaultAction, hostOf, isFault, type TimedFault } from './faults/faults.ts';
import { applyFault } from './faults/inject.ts';
import { Lifecycle } from './lifecycle.ts';
import { type Machine, makeMachine } from './machine.ts';
import { makeClients } from './make_clients.ts';
import { Members, PORT } from './members.ts';
import { Operator } from './operator.ts';
import type { WorldOptions } from './options.ts';
import { Phases } from './phases.ts';
import { profileOfSeed } from './profiles/all.ts';
import type { Failure, RunResult } from './result.ts';
import { type ClientRequest, SCENARIO_FORMAT, type Scenario } from './scenario.ts';
import type { WorldState } from './state.ts';

const US_PER_MS = 1000;
/** Longer storms discard their history once it is checked. */
const KEPT_STORM_MS = 60_000;
/** These marks follow large changes on disk, so they may trigger a power-cut check. */
const POWER_CUT_MARKS: ReadonlySet<string> = new Set([
  'a conflicting suffix is replaced',
  'a snapshot is installed',
  'a shard is forked from its parent',
  'a node removes its replica of a shard',
  'a tick deletes keys of another shard',
]);

/** The numbers of machines, including spares, and of clients. */
export type WorldTopology = Pick<WorldOptions, 'nodes' | 'clients'>;

export class World implements WorldState {
  readonly options: WorldOptions;
  readonly scheduler = new Scheduler();
  readonly trace = new Trace();
  readonly random: SimRandom;
  readonly network: SimNetwork;
  readonly machines: Machine[] = [];
  readonly history = new History();
  readonly historyWatch: HistoryWatch;
  #raftGroups: RaftGroups;
  #entriesBeforeRestore = 0;
  readonly atlas: Atlas;
  onElection: (node: number) => void = () => {};
  onMark: (node: number, name: string) => void = () => {};
  onBoot: (node: number) => void = () => {};
  onVote: (node: number) => void = () => {};
  readonly seed: string;
  readonly script: Scenario | null;
  readonly clients: readonly SimClient[];
  readonly #operator: Operator;
  readonly members: Members;
  readonly lifecycle: Lifecycle;
  readonly addresses: readonly Address[];
  readonly #probe: Probe | null;
  readonly #faults: TimedFault[] = [];
  readonly #batches: Batch<ClientRequest>[] = [];
  /** If true, client requests are recorded for `scenario`. */
  isRecorded = true;
  readonly marks = new Set<string>();
  readonly #maybeRandom: SimRandom;
  readonly #powerCuts: PowerCutWatch;
  readonly phases = new Phases(this);
  readonly finalCheck = new FinalCheck(this);
  readonly rareProbe: RareProbe = {
    sometimes: (name) => this.#reachMark(name),
    maybe: (name) => this.isStorm && this.#maybeRandom.chance(this.options.maybes[name] ?? 0),
  };
  isStorm = true;
  stormMs = 0;
  /** The operations that the oracle and the profile's own clients have checked. */
  otherOperations = 0;
  readonly features: (readonly string[])[] = [];
  #failure: Failure | null = null;
  crashes = 0;
  flushedAtUs = -1;

  /**
   * @param script The scenario to replay, or null to draw everything from the seed.
   * @param makeProbe Creates an observer for a report, once the options are known.
   */
  constructor(
    seed: string,
    script: Scenario | null,
    onLine: ((line: string) => void) | null,
    makeProbe: ((topology: WorldTopology) => Probe) | null = null,
  ) {
    this.seed = seed;
    this.script = script;
    this.trace.onLine = onLine;
    const noise = script?.noise ?? 0;
    this.random = new SimRandom(noise === 0 ? seed : `${seed}#${noise}`);
    this.#maybeRandom = this.random.fork('maybe');
    this.#powerCuts = new PowerCutWatch(this, this.random.fork('power cut'));
    this.options = script?.options ?? drawWorld(seed, this.random.fork('options'));
    const { nodes, spares, clients, profileClients = 0, audit } = this.options;
    this.#probe =
      makeProbe === null
        ? null
        : makeProbe({
            nodes: nodes + spares,
            clients: clients + profileClients + (audit?.clients ?? 0) + (audit?.drivers ?? 0),
          });
    this.#connectProbe();
    this.members = new Members(this, nodes, spares);
    this.atlas = new Atlas({
      machines: nodes,
      spares,
      mode: this.options.damage,
      random: this.random.fork('atlas'),
      filesOf: (machine) => this.machine(machine).disk.files(),
    });
    this.network = this.#makeNetwork();
    this.addresses = Array.from({ length: nodes + spares }, (_none, at) => ({
      host: hostOf(at + 1),
      port: PORT,
    }));
    this.lifecycle = new Lifecycle(this, {
      powerCuts: this.#powerCuts,
      founders: this.addresses.slice(0, nodes),
      probe: this.#probe,
      onLine,
    });
    for (let id = 1; id <= nodes + spares; id++) this.machines.push(this.#makeMachine(id));
    this.#raftGroups = this.#followGroups(this.machines);
    this.historyWatch = new HistoryWatch({
      history: this.history,
      invariants: this.invariants,
      workload: this.options.workload,
    });
    // A spare stays off until the operator starts it.
    for (const { process } of this.machines.slice(nodes)) process.crash();
    this.#operator = new Operator(this);
    this.clients = makeClients(this, {
      script,
      historyWatch: this.historyWatch,
      stormMs: () => this.stormMs,
    });
    this.scheduler.afterEach = () => {
      this.#checkInvariants();
      this.finalCheck.look();
    };
  }

  /** Those of the first group. */
  get invariants(): Invariants {
    return this.#raftGroups.first;
  }

  get isScripted(): boolean {
    return this.script !== null;
  }

  /** A command of the operator has no answer yet. */
  get isOperating(): boolean {
    return this.#operator.isWaiting;
  }

  /** The number of faults and of their ends so far. */
  get injected(): number {
    return this.#faults.length;
  }

  get failed(): boolean {
    return this.#failure !== null;
  }

  get failure(): Failure | null {
    return this.#failure;
  }

  machine(id: number): Machine {
    return this.machines[id - 1];
  }

  onRestored(machines: readonly Machine[]): void {
    const { areValuesUnique } = this.invariants;
    this.#entriesBeforeRestore += this.#raftGroups.entries;
    this.#raftGroups = this.#followGroups(machines);
    this.invariants.areValuesUnique = areValuesUnique;
  }

  leader(): number | null {
    let leader: number | null = null;
    let term = 0;
    for (const { id, node } of this.machines) {
      if (node === null || !node.replica.isLeader || node.replica.raft.term <= term) continue;
      leader = id;
      term = node.replica.raft.term;
    }
    return leader;
  }

  note(label: string, a = 0, b = 0): void {
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.event(label, a, b);
  }

  fail(check: string, message: string): void {
    this.#failure ??= { check, message };
  }

  inject(action: FaultAction): void {
    this.#faults.push({ atUs: this.scheduler.nowUs, ...action });
    this.#probe?.onFault(action);
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.named('stroke', describeFault(action));
    this.members.onFault(action);
    applyFault(this, action);
  }

  record(batch: Batch<ClientRequest>): void {
    if (this.isRecorded) this.#batches.push(batch);
  }

  batchesOf<Request extends ClientRequest>(client: number): Batch<Request>[] | null {
    const batches = this.script?.batches.filter((batch) => batch.client === client);
    return (batches as Batch<Request>[] | undefined) ?? null;
  }

  attachOutside(name: string): Network {
    return this.network.attach(new SimProcess(name, this.scheduler), name);
  }

  operate(node: number, text: string, onAnswer?: (answer: string) => void): void {
    this.#operator.send(node, text, onAnswer);
  }

  /** Runs the task while the product's marks, rare paths and sizes are those of this world. */
  enter(task: () => void): void {
    this.history.isKept = this.#probe !== null || this.stormMs <= KEPT_STORM_MS;
    setRareProbe(this.rareProbe);
    setTinySizes(this.options.tinySizes);
    try {
      task();
    } finally {
      setRareProbe(null);
      setWitness(null);
      setTinySizes([]);
    }
  }

  result(): RunResult {
    return {
      seed: this.seed,
      failure: this.#failure,
      simulatedSeconds: this.scheduler.nowUs / 1e6,
      events: this.trace.count,
      operations: this.history.count + this.otherOperations,
      operationsHeldMax: this.historyWatch.peak,
      wholeChecks: this.finalCheck.wholeChecks,
      undecided: !this.failed && this.finalCheck.isUndecided ? 1 : 0,
      faults: this.#faults.filter(isFault).length,
      crashes: this.crashes,
      elections: this.invariants.elections,
      entries: this.#entriesBeforeRestore + this.#raftGroups.entries,
      marks: [...this.marks].sort(),
      injuries: this.machines.reduce((sum, { id }) => sum + this.atlas.injuries(id).length, 0),
      machinesLost: this.machines.filter(({ id }) => this.atlas.isDownForGood(id)).length,
      waited: this.phases.waited ? 1 : 0,
      hash: this.trace.hash(),
      features: this.features,
    };
  }

  /** The run so far, as a scenario. */
  scenario(stormMs: number): Scenario {
    return {
      format: SCENARIO_FORMAT,
      seed: this.seed,
      noise: this.script?.noise ?? 0,
      options: this.options,
      stormMs: this.stormMs || stormMs,
      strokes: this.#faults,
      batches: this.#batches,
    };
  }

  advance(ms: number): void {
    const end = this.scheduler.nowUs + ms * US_PER_MS;
    while (this.#failure === null && this.scheduler.nowUs < end && this.scheduler.stepUntil(end)) {
      // Each step checks the invariants; a failure ends the run at the event that caused it.
    }
  }

  #connectProbe(): void {
    const probe = this.#probe;
    if (probe === null) return;
    probe.onStart(() => this.scheduler.nowUs);
    this.trace.probe = probe;
    this.history.onGivenUp = (operation, outcome) => probe.onGivenUp(operation, outcome);
  }

  readonly onOffending = (operations: readonly Operation[]): void => this.#probe?.onOffending(operations);

  inService(): Machine[] {
    return this.machines.filter(({ id }) => this.members.isMember(id) && !this.atlas.isDownForGood(id));
  }

  #followGroups(machines: readonly Machine[]): RaftGroups {
    const groups = new RaftGroups(this, machines);
    // The operator, the nemesis and the power cuts know a node by the id of its machine.
    if (machines.some(({ id }, at) => id !== at + 1)) return groups;
    groups.first.onConfiguration = (...committed) => this.members.onCommitted(...committed);
    groups.first.onVote = (node) => {
      this.#powerCuts.consider(this.machine(node));
      this.onVote(node);
    };
    groups.first.onElection = (node) => {
      this.#powerCuts.consider(this.machine(node));
      this.onElection(node);
    };
    return groups;
  }

  #makeNetwork(): SimNetwork {
    const { surroundings } = this.options;
    return new SimNetwork({
      scheduler: this.scheduler,
      random: this.random.fork('network'),
      trace: this.trace,
      probe: this.#probe,
      faults: {
        latencyUs: { min: 50, max: Math.max(200, surroundings.networkDelayMsMax * US_PER_MS) },
        longTailPermille: surroundings.longTailPermille,
        fragmentPermille: surroundings.fragmentPermille,
        bitFlipPerMillion: surroundings.bitFlipPerMillion,
        mayFlip: (from, to) => from.startsWith('node') && to.startsWith('node'),
        checkMutation: surroundings.ownership === 'watched',
      },
    });
  }

  #makeMachine(id: number): Machine {
    const { scheduler, random, trace, options } = this;
    return makeMachine({
      id,
      scheduler,
      random,
      trace,
      surroundings: options.surroundings,
      onInjury: (machine, injury) => {
        if (!machine.isChecked) return;
        this.atlas.book(id, injury);
        this.lifecycle.abortUnsafeStart(machine);
        // After a failed sync, the node must not consider the data durable.
        if (injury.kind === 'failed-sync') this.#powerCuts.attempt(machine);
      },
      onPanic: (_machine, error) => this.fail('panic', `node ${id}: ${error.stack ?? error.message}`),
      onCrashInside: (machine) => this.lifecycle.crash(machine),
    });
  }

  #reachMark(name: string): void {
    this.marks.add(name);
    if (!this.isStorm) return;
    for (const machine of this.machines) {
      if (!machine.process.isRunning) continue;
      if (name === 'a damaged table is put aside') this.lifecycle.checkTables(machine);
      if (POWER_CUT_MARKS.has(name)) this.#powerCuts.consider(machine);
      this.onMark(machine.id, name);
    }
  }

  #checkInvariants(): void {
    try {
      for (const machine of this.machines) {
        if (!machine.process.hasRun) continue;
        machine.process.hasRun = false;
        if (machine.node === null) continue;
        this.#probe?.onNode(machine.id, machine.node);
        if (machine.isChecked) this.#raftGroups.check(machine);
      }
    } catch (error) {
      this.fail('invariant', error instanceof Error ? error.message : String(error));
    }
  }
}

function drawWorld(seed: string, random: SimRandom): WorldOptions {
  const general = drawOptions(random);
  const profile = profileOfSeed(seed);
  return profile === undefined
    ? general
    : { ...profile.options(general, random.fork('profile')), profile: profile.name };
}
