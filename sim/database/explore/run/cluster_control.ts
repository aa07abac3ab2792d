/** Starts the cluster of a short scenario, injects the faults of its steps, and heals it without sending it a request. */

import { PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { startUpgrade } from '../../world/audit/upgrade.ts';
import { compareReplicas } from '../../world/checks/replica_equality.ts';
import type { FaultAction } from '../../world/faults/faults.ts';
import { faultProblem } from '../../world/faults/faults.ts';
import type { Machine } from '../../world/machine.ts';
import { blocks } from '../../world/oracle/call.ts';
import { type Actor, allOf } from '../../world/profiles/profile.ts';
import { unfinishedWork } from '../../world/shards/shard_checks.ts';
import type { World } from '../../world/world.ts';
import { watchWarnings } from '../checks/at_rest.ts';
import { unsettledPlacement, watchMetDamage } from '../checks/healing.ts';
import { unfinishedRecovery } from '../checks/majority.ts';
import { type Reports, reportsOf } from '../checks/reports.ts';
import { beginAfter, restoreFromBackup } from './data_directories.ts';
import type { Harness } from './harness.ts';
import { Mishaps } from './mishaps.ts';
import { DISTURBING_MAYBES, hasSetting, nodeOptionsOf, settingsOf } from './settings.ts';
import { RECOVERY_MS, type RunState } from './state.ts';

const REPLICAS_MAX = 3;
/** With fewer, a cluster cannot start without its last founder. */
const FOUNDERS_MIN = 3;
/** Peers, proxies and drivers notice a dead connection and replace it within this time. */
const RECONNECT_MS = 8000;
const LASTING_FAULTS = /^(setup|member|damage|stray-write|disk-lost|crash-inside)$/;

export class ClusterControl {
  readonly mishaps: Mishaps;
  /** Those of the settings. */
  readonly actors: Actor;
  readonly #harness: Harness;
  readonly #state: RunState;
  readonly #world: World;
  #upgrade: Actor | null;
  /** Null until the cluster has started. The first steps may meet the balancer at work. */
  #reports: Reports | null = null;

  constructor(harness: Harness) {
    const { state } = harness;
    const { world, setup, oracle } = state;
    const { hooks } = world.lifecycle;
    const { upgrade } = world.options.audit ?? {};
    this.#harness = harness;
    this.#state = state;
    this.#world = world;
    this.mishaps = new Mishaps(state);
    this.#upgrade = upgrade === undefined ? null : startUpgrade(world, oracle, upgrade);
    const { options } = hooks;
    hooks.options = (machine) => ({ ...nodeOptionsOf(setup, machine.id), ...options(machine) });
    this.actors = allOf(
      world,
      settingsOf(setup).flatMap(({ actor }) => actor?.(state) ?? []),
    );
  }

  start(): void {
    const [state, world] = [this.#state, this.#world];
    const { nodes, splits = [], revision, maybes = {}, lastIndex } = state.setup;
    const settings = settingsOf(state.setup);
    world.invariants.areValuesUnique = false;
    world.isStorm = false;
    world.network.setFaults({ bitFlipPerMillion: 0 });
    if (lastIndex !== undefined) beginAfter(state, lastIndex);
    const isLate = hasSetting(state.setup, 'late-founder') && nodes >= FOUNDERS_MIN && splits.length === 0;
    if (isLate) world.machine(nodes).process.crash();
    for (const machine of world.machines.slice(0, nodes - Number(isLate))) world.lifecycle.boot(machine);
    const awaitStart = (): void =>
      isLate ? void state.runUntil(RECOVERY_MS, () => unfinishedRecovery(world) === null) : this.awaitRest();
    awaitStart();
    if (world.leader() !== 1) this.#command('MEMBER TRANSFER 1');
    state.runUntil(RECOVERY_MS, () => world.leader() === 1);
    if (state.eventFlags !== '') this.#command(`CONFIG SET notify-keyspace-events ${state.eventFlags}`);
    if (splits.length > 0 && nodes > REPLICAS_MAX) this.#command(`SHARD SET REPLICAS ${REPLICAS_MAX}`);
    for (const slot of splits) this.#command(`SHARD SPLIT AT ${slot}`);
    awaitStart();
    // The balancer goes on to spread leaders and replicas.
    state.isRearranged = splits.length > 0 && nodes > REPLICAS_MAX;
    world.isStorm = true;
    watchWarnings(state);
    watchMetDamage(world);
    this.#reports = this.#harness.once(reportsOf);
    world.network.setFaults({ bitFlipPerMillion: world.options.surroundings.bitFlipPerMillion });
    for (const { network = {} } of settings) world.network.setFaults(network);
    const isRough =
      settings.some(({ disturbs }) => disturbs) ||
      Object.keys(maybes).some((name) => DISTURBING_MAYBES.includes(name));
    if (isRough || revision !== undefined) state.onFault('setup');
    if (isLate) state.onFault('crash', [nodes]);
  }

  inject(fault: FaultAction): void {
    const [state, world] = [this.#state, this.#world];
    if (faultProblem({ ...fault }, world.machines.length) !== null) return;
    if ('node' in fault && !world.members.isWanted(fault.node)) return;
    if (fault.kind === 'command') {
      if (fault.text.startsWith('SHARD') && state.setup.splits === undefined) return;
      state.isRearranged ||= fault.text.includes(' ');
    } else if (!this.#isRecoverable(fault)) return;
    else state.onFault(fault.kind, this.#culpritsOf(fault));
    world.inject(fault);
  }

  heal(): void {
    const [state, world] = [this.#state, this.#world];
    this.mishaps.heal();
    this.#upgrade?.onCalm();
    for (const { disk } of world.machines) disk.setSickness(null);
    if (state.isDisturbed) world.phases.heal();
    world.isStorm = false;
    this.awaitRest();
    if (this.#upgrade !== null) {
      state.runUntil(RECOVERY_MS, () =>
        world.inService().every(({ node }) => node?.internals.peers.commonRevision() === PEER_REVISION),
      );
      this.#upgrade.finish?.();
    }
    this.#upgrade = null;
    state.openFaults.clear();
    state.culprits.length = 0;
  }

  /** Heals between two steps. Unless a fault has lasting effects, the cluster must then serve as if there had been none. */
  recover(how: true | 'faults' = true): void {
    const [state, world] = [this.#state, this.#world];
    this.heal();
    const isWhole = state.hasTrueClocks && ![...state.pastFaults].some((kind) => LASTING_FAULTS.test(kind));
    if (!state.isCalm && isWhole && how === true) {
      for (const line of this.#harness.lines) if (line.isStalled) line.leave();
      world.advance(RECONNECT_MS);
      this.awaitRest();
      for (const line of this.#harness.lines)
        if (line.pending.length > 0 || line.endpoint.peer?.isClosed) line.leave();
      if (this.#harness.driverCalls.size === 0) state.onRecovered();
    }
    world.isStorm = true;
  }

  /** Does nothing if the members may change, or a fault has lasting effects. */
  restore(): void {
    const state = this.#state;
    this.recover();
    if (!state.isCalm || this.#world.options.spares > 0) return;
    state.onFault('crash');
    restoreFromBackup(state);
    this.recover();
  }

  awaitRest(): void {
    const world = this.#world;
    this.#state.settle(RECOVERY_MS, () => {
      // A node may end only now, because it was stopped or over an earlier error of its disk.
      if (world.inService().some(({ process }) => !process.alive)) world.phases.heal();
      const message =
        this.#unrest() ?? (this.#reports && (unsettledPlacement(world) ?? this.#reports.stale()));
      return message === null ? null : { check: 'liveness', message };
    });
  }

  /** Only the first group keeps damage and removals within a minority. Other shards may have other members. */
  #isRecoverable({ kind }: FaultAction): boolean {
    const { nodes, spares = 0, splits, revision } = this.#state.setup;
    const isLasting = kind === 'damage' || kind === 'stray-write' || kind === 'disk-lost';
    if (kind === 'member') return spares > 0 && revision === undefined;
    return !isLasting || (revision === undefined && (splits === undefined || (nodes <= 4 && spares === 0)));
  }

  #culpritsOf(fault: FaultAction): number[] {
    if (fault.kind === 'cut')
      return this.#world.machines.flatMap(({ id }) =>
        fault.routes.every((route) => route.includes(id)) ? id : [],
      );
    return 'node' in fault ? [fault.node] : [];
  }

  #unrest(): string | null {
    const world = this.#world;
    const leader = world.leader();
    const lastIndex = leader === null ? -1 : world.machine(leader).node?.groupLog.lastIndex;
    const follows = ({ node }: Machine): boolean =>
      node?.isStopped === false && node.replica.leader === leader && node.replica.appliedIndex === lastIndex;
    if (!world.inService().every(follows) || !world.members.isSettled)
      return `the nodes do not agree: ${world.members.describe()}`;
    if (world.atlas.isAnyInjured && !world.phases.areTablesWhole()) return 'a table is damaged';
    const work = compareReplicas(world.inService()) ?? unfinishedWork(world);
    // A pop that waits on several shards begins one transaction after another.
    return work?.includes('open transaction') && this.#harness.waitingCalls.some(blocks) ? null : work;
  }

  /** The nodes learn each other's revisions a moment after the first election, and refuse some commands until then. */
  #command(text: string): void {
    this.#state.settle(RECOVERY_MS, () => {
      let answer = '';
      this.#world.operate(1, text, (given) => {
        answer = given;
      });
      this.#state.runUntil(2000, () => answer !== '');
      return answer.startsWith('+') ? null : { check: 'service', message: `${text} is answered ${answer}` };
    });
  }
}
