/**
 * Once the cluster's time has settled, wall clocks that are ahead may speed it up by only 1 % (`docs/consistency.md`). A node
 * forgets that time when it restarts, and learns it again from a leader or a voter. So the promise ends if those who have
 * forgotten it could elect a leader by themselves.
 */

import { isQuorum } from '../../../../src/raft/quorum.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import type { RunState } from '../run/state.ts';

const SLEW = 0.011;
const SKEW_MS = 100;

export class ClusterTime {
  readonly #state: RunState;
  /** The true time at virtual time 0. */
  readonly #originMs: number;
  readonly #informed = new WeakSet<Node>();
  #isPromised: boolean;

  /** Call it when the nodes have started, and before any fault. */
  constructor(state: RunState) {
    const { world, nowUs } = state;
    this.#state = state;
    this.#originMs = world.machine(1).clock.wallMs() - nowUs / 1000;
    this.#isPromised = world.options.tuning.clockSettlingMs === 0;
    this.look();
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { world, nowUs, hasSteadyClocks } = this.#state;
    this.#isPromised &&= hasSteadyClocks && !world.atlas.isAnyInjured;
    if (!this.#isPromised) return;
    // A new leader may have won with the votes of those that do not know.
    const isUninformed = (id: number): boolean => {
      const { node, process } = world.machine(id);
      return process.alive && (node === null || !this.#informed.has(node));
    };
    for (const { node } of this.#state.isDisturbed ? world.machines : [])
      if (node !== null && isQuorum(node.replica.raft.configuration, isUninformed)) this.#isPromised = false;
    for (const { id, node, clock } of this.#isPromised ? world.machines : []) {
      if (node === null || node.replica.raft.leader === null) continue;
      this.#informed.add(node);
      const aheadMs = clock.wallMs() - node.replica.clockAheadMs - this.#originMs - nowUs / 1000;
      if (node.replica.isLeader && aheadMs > SKEW_MS + (SLEW * nowUs) / 1000)
        world.fail('cluster time', `the time of the leader ${id} is ${Math.round(aheadMs)} ms ahead`);
    }
  }
}
