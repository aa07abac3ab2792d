/** What the background parts of sharding see of their node. `shards.ts` provides it. */
import type { NodeId } from '../../raft/message.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { NodeOptions } from '../node_options.ts';
import type { Peers } from '../peers/peers.ts';
import type { NodeState } from './placement/placement.ts';
import type { ShardSettings } from './placement/shard_settings.ts';
import type { ShardCalls } from './shard_calls.ts';
import type { ShardMap } from './shard_map.ts';
import type { SessionProofs } from './transactions/session_proofs.ts';

export interface ShardContext {
  readonly options: NodeOptions;
  readonly peers: Peers;
  readonly first: HostedGroup;
  readonly map: ShardMap;
  readonly calls: ShardCalls;
  readonly settings: ShardSettings;
  readonly sessions: SessionProofs;
  /** The zone of each node that has sent a pulse. */
  readonly gossip: { readonly zones: ReadonlyMap<NodeId, string> };
  /** The members of the cluster. */
  nodes(): NodeState[];
}
