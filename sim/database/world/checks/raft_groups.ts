/** Checks Raft's invariants in each group of one cluster: the first group, and every shard from its first replica on. */

import type { GroupId } from '../../../../src/log/entry.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { Invariants } from './invariants.ts';

export class RaftGroups {
  readonly first: Invariants;
  readonly #world: Pick<WorldState, 'scheduler' | 'atlas'>;
  readonly #machines: readonly Machine[];
  readonly #groups = new Map<GroupId, Invariants>();

  /** @param machines In the order of their nodes' ids. */
  constructor(world: Pick<WorldState, 'scheduler' | 'atlas'>, machines: readonly Machine[]) {
    this.#world = world;
    this.#machines = machines;
    this.first = this.#follow(FIRST_GROUP);
  }

  /** Those that all groups have committed. */
  get entries(): number {
    return this.#groups.values().reduce((sum, { entries }) => sum + entries, 0);
  }

  /** Call it after each event in which the machine's process has run. */
  check(machine: Machine): void {
    const { node, disk } = machine;
    if (node === null) return;
    // Reading the log must not set off an armed disk fault.
    disk.setLookedAt(true);
    for (const [group, hosted] of node.groups)
      (this.#groups.get(group) ?? this.#follow(group)).check(hosted.replica.raft.id, hosted);
    disk.setLookedAt(false);
  }

  #follow(group: GroupId): Invariants {
    const [world, machines] = [this.#world, this.#machines];
    const invariants = new Invariants(machines.length, group);
    invariants.nowUs = () => world.scheduler.nowUs;
    invariants.mayBeDamaged = (id) => world.atlas.isInjured(machines[id - 1].id);
    invariants.monotonicMsOf = (id) => {
      const { process, clock, node } = machines[id - 1];
      return process.alive && node?.isStopped === false && node.groups.has(group)
        ? clock.monotonicMs()
        : null;
    };
    this.#groups.set(group, invariants);
    return invariants;
  }
}
