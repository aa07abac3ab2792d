/** What a node needs of the standby that it is the front of. `standby/views` has the one implementation. */

import type { FollowedChange } from '../../../kv/reads/change_pages.ts';
import type { StateMachine } from '../../../kv/state_machine.ts';
import type { Store } from '../../../lsm/store.ts';
import type { StandbyOptions } from '../../options/standby_options.ts';
import type { SharedParts } from '../groups/host_group.ts';
import type { Routing, ShardCalls } from '../shards/shard_calls.ts';

export interface StandbyParts {
  readonly shared: SharedParts;
  readonly calls: ShardCalls;
  readonly following: StandbyOptions;
}

export type MakeStandby = (parts: StandbyParts) => StandbyFront;

/** It takes the place of the routers. The node's own group keeps only its sessions. */
export interface StandbyFront extends Routing {
  readonly following: StandbyOptions;
  /** The moment that new requests see, at the primary's wall time. Null while there is none. */
  readonly moment: { readonly timeMs: number } | null;
  /** The sum of that moment's indices. After a restore it may be above 2^53. */
  readonly offset: bigint;
  /** Changes whenever a moment has brought entries. */
  readonly progress: number;
  /** For how long after that moment keys have expired by this node's clock. */
  readonly overdueMs: number;
  /** See `standby/node/lockout.ts`. */
  readonly isLockedOut: boolean;
  /** The state machines that have keys. They are valid only in this turn. */
  readonly machines: StateMachine[];
  /** Likewise the one that has the users and the functions. */
  readonly system: StateMachine | null;
  /** Those of the shown copy, or null. */
  readonly stores: Store[] | null;
  /** See `Events.moment`. */
  onMoment: (early: readonly FollowedChange[]) => void;
  onLockedOut: () => void;
  stop(): void;
}
