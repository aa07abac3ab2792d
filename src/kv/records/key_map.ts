/**
 * A map with byte strings as keys, in the order of their first insertion. It finds a key by its hash, which is cheaper than
 * making a string of it. Only keys whose hash is taken go by their name, so chosen keys cannot make it slow.
 */

import { equalBytes } from '../../codec/bytes.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import { nameOf } from './key_name.ts';

/** V8 stores integers of up to 30 bits without allocating. */
const HASH_MASK = 2 ** 30 - 1;

export class KeyMap<Item extends { readonly key: Uint8Array }> {
  /** Do not change it. */
  readonly items: Item[] = [];
  /** Both hold positions in `items`. */
  readonly #byHash = new Map<number, number>();
  #byName: Map<string, number> | null = null;

  get(key: Uint8Array): Item | undefined {
    if (this.items.length === 0) return undefined;
    const at = this.#positionOf(key, hashKey(key) & HASH_MASK);
    return at === undefined ? undefined : this.items[at];
  }

  /** Replaces the item with the same key, if there is one, and returns it. */
  set(item: Item): Item | undefined {
    const hash = hashKey(item.key) & HASH_MASK;
    const known = this.#positionOf(item.key, hash);
    if (known !== undefined) {
      const replaced = this.items[known];
      this.items[known] = item;
      return replaced;
    }
    const at = this.items.push(item) - 1;
    if (!this.#byHash.has(hash)) this.#byHash.set(hash, at);
    else {
      this.#byName ??= new Map();
      this.#byName.set(nameOf(item.key), at);
    }
    return undefined;
  }

  #positionOf(key: Uint8Array, hash: number): number | undefined {
    const at = this.#byHash.get(hash);
    return at === undefined || equalBytes(this.items[at].key, key) ? at : this.#byName?.get(nameOf(key));
  }
}
