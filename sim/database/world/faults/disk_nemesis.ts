/** Draws disk faults: transient errors and permanent damage. */

import type { FileKind } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { Atlas } from './atlas.ts';
import type { DiskFaultAction } from './disk_faults.ts';

const DAMAGED: readonly FileKind[] = ['log', 'log', 'log', 'table', 'table', 'manifest', 'vote', 'current'];
const WRITTEN: readonly (FileKind | 'any')[] = ['log', 'log', 'vote', 'table', 'manifest', 'any'];

/** Draws a read or write error. Any node may get one. */
export function drawDiskError(node: number, random: SimRandom): DiskFaultAction {
  return {
    kind: 'disk-error',
    node,
    operation: random.pick(['read', 'write']),
    file: random.pick(WRITTEN),
    after: random.between(1, 12),
    seen: 'at-crash',
  };
}

export function drawFailedSync(node: number, random: SimRandom): DiskFaultAction {
  return {
    kind: 'disk-error',
    node,
    operation: 'sync',
    file: random.pick(WRITTEN),
    after: random.between(1, 10),
    seen: random.pick(['at-crash', 'at-once']),
  };
}

export function drawDamage(node: number, random: SimRandom): DiskFaultAction {
  return {
    kind: 'damage',
    node,
    how: random.pick(['rot', 'rot', 'lost-write', 'overwritten', 'bad-sector', 'lost-name']),
    file: random.pick(DAMAGED),
    which: random.below(1000),
    where: random.below(1000),
  };
}

export function drawTableRot(node: number, random: SimRandom): DiskFaultAction {
  return {
    kind: 'damage',
    node,
    how: random.pick(['rot', 'rot', 'lost-write', 'overwritten', 'lost-name']),
    file: 'table',
    which: random.below(1000),
    where: random.below(1000),
  };
}

export function drawStrayWrite(node: number, random: SimRandom): DiskFaultAction {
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
