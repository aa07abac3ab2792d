/** What a node knows of its own disk and of the others'. `server/disk/disk_monitor.ts` finds it out. */
import type { NodeId } from '../raft/message.ts';

export interface DiskStatus {
  /** This node's disk. It is sick unless it is `ok`. */
  readonly state: 'ok' | 'slow' | 'hung';
  /** It is keeping this node waiting for long right now. */
  readonly isStalled: boolean;
  /** A majority without this node is up, and far faster. */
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
