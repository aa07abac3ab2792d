/** Places the shards of a backup on the nodes of a new cluster. Every node computes the same, without asking the others. */

import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import type { ShardsFile } from '../../directory/shards_file.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';

/** The key of `server/cluster/shards/shard_settings.ts`. */
export const SETTINGS_KEY = storeKey(SYSTEM_BUCKET, utf8('shards'));

/** A backup of a smaller cluster gets this many replicas if there are enough nodes, so that it survives the loss of one. */
const REPLICAS_MIN = 3;

/** Leaves out the settings that name nodes of the old cluster. */
export function portableSettings(record: Uint8Array | null): ShardsFile['settings'] {
  const stored = record === null ? {} : JSON.parse(fromUtf8(decodeStored(record).value));
  const { replicas = 1, splitBytes, deadMs, splits } = stored;
  const settings = { replicas, splitBytes, deadMs, splits };
  return settings;
}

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
