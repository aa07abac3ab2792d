/** Chooses the moments for the checks in `power_cut.ts` and `promises.ts`. */
import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { nodeOf } from '../faults/faults.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { lossAtPowerCut, unobserved } from './power_cut.ts';
import { findMessageBeforeDurable, WatchedNetwork } from './promises.ts';
import { compareAtSameIndex } from './replica_equality.ts';

const US_PER_MS = 1000;
/** How many chances for a power-cut check are scheduled shortly after a node starts. */
const YOUNG_CUTS = 2;

export class PowerCutWatch {
  readonly #world: WorldState;
  readonly #random: SimRandom;

  constructor(world: WorldState, random: SimRandom) {
    this.#world = world;
    this.#random = random;
  }

  /** Schedules possible checks for just after a start, when the node first appends to its recovered data. */
  considerLater(machine: Machine): void {
    if (this.#world.options.powerCutPermille === 0) return;
    const { syncMsMax, networkDelayMsMax } = this.#world.options.surroundings;
    const withinUs = 10 * (syncMsMax + networkDelayMsMax) * US_PER_MS;
    for (let i = 0; i < YOUNG_CUTS; i++) {
      const delayUs = this.#random.below(withinUs);
      this.#world.scheduler.after(delayUs, () => this.consider(machine));
    }
  }

  /** Wraps a node's network to compare its messages with its durable state, if the run checks power cuts. */
  watch(machine: Machine, network: Network): Network {
    if (this.#world.options.powerCutPermille === 0) return network;
    return new WatchedNetwork(network, (to, body) => {
      const { node, id } = machine;
      if (node === null) return;
      const problem = findMessageBeforeDurable(body, nodeOf(to.host), node.groups);
      if (problem !== null) this.#world.fail('premature promise', `node ${id} says ${problem}`);
    });
  }

  /** Runs a power-cut check with probability `powerCutPermille`. */
  consider(machine: Machine): void {
    const permille = this.#world.options.powerCutPermille;
    // A replay always checks, because shrinking changes the random numbers and could skip the failing moment.
    if (permille === 0 || (!this.#world.isScripted && !this.#random.chance(permille))) return;
    this.attempt(machine);
  }

  attempt(machine: Machine): void {
    const { atlas, machines } = this.#world;
    this.#world.scheduler.atEndOfEvent(() => {
      const { node, process, id } = machine;
      if (node === null || !process.alive || this.#world.failed || atlas.isDamaged(id)) return;
      unobserved(this.#world, () => {
        const loss = lossAtPowerCut(node, machine.disk, this.#world.lifecycle.settings(id));
        if (loss !== null) this.#world.fail('power cut', `if the power of node ${id} failed now: ${loss}`);
      });
      const intact = machines.filter((other) => !atlas.isDamaged(other.id));
      const difference = compareAtSameIndex(machine, intact);
      if (difference !== null) this.#world.fail('replica equality', difference);
    });
  }
}
