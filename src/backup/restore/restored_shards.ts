/** Places the shards of a backup on the nodes of a new cluster. Every node computes the same, without asking the others. */
import type { ShardsFile } from '../../directory/shards_file.ts';

/** A backup of a smaller cluster gets this many replicas if there are enough nodes, so that it survives the loss of one. */
const REPLICAS_MIN = 3;

export function restoredSettings({ settings }: ShardsFile, nodes: number): ShardsFile['settings'] {
  return { ...settings, replicas: Math.max(settings.replicas, Math.min(REPLICAS_MIN, nodes)) };
}

/** Deals out the replicas to the members in turn. Returns each shard's members, in their given order. */
export function placeShards<Member>(
  shards: readonly number[],
  members: readonly Member[],
  replicas: number,
): Map<number, Member[]> {
  const { length } = members;
  return new Map(
    shards.map((shard, at) => {
      const start = (at * replicas) % length;
      return [shard, members.filter((_member, place) => (place - start + length) % length < replicas)];
    }),
  );
}
