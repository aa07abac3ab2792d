/** Replicas that have applied the same entries hold the same keys and values, byte for byte. */
import { compareBytes } from '../../../../src/codec/bytes.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import type { Machine } from '../machine.ts';

/** Compares the first running replica with each one at the same applied index. Returns a difference, or null. */
export function compareReplicas(machines: readonly Pick<Machine, 'node'>[]): string | null {
  const [first, ...rest] = machines.map(({ node }) => node).filter((node) => node !== null);
  if (first === undefined) return null;
  for (const other of rest) {
    if (other.replica.appliedIndex !== first.replica.appliedIndex) continue;
    const difference = firstDifference(first, other);
    if (difference !== null) return difference;
  }
  return null;
}

/** Compares one replica with those at the same applied index. It is safe during a run, because it triggers no disk fault. */
export function compareAtSameIndex(machine: Machine, others: readonly Machine[]): string | null {
  const { node } = machine;
  if (node === null || node.isStopped) return null;
  for (const other of others) {
    if (other === machine || other.node === null || other.node.isStopped) continue;
    if (other.node.replica.appliedIndex !== node.replica.appliedIndex) continue;
    machine.disk.setLookedAt(true);
    other.disk.setLookedAt(true);
    const difference = firstDifference(node, other.node);
    machine.disk.setLookedAt(false);
    other.disk.setLookedAt(false);
    if (difference !== null) return difference;
  }
  return null;
}

/** True if all nodes are up, at one applied index and equal, and none considers itself diverged. */
export function haveConverged(machines: readonly Machine[]): boolean {
  const index = machines[0].node?.replica.appliedIndex;
  const isLevel = ({ node }: Machine): boolean =>
    node?.replica.maintenance.repair.isDiverged === false && node.replica.appliedIndex === index;
  return machines.every(isLevel) && compareReplicas(machines) === null;
}

export function describeReplicas(machines: readonly Machine[]): string {
  const nodes = machines.map(({ id, node }) => {
    if (node === null) return `${id} is down`;
    const { appliedIndex, raft, maintenance } = node.replica;
    return `${id} is ${raft.role}, has applied ${appliedIndex}, rebuild: ${maintenance.repair.phase}`;
  });
  return `${nodes.join('; ')}; ${compareReplicas(machines) ?? 'all hold the same'}`;
}

export function firstDifference(a: Pick<Node, 'store'>, b: Pick<Node, 'store'>): string | null {
  const left = a.store.iterator();
  const right = b.store.iterator();
  try {
    for (;;) {
      const more = left.next();
      if (more !== right.next()) return 'one replica holds more keys than another';
      if (!more) return null;
      if (compareBytes(left.key(), right.key()) !== 0) return `replicas differ at key ${String(left.key())}`;
      if (compareBytes(left.value(), right.value()) !== 0)
        return `replicas differ in the value of ${String(left.key())}`;
    }
  } finally {
    left.close();
    right.close();
  }
}
