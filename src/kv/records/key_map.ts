/**
 * A map with byte strings as keys, in the order of their first insertion. It finds a key by its hash, which is cheaper than
 * making a string of it. Only keys whose hash is taken go by their name, so chosen keys cannot make it slow.
 */

import { size } from '../../base/sizes.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import { shortHash } from '../../lsm/decoded_record.ts';
import { nameOf } from './key_name.ts';

/** Searching so many hashes one by one costs less than building a `Map` of them. */
const LISTED_MAX = size('key-map-listed-keys', 32, 2);

export class KeyMap<Item extends { readonly key: Uint8Array }> {
  /** An item may be replaced by one with the same key. */
  readonly items: Item[] = [];
  /** The hashes of the first items. */
  readonly #hashes: number[] = [];
  /** Both hold positions in `items`. */
  #byHash: Map<number, number> | null = null;
  #byName: Map<string, number> | null = null;

  get(key: Uint8Array): Item | undefined {
    const at = this.items.length === 0 ? -1 : this.positionOf(key, shortHash(hashKey(key)));
    return at < 0 ? undefined : this.items[at];
  }

  /** Replaces the item with the same key, if there is one. */
  set(item: Item): void {
    const hash = shortHash(hashKey(item.key));
    const at = this.positionOf(item.key, hash);
    if (at < 0) this.add(item, hash);
    else this.items[at] = item;
  }

  /** The item's key must be new. @param hash Its `shortHash`, as in the methods below. */
  add(item: Item, hash: number): void {
    const isTaken = this.firstWith(hash) >= 0;
    const at = this.items.push(item) - 1;
    if (isTaken) {
      this.#byName ??= new Map();
      this.#byName.set(nameOf(item.key), at);
    }
    const listed = isTaken ? -1 : hash;
    if (this.#byHash !== null) this.#byHash.set(listed, at);
    else if (this.#hashes.push(listed) > LISTED_MAX.value)
      this.#byHash = new Map(this.#hashes.map((one, position) => [one, position]));
  }

  /** The position of the key's item, or -1. */
  positionOf(key: Uint8Array, hash: number): number {
    const at = this.firstWith(hash);
    return at < 0 || equalBytes(this.items[at].key, key) ? at : (this.#byName?.get(nameOf(key)) ?? -1);
  }

  /** The position of the first item with that hash, or -1. */
  firstWith(hash: number): number {
    if (this.#byHash !== null) return this.#byHash.get(hash) ?? -1;
    const hashes = this.#hashes;
    let at = hashes.length - 1;
    while (at >= 0 && hashes[at] !== hash) at--;
    return at;
  }
}
