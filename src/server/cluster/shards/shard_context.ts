/** What the background parts of sharding see of their node. `shards.ts` provides it. */
import type { NodeId } from '../../../raft/message.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Peers } from '../../peers/peers.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { SessionProofs } from './session_proofs.ts';
import type { ShardCalls } from './shard_calls.ts';
import type { ShardMap } from './shard_map.ts';
import type { ShardSettings } from './shard_settings.ts';

export interface ShardContext {
  readonly options: NodeOptions;
  readonly peers: Peers;
  readonly first: HostedGroup;
  readonly map: ShardMap;
  readonly calls: ShardCalls;
  readonly settings: ShardSettings;
  readonly sessions: SessionProofs;
  readonly gossip: {
    /** The zone of each node that has sent a pulse. */
    readonly zones: ReadonlyMap<NodeId, string>;
    hasEnded(node: NodeId, process: number): boolean;
  };
  /** The node is shutting down, so no group can count on it. */
  readonly isDraining: boolean;
  /** The members of the cluster. */
  nodes(): NodeState[];
}

export interface NodeState {
  readonly id: NodeId;
  readonly zone: string;
  /** A `down` node may be back soon, and keeps its replicas. */
  readonly health: 'up' | 'down' | 'dead';
  /** It has restarted and still applies its logs, so it gets no leaders for balance. */
  readonly isCatchingUp?: boolean;
}
