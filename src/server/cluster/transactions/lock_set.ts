/** The keys and the whole shards that a round needs, or one of its members. */

import { slabCopy } from '../../../codec/slab.ts';
import { slotOf } from '../../../codec/slots.ts';
import type { Footprint } from '../../../kv/operations/footprint.ts';
import { lockName } from '../../../kv/records/shard_state.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { ITEM_BYTES } from '../../../kv/requests/request.ts';
import type { Shard } from '../shards/shard.ts';
import type { ShardMap } from '../shards/shard_map.ts';

export class LockSet {
  /** By `lockName`. */
  readonly keys = new Map<string, OfKey>();
  /** Roughly what the keys take in the log. */
  bytes = 0;
  readonly #touched: SlotSet;
  readonly #whole: SlotSet;

  constructor(map: ShardMap) {
    this.#touched = new SlotSet(map);
    this.#whole = new SlotSet(map);
  }

  get shards(): ReadonlySet<Shard> {
    return this.#touched.shards;
  }

  get wholeShards(): ReadonlySet<Shard> {
    return this.#whole.shards;
  }

  addKeys(keys: readonly OfKey[]): void {
    for (const one of keys) {
      const name = lockName(one);
      if (this.keys.has(name)) continue;
      // A script's keys may be views of the interpreter's memory.
      this.keys.set(name, { bucket: one.bucket, key: slabCopy(one.key) });
      this.#touched.add(slotOf(one.key));
      this.bytes += ITEM_BYTES + name.length;
    }
  }

  /** Replaces its keys, and these further ones, by their whole shards. */
  widen(further: Footprint): void {
    if (further === 'all') this.#touched.fill();
    else for (const { key } of further) this.#touched.add(slotOf(key));
    this.#whole.merge(this.#touched);
    this.keys.clear();
    this.bytes = 0;
  }

  add(other: LockSet): void {
    for (const [name, key] of other.keys) this.keys.set(name, key);
    this.#touched.merge(other.#touched);
    this.#whole.merge(other.#whole);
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

/** Some slots, and the shards that have them now. */
class SlotSet {
  readonly #map: ShardMap;
  readonly #slots = new Set<number>();
  #isFull = false;
  #shards = new Set<Shard>();
  /** The state of the map that `#shards` belongs to. */
  #all: ShardMap['all'] | null;

  constructor(map: ShardMap) {
    this.#map = map;
    this.#all = map.all;
  }

  get shards(): ReadonlySet<Shard> {
    const map = this.#map;
    if (this.#all !== map.all)
      this.#shards = new Set(this.#isFull ? map.all : [...this.#slots].map((slot) => map.ofSlot(slot)));
    this.#all = map.all;
    return this.#shards;
  }

  add(slot: number): void {
    this.#slots.add(slot);
    this.#shards.add(this.#map.ofSlot(slot));
  }

  fill(): void {
    if (!this.#isFull) this.#all = null;
    this.#isFull = true;
  }

  merge(other: SlotSet): void {
    if (other.#isFull) this.fill();
    else for (const slot of other.#slots) this.add(slot);
  }
}
