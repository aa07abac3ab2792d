/** The health of this node's disk and its peers' disks, as measured by `server/disk/disk_monitor.ts`. */
import type { NodeId } from '../raft/message.ts';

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
}

export const HEALTHY_DISKS: DiskStatus = {
  state: 'ok',
  isStalled: false,
  isOutrun: false,
  majorityMs: 0,
  unfitPeers: new Set(),
};
