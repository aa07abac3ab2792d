/** A node that starts learns the open cursors of the others, so that a scan survives a rolling restart. */

import { CURSORS } from '../../../../src/server/features/cursors/index.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import type { Failure } from '../../world/result.ts';
import type { World } from '../../world/world.ts';

const cursorsOf = (node: Node) => node.internals.features.stateOf(CURSORS).cursors;

export class SharedCursors {
  readonly #world: World;
  /** For each node, the cursors that each other one had open at its start. */
  readonly #due = new WeakMap<Node, Map<Node, bigint[]>>();

  constructor(world: World) {
    const { hooks } = world.lifecycle;
    const { onOpen } = hooks;
    this.#world = world;
    hooks.onOpen = (machine, node) => {
      onOpen(machine, node);
      const sharing = this.#running();
      this.#due.set(
        node,
        new Map(sharing.map((peer) => [peer, cursorsOf(peer).unused.map(({ number }) => number)])),
      );
    };
  }

  /** Null once the members of a healed cluster have them all. */
  missing(): Failure | null {
    const running = this.#running();
    for (const node of running)
      for (const [peer, numbers] of this.#due.get(node) ?? []) {
        const missed = (running.includes(peer) ? cursorsOf(peer).unused : []).find(
          ({ number }) => numbers.includes(number) && cursorsOf(node).get(number) === undefined,
        );
        if (missed !== undefined)
          return {
            check: 'cursors',
            message: `node ${node.replica.raft.id} has not learnt cursor ${missed.number} of node ${peer.replica.raft.id}`,
          };
      }
    return null;
  }

  #running(): Node[] {
    return this.#world.inService().flatMap(({ node }) => (node?.isStopped === false ? node : []));
  }
}
