/**
 * The cluster that the visitor breaks: a simulated world with the production nodes, two clients, the checks and a recorder.
 * An action that does not fit, such as killing a node that is down, does nothing.
 */
import type { Configuration } from '../../src/raft/configuration.ts';
import type { HostedGroup } from '../../src/server/cluster/groups/hosted_group.ts';
import { hostOf, type Route } from '../database/world/faults/faults.ts';
import type { Machine } from '../database/world/machine.ts';
import { addressOf, identityOf } from '../database/world/members.ts';
import { repeat } from '../database/world/profiles/profile.ts';
import { SCENARIO_FORMAT } from '../database/world/scenario.ts';
import { World } from '../database/world/world.ts';
import { Recorder } from '../report/recorder.ts';
import type { Action } from './actions.ts';
import { Checker } from './checker.ts';
import { Journal } from './journal.ts';
import { NODES_MAX, SHARDS_MAX } from './limits.ts';
import { type EntryView, type NodeView, type ReplicaView, replicasOf, tablesOf } from './node_view.ts';
import { Prompt } from './prompt.ts';
import { startTraffic } from './traffic.ts';
import { repairObstacle } from './troubles.ts';
import { LATENCY_US, SYNC_US, VISITOR, WORLD_OPTIONS } from './world_options.ts';

const REPAIR_CHECK_MS = 20;
const OPERATOR_RETRY_MS = 1000;
/** In thousandths of the file. A table starts with its data. */
const FLIP_POSITION = 20;

export class Cluster {
  readonly world: World;
  readonly recorder = new Recorder({ nodes: NODES_MAX, clients: VISITOR });
  readonly checker = new Checker();
  readonly journal: Journal;
  readonly prompt: Prompt;
  readonly hasBug: boolean;
  #committed: Configuration;
  #shardsWanted = 1;
  #repairObstacle: string | null = null;
  readonly #frozen = new Set<number>();
  readonly #toTear = new Set<number>();
  readonly #whenDown = new Map<number, ReplicaView[]>();

  constructor(seed: string, bug: string | null) {
    this.hasBug = bug !== null;
    const script = { seed, noise: 0, options: WORLD_OPTIONS, stormMs: 0, strokes: [], batches: [] };
    const world = new World(seed, { format: SCENARIO_FORMAT, ...script }, null, () => this.recorder);
    this.world = world;
    this.journal = new Journal(() => world.scheduler.nowUs);
    this.prompt = new Prompt(world, this.checker);
    this.#committed = world.members.committed;
    this.#connectChecks();
    world.network.setFaults({ latencyUs: LATENCY_US });
    for (const { disk } of world.machines) disk.setFaults({ syncUs: SYNC_US });
    for (const id of this.nodes()) world.lifecycle.boot(world.machine(id));
    for (let client = 1; client < VISITOR; client++)
      startTraffic(world, this.checker, client, () => this.#committed.voters);
  }

  /** The nodes that were ever started. */
  nodes(): number[] {
    return this.world.machines.map(({ id }) => id).filter((id) => this.world.members.isWanted(id));
  }

  /** The nodes that belong to the cluster now. */
  members(): number[] {
    return this.#committed.members.map(({ id }) => id);
  }

  leader(): number | null {
    return this.world.leader();
  }

  highestTerm(): number {
    return Math.max(...this.world.machines.map(({ node }) => node?.replica.raft.term ?? 0));
  }

  isRunning(id: number): boolean {
    return this.world.machine(id).process.alive;
  }

  /** True if the node has applied everything that is committed. */
  isCaughtUp(id: number): boolean {
    return this.world.machine(id).node?.replica.appliedIndex === this.world.invariants.commitIndex;
  }

  /** True if the leader has committed an entry of its term, and every member but `except` follows it. */
  isSettled(except: number | null): boolean {
    const leader = this.leader();
    const raftOf = (id: number) => this.world.machine(id).node?.replica.raft;
    if (leader === null || this.termAt(leader, raftOf(leader)?.commitIndex ?? 0) !== raftOf(leader)?.term)
      return false;
    return this.members().every((id) => id === except || raftOf(id)?.leader === leader);
  }

  /** The end of the node's log in the first group, or 0 unless the node is up. */
  lastIndex(id: number): number {
    return this.#logOf(id)?.lastIndex ?? 0;
  }

  /** The term of an entry of the first group. Null unless the node is up and has it. */
  termAt(id: number, index: number): number | null {
    const log = this.#logOf(id);
    return log === undefined || index < log.firstIndex - 1 || index > log.lastIndex
      ? null
      : log.termAt(index);
  }

  #logOf(id: number): HostedGroup['log'] | undefined {
    const { node } = this.world.machine(id);
    return [...(node?.groups.values() ?? [])].find(({ replica }) => replica === node?.replica)?.log;
  }

  isIsolated(id: number): boolean {
    const peers = this.members().filter((peer) => peer !== id);
    return peers.length > 0 && peers.every((peer) => this.isCut(id, peer));
  }

  isCut(a: number, b: number): boolean {
    return this.world.network.isBlocked(hostOf(a), hostOf(b)) === 'blocked';
  }

  get shards(): number {
    return Math.max(1, ...this.world.machines.map(({ node }) => node?.internals.shards.map.all.length ?? 0));
  }

  /** Members are added one at a time. */
  get mayAdd(): boolean {
    const { length } = this.nodes();
    return length < NODES_MAX && length === this.#committed.lastId;
  }

  get maySplit(): boolean {
    return this.shards < SHARDS_MAX && this.#shardsWanted <= this.shards;
  }

  view(id: number): NodeView {
    const { node, process } = this.world.machine(id);
    return {
      id,
      state: node !== null ? 'up' : process.alive ? 'starting' : 'down',
      replicas: node === null ? (this.#whenDown.get(id) ?? []) : replicasOf(id, node),
      tables: tablesOf(this.world, id),
      isFrozen: this.#frozen.has(id),
      willTear: this.#toTear.has(id),
    };
  }

  apply(action: Action): void {
    const named = ['node' in action ? action.node : 1, 'peer' in action ? action.peer : 1];
    if (!named.every((id) => this.nodes().includes(id))) return;
    switch (action.kind) {
      case 'add':
        this.#addMember();
        return;
      case 'split':
        this.#split();
        return;
      case 'type':
        this.prompt.type(action.node, action.text);
        return;
      case 'cut':
      case 'mend':
        this.#setLinks(action.kind === 'cut' ? 'cut' : 'join', action.node, [action.peer]);
        return;
      case 'isolate':
      case 'rejoin': {
        const peers = this.nodes().filter((id) => id !== action.node);
        this.#setLinks(action.kind === 'isolate' ? 'cut' : 'join', action.node, peers);
        return;
      }
      default:
        this.#applyToNode(action.kind, action.node);
    }
  }

  #applyToNode(kind: 'kill' | 'start' | 'tear' | 'flip' | 'freeze' | 'thaw', node: number): void {
    const { world, journal } = this;
    switch (kind) {
      case 'kill':
        if (!this.isRunning(node)) return;
        journal.add('fault', `Node ${node} is killed`);
        this.#rememberLog(world.machine(node), 'uncommitted');
        world.inject({ kind: 'kill', node });
        return;
      case 'start':
        if (this.isRunning(node)) return;
        journal.add('plain', `Node ${node} restarts`);
        world.inject({ kind: 'boot', node });
        return;
      case 'tear':
        if (this.isRunning(node)) this.#toTear.add(node);
        return;
      case 'flip':
        this.#flip(node);
        return;
      case 'freeze':
      case 'thaw':
        if (this.#frozen.has(node) === (kind === 'freeze')) return;
        if (!this.#frozen.delete(node)) this.#frozen.add(node);
        if (kind === 'freeze') journal.add('fault', `The clock of node ${node} stops, and so do its timers`);
        else journal.add('plain', `The clock of node ${node} runs again`);
        world.inject({ kind, node });
    }
  }

  #setLinks(kind: 'cut' | 'join', node: number, peers: readonly number[]): void {
    const changed = peers.filter((peer) => this.isCut(node, peer) !== (kind === 'cut'));
    if (changed.length === 0) return;
    const others = `${changed.length === 1 ? 'node' : 'nodes'} ${changed.join(', ')}`;
    if (kind === 'cut') this.journal.add('fault', `Node ${node} is cut off from ${others}`);
    else this.journal.add('plain', `Node ${node} reaches ${others} again`);
    const routes = changed.flatMap((peer): Route[] => [
      [node, peer],
      [peer, node],
    ]);
    this.world.inject({ kind, routes });
  }

  #flip(node: number): void {
    const tables = tablesOf(this.world, node);
    const at = tables.findIndex(({ state, bytes }) => state === 'sound' && bytes > 0);
    if (at < 0) return;
    this.journal.add('fault', `A bit flips in a table of node ${node}`);
    const which = Math.ceil((1000 * at) / tables.length);
    this.world.inject({ kind: 'damage', node, how: 'rot', file: 'table', which, where: FLIP_POSITION });
  }

  #addMember(): void {
    if (!this.mayAdd) return;
    const node = this.nodes().length + 1;
    this.journal.add('plain', `Node ${node} starts, and asks to join`);
    this.world.inject({ kind: 'boot', node });
    this.#insist(`MEMBER ADD ${addressOf(node)} ${identityOf(node)}`, () => this.#committed.lastId >= node);
  }

  #split(): void {
    if (!this.maySplit) return;
    const wanted = this.shards + 1;
    this.#shardsWanted = wanted;
    this.journal.add('plain', `The keys are split into ${wanted} shards, each with its own log`);
    this.#insist(`SHARD SPLIT INTO ${wanted}`, () => this.shards >= wanted);
  }

  /** Plays an operator who repeats a command until it has worked. */
  #insist(command: string, isDone: () => boolean): void {
    if (isDone()) return;
    const leader = this.leader();
    if (leader !== null) this.world.operate(leader, command, () => {});
    this.world.scheduler.after(1000 * OPERATOR_RETRY_MS, () => this.#insist(command, isDone));
  }

  #connectChecks(): void {
    const { world, journal } = this;
    const { invariants, scheduler, lifecycle } = world;
    // The visitor may write a value twice, and may change the members unannounced.
    invariants.areValuesUnique = false;
    invariants.onConfiguration = (configuration) => this.#onConfiguration(configuration);
    this.checker.history.onGivenUp = (operation, outcome) => this.recorder.onGivenUp(operation, outcome);
    const { onLog } = lifecycle.hooks;
    lifecycle.hooks.onLog = (machine, event, fields) => {
      onLog(machine, event, fields);
      journal.onLog(machine.id, event, fields);
    };
    lifecycle.hooks.onStop = ({ id }, error) => {
      if (world.atlas.isInjured(id)) journal.add('fault', `Node ${id} stops: ${error.message}`);
      else world.fail('node failure', `node ${id} stopped: ${error.message}`);
    };
    repeat(world, REPAIR_CHECK_MS, () => this.#noteRepairObstacle());
    const checkInvariants = scheduler.afterEach;
    scheduler.afterEach = () => {
      checkInvariants?.();
      for (const id of this.#toTear) this.#tearIfWriting(world.machine(id));
    };
  }

  #noteRepairObstacle(): void {
    const obstacle = repairObstacle(this);
    if (obstacle !== null && obstacle !== this.#repairObstacle) this.journal.add('fault', obstacle);
    this.#repairObstacle = obstacle;
  }

  #onConfiguration(after: Configuration): void {
    const before = this.#committed;
    this.#committed = after;
    for (const id of after.learners)
      if (!before.learners.includes(id))
        this.journal.add('plain', `Node ${id} is a learner: it copies the log`);
    for (const id of after.voters)
      if (!before.voters.includes(id)) this.journal.add('good', `Node ${id} has caught up, and may vote`);
    for (const { id } of before.members)
      if (after.members.every((member) => member.id !== id))
        this.journal.add('plain', `Node ${id} is removed`);
  }

  /** Cuts the power after a new entry was written, and before its sync can end. */
  #tearIfWriting(machine: Machine): void {
    const { id, node } = machine;
    if (node === null || [...node.groups.values()].every(({ log }) => log.durableIndex >= log.lastIndex))
      return;
    this.#toTear.delete(id);
    this.world.scheduler.after(1, () => {
      if (machine.node !== node) return;
      this.journal.add('fault', `Node ${id} loses power in the middle of a write`);
      this.#rememberLog(machine, 'torn');
      this.world.lifecycle.crash(machine, { content: 'tear-half', names: 'keep-all' });
    });
  }

  #rememberLog({ id, node }: Machine, unsynced: EntryView['state']): void {
    this.#toTear.delete(id);
    if (node !== null) this.#whenDown.set(id, replicasOf(id, node, unsynced));
  }
}
