/** The keys and the whole shards that a round needs, or one of its members. */

import { slabCopy } from '../../../codec/slab.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { lockName } from '../../../kv/records/shard_state.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { ITEM_BYTES } from '../../../kv/requests/request.ts';
import type { Shard } from '../shards/shard.ts';
import type { ShardMap } from '../shards/shard_map.ts';

export class LockSet {
  /** By `lockName`. */
  readonly keys = new Map<string, OfKey>();
  /** Those of the keys, and the whole ones. */
  readonly shards = new Set<Shard>();
  readonly wholeShards = new Set<Shard>();
  /** Roughly what the keys take in the log. */
  bytes = 0;
  readonly #map: ShardMap;
  readonly #all: ShardMap['all'];

  constructor(map: ShardMap) {
    this.#map = map;
    this.#all = map.all;
  }

  /** A split has become known since the set was made. */
  get isOutdated(): boolean {
    return this.#all !== this.#map.all;
  }

  addKeys(keys: readonly OfKey[]): void {
    for (const one of keys) {
      const name = lockName(one);
      if (this.keys.has(name)) continue;
      // A script's keys may be views of the interpreter's memory.
      this.keys.set(name, { bucket: one.bucket, key: slabCopy(one.key) });
      this.shards.add(this.#map.ofKey(one.key));
      this.bytes += ITEM_BYTES + name.length;
    }
  }

  /** Replaces its keys, and these further ones, by their whole shards. */
  widen(further: Footprint): void {
    if (further === 'all') for (const shard of this.#map.all) this.shards.add(shard);
    else for (const { key } of further) this.shards.add(this.#map.ofKey(key));
    for (const shard of this.shards) this.wholeShards.add(shard);
    this.keys.clear();
    this.bytes = 0;
  }

  add(other: LockSet): void {
    for (const [name, key] of other.keys) this.keys.set(name, key);
    for (const shard of other.shards) this.shards.add(shard);
    for (const shard of other.wholeShards) this.wholeShards.add(shard);
    this.bytes += other.bytes;
  }

  /** The cost depends only on this set's size. */
  overlaps(other: LockSet): boolean {
    for (const name of this.keys.keys()) if (other.keys.has(name)) return true;
    for (const shard of this.shards)
      if ((this.wholeShards.has(shard) ? other.shards : other.wholeShards).has(shard)) return true;
    return false;
  }
}
