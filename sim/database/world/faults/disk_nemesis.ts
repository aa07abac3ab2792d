/** Draws permanent damage to a node's files. */

import type { FileKind } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { DiskFault } from '../../../faults/disk_fault.ts';
import type { Atlas } from './atlas.ts';

const DAMAGED: readonly FileKind[] = ['log', 'log', 'log', 'table', 'table', 'manifest', 'vote', 'current'];
export const WRITTEN: readonly (FileKind | 'any')[] = ['log', 'log', 'vote', 'table', 'manifest', 'any'];

export function drawDamage(node: number, random: SimRandom): DiskFault {
  return {
    kind: 'damage',
    node,
    how: random.pick(['rot', 'rot', 'lost-write', 'overwritten', 'bad-sector', 'lost-name']),
    file: random.pick(DAMAGED),
    which: random.below(1000),
    where: random.below(1000),
  };
}

export function drawTableRot(node: number, random: SimRandom): DiskFault {
  return {
    kind: 'damage',
    node,
    how: random.pick(['rot', 'rot', 'lost-write', 'overwritten', 'lost-name']),
    file: 'table',
    which: random.below(1000),
    where: random.below(1000),
  };
}

export function drawStrayWrite(node: number, random: SimRandom): DiskFault {
  return {
    kind: 'stray-write',
    node,
    file: random.pick(WRITTEN),
    after: random.between(1, 12),
    goes: random.pick(['nowhere', 'nowhere', 'same-file', 'other-file']),
    seen: random.pick(['at-crash', 'at-once']),
  };
}

/** Picks a node that may be damaged, or null. */
export function pickDamageable(atlas: Atlas, nodes: readonly number[], random: SimRandom): number | null {
  const allowed = nodes.filter((node) => atlas.allows(node, 'rot'));
  return allowed.length === 0 ? null : random.pick(allowed);
}
