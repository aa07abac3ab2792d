/** What a node tells a backup about the shards, apart from their tables. */

import { memberOf } from '../../../raft/configuration.ts';
import type { ShardPlace } from '../../../wire/backup/table_transfer.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import type { Settings } from '../../cluster/shards/shard_settings.ts';

/** Lists each shard's reachable voters. The order is stable, so that an incremental backup meets the same tables. */
export function placesOf(shards: ShardContext): ShardPlace[] {
  const { map, first, options } = shards;
  const up = shards.nodes().flatMap(({ id, health }) => (health === 'up' && id !== options.id ? [id] : []));
  return map.all.map(({ first: shard, isCurrent, report }) => {
    const voters = up.filter((id) => report?.voters.includes(id));
    const addresses = voters.flatMap((id) => memberOf(first.replica.raft.configuration, id)?.address ?? []);
    return { shard, nodes: isCurrent ? [null, ...addresses] : addresses };
  });
}

/** The settings that name no node, and so hold in a restored cluster too. */
export function portableSettings({ replicas, splitBytes, deadMs, splits }: Settings) {
  return { replicas, splitBytes, deadMs, splits };
}
