/**
 * The shards that this node knows of. Shards never merge, so the map is a set of first slots that only grows, and a node may
 * add a slot from any source that has seen the split commit. An incomplete map sends a request to an ancestor of the right
 * shard, which refuses it.
 */
import { SLOTS, slotOf } from '../../../codec/slots.ts';
import type { Shard } from './shard.ts';

export class ShardMap {
  /** In slot order. Empty while the cluster is not known to be split. Replaced, never changed. */
  all: readonly Shard[] = [];
  readonly #make: (first: number, end: number) => Shard;
  /** For each slot, the position of its shard in `all`. */
  #positions = new Uint16Array(0);

  constructor(make: (first: number, end: number) => Shard) {
    this.#make = make;
  }

  get isSplit(): boolean {
    return this.all.length > 0;
  }

  /** The cluster must be split. */
  ofSlot(slot: number): Shard {
    return this.all[this.#positions[slot]];
  }

  ofKey(key: Uint8Array): Shard {
    return this.ofSlot(slotOf(key));
  }

  /** Returns the shard that begins at this slot, and adds it if it is new. */
  learn(first: number): Shard {
    if (!this.isSplit) {
      this.#positions = new Uint16Array(SLOTS);
      this.all = [this.#make(0, SLOTS)];
    }
    const parent = this.ofSlot(first);
    if (parent.first === first) return parent;
    const child = this.#make(first, parent.end);
    parent.end = first;
    this.all = this.all.toSpliced(this.#positions[first] + 1, 0, child);
    for (let slot = first; slot < SLOTS; slot++) this.#positions[slot]++;
    return child;
  }

  /** A shard's end is the first slot of the next. */
  learnEnd(end: number): void {
    if (end < SLOTS) this.learn(end);
  }
}
