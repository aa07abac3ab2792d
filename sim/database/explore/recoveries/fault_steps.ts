/** Faults that take several steps. */

import { routesBetween } from '../../world/faults/faults.ts';
import type { World } from '../../world/world.ts';
import type { Step } from '../short_scenario.ts';

const FLUSH_MS = 30;

export function flush(nodes: readonly number[]): Step[] {
  return [
    ...nodes.map((node): Step => ({ fault: { kind: 'command', node, text: 'FLUSH' } })),
    { waitMs: FLUSH_MS },
  ];
}

export function restart(kind: 'crash' | 'kill', nodes: readonly number[]): Step[] {
  return ([kind, 'boot'] as const).flatMap((each) => nodes.map((node) => ({ fault: { kind: each, node } })));
}

/** Another program takes all free space, until the faults heal. */
export function fillDisk(_world: World, node: number): Step[] {
  return [{ fault: { kind: 'disk-full', node, leftBytes: 0 } }];
}

/**
 * Rots the records of all the node's tables, and of the table that its memtable or a raft snapshot becomes next. It does nothing
 * where the cluster could not repair that.
 */
export function damageDisk(_world: World, node: number): Step[] {
  const fault = { kind: 'damage', node, how: 'spreading-rot', file: 'table', which: 0, where: 0 } as const;
  return [{ fault }, { fault: { kind: 'command', node, text: 'FLUSH' } }];
}

/** The steps that cut a node off from all others, and those that bring it back. What was sent meanwhile is lost. */
export function isolation({ machines }: World, node: number): Record<'cut' | 'join', Step[]> {
  const peers = machines.flatMap(({ id }) => (id === node ? [] : id));
  const routes = routesBetween(node, peers);
  return {
    cut: [{ fault: { kind: 'cut', routes } }],
    join: [
      ...peers.map((peer): Step => ({ fault: { kind: 'reset', node, peer } })),
      { fault: { kind: 'join', routes } },
    ],
  };
}
