/** All nodes of a standby, as this one knows them. The node's own group has only itself, so no view may show that instead. */

import type { StandbyHealth, StandbyMember } from '../../../base/standby_nodes.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';
import type { StandbyFront } from './front.ts';

interface Parts {
  readonly standby: StandbyFront | null;
  readonly options: NodeOptions;
  readonly first: HostedGroup;
}

export function healthOf({ following, isLockedOut, moment }: StandbyFront): StandbyHealth {
  const { lagMs, trouble } = following.status();
  const rounded = lagMs === null ? null : Math.round(lagMs);
  if (isLockedOut) return { state: 'locked-out', lagMs: rounded };
  if (trouble !== null) return { state: 'stalled', lagMs: rounded };
  return { state: moment === null ? 'loading' : 'following', lagMs: rounded };
}

/** The id by which users know this node. */
export function shownIdOf({ standby, options }: Parts): number {
  return standby?.following.nodes?.self ?? options.id;
}

/** In the order of their ids. Null unless the node is a standby. */
export function standbyMembersOf(shards: Parts): StandbyMember[] | null {
  const { standby, first } = shards;
  if (standby === null) return null;
  const address = first.replica.raft.configuration.members[0]?.address ?? '';
  const own = { id: shownIdOf(shards), address, ...healthOf(standby) };
  return [own, ...(standby.following.nodes?.others ?? [])].sort((a, b) => a.id - b.id);
}
