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
