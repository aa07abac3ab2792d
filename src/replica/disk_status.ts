/** The health of this node's disk and its peers' disks, as measured by `server/cluster/disk/disk_monitor.ts`. */
import type { Configuration } from '../raft/configuration.ts';
import type { NodeId } from '../raft/message.ts';

/** See `server/cluster/disk/disk_reserve.ts`. */
export interface SpaceStatus {
  /** Whether the group's disks have room for a write of this size beside their reserves. If so, the room is taken. */
  admits(bytes: number, configuration: Configuration): boolean;
  /** This node has ample space, and no peer is short. */
  readonly isAmple: boolean;
  /** Half of this node's reserve was used up, and it is not whole again. */
  readonly isCritical: boolean;
  /** The disk is so small that its log is shorter than usual. */
  readonly isSmall: boolean;
  isUp(peer: NodeId): boolean;
}

export interface DiskStatus {
  /** This node's disk. Any state but `ok` counts as sick. */
  readonly state: 'ok' | 'slow' | 'hung';
  /** An operation on this disk is overdue right now. */
  readonly isStalled: boolean;
  /** True if the other nodes can form a majority whose disks are much faster than this node's. */
  readonly isOutrun: boolean;
  /** How long a sync takes on the slowest disk of the fastest majority. */
  readonly majorityMs: number;
  /** Peers that should not take over from this node. */
  readonly unfitPeers: ReadonlySet<NodeId>;
  readonly space: SpaceStatus;
}

export const HEALTHY_DISKS: DiskStatus = {
  state: 'ok',
  isStalled: false,
  isOutrun: false,
  majorityMs: 0,
  unfitPeers: new Set(),
  space: { admits: () => true, isAmple: true, isCritical: false, isSmall: false, isUp: () => false },
};
