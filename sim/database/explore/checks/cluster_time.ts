/**
 * Checks the promises of `docs/consistency.md` about the time of each group.
 *
 * - Once it has settled, wall clocks may speed it up by only 1 %. A node forgets that time when it restarts, and learns it again
 *   from a leader or a voter. So this promise ends if those who have forgotten it could elect a leader by themselves.
 * - One wrong clock never speeds it up by more, also not at a start.
 * - In a cluster that works, clients see the time of a majority's wall clocks, however those were set before.
 */

import { isQuorum } from '../../../../src/raft/quorum.ts';
import type { HostedGroup } from '../../../../src/server/cluster/groups/hosted_group.ts';
import type { Machine } from '../../world/machine.ts';
import type { RunState } from '../run/state.ts';

const SLEW = 0.011;
const SKEW_MS = 100;
/** The manual's bound on the difference to a majority's clocks. */
const OFF_MS_MAX = 3000;
/** A cluster that works has followed its clocks after so many election timeouts. */
const FOLLOWING_TIMEOUTS = 3;

interface Member extends HostedGroup {
  readonly machine: Machine;
}

export class ClusterTime {
  readonly #state: RunState;
  /** The true time at virtual time 0. */
  readonly #originMs: number;
  readonly #informed = new WeakSet<Member['replica']>();
  /** The machines whose wall clock has been wrong. */
  readonly #wrong = new Set<number>();
  #isSettled: boolean;
  /** Each leader so far has asked another node's clock. */
  #isAgreed = true;
  /** For each group that works while its time is off: since when, and the count of faults then. */
  readonly #off = new Map<number, { readonly sinceUs: number; readonly faults: number }>();

  /** Call it when the nodes have started, and before any fault. */
  constructor(state: RunState) {
    const { world, nowUs } = state;
    this.#state = state;
    this.#originMs = world.machine(1).clock.wallMs() - nowUs / 1000;
    this.#isSettled = world.options.tuning.clockSettlingMs === 0;
    this.look();
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { world, nowUs, hasSteadyClocks } = this.#state;
    if (!hasSteadyClocks || world.atlas.isAnyInjured) {
      [this.#isSettled, this.#isAgreed] = [false, false];
      return;
    }
    const trueMs = this.#originMs + nowUs / 1000;
    const groups = new Map<number, Member[]>();
    for (const machine of world.machines) {
      if (Math.abs(machine.clock.wallMs() - trueMs) > SKEW_MS) this.#wrong.add(machine.id);
      for (const [group, hosted] of machine.node?.groups ?? [])
        groups.set(group, [...(groups.get(group) ?? []), { machine, ...hosted }]);
    }
    // A split passes a group's time on, so a promise that ends for one group ends for all.
    for (const members of groups.values()) this.#reviewPromises(members);
    for (const [group, members] of groups) {
      if (this.#isSettled || (this.#isAgreed && this.#wrong.size <= 1)) this.#checkPace(members, trueMs);
      this.#checkWallTime(group, members);
    }
  }

  #reviewPromises(members: readonly Member[]): void {
    const { world, isDisturbed } = this.#state;
    // A new leader may have won with the votes of those that do not know.
    const isUninformed = (id: number): boolean =>
      world.machine(id).process.alive &&
      !members.some(({ machine, replica }) => machine.id === id && this.#informed.has(replica));
    for (const { replica } of members) {
      const { configuration } = replica.raft;
      if (isDisturbed && isQuorum(configuration, isUninformed)) this.#isSettled = false;
      if (replica.isLeader && configuration.voters.length < 2) this.#isAgreed = false;
    }
    for (const { replica } of members) if (replica.raft.leader !== null) this.#informed.add(replica);
  }

  #checkPace(members: readonly Member[], trueMs: number): void {
    const { world, nowUs } = this.#state;
    // A clock that is nearly right counts as right.
    const skewMs = this.#isSettled ? SKEW_MS : OFF_MS_MAX;
    for (const leader of members) {
      const { replica, log, stateMachine } = leader;
      // Before its first entry is applied, a leader may have no time.
      if (!replica.isLeader || log.termAt(stateMachine.appliedIndex) !== replica.raft.term) continue;
      const aheadMs = shownMsOf(leader) + stateMachine.state.wallOffsetMs - trueMs;
      if (aheadMs > skewMs + (SLEW * nowUs) / 1000)
        world.fail('cluster time', `the time of ${nameOf(leader)} is ${Math.round(aheadMs)} ms ahead`);
    }
  }

  #checkWallTime(group: number, members: readonly Member[]): void {
    const { world, nowUs, faults, openFaults } = this.#state;
    const works = [...openFaults].every((kind) => kind === 'wall-jump');
    const [problem, off] = [works ? wallTimeProblem(members) : null, this.#off.get(group)];
    if (problem === null) this.#off.delete(group);
    else if (off?.faults !== faults) this.#off.set(group, { sinceUs: nowUs, faults });
    else if (nowUs > off.sinceUs + 1000 * FOLLOWING_TIMEOUTS * world.options.timing.electionTimeoutMs)
      world.fail('cluster time', problem);
  }
}

function wallTimeProblem(members: readonly Member[]): string | null {
  const leader = members.find(({ replica }) => replica.isLeader);
  if (leader === undefined) return null;
  const followers = members.filter(
    ({ replica }) => replica.raft.leader === leader.machine.id && replica.lag === 0,
  );
  for (const [sign, side] of [
    [1, 'ahead of'],
    [-1, 'behind'],
  ] as const) {
    const disagrees = (id: number): boolean =>
      followers.some(
        ({ machine }) =>
          machine.id === id && sign * (shownMsOf(leader) - machine.clock.wallMs()) > OFF_MS_MAX,
      );
    if (isQuorum(leader.replica.raft.configuration, disagrees))
      return `${nameOf(leader)} stays ${side} the clocks of a majority`;
  }
  return null;
}

function shownMsOf({ machine, replica }: Member): number {
  return machine.clock.wallMs() - replica.clockAheadMs;
}

function nameOf({ machine, group }: Member): string {
  return `the leader ${machine.id} of group ${group}`;
}
