/**
 * Fills an empty tree with members that come in the order of their keys. It writes each leaf once, where `Tree.set` would search
 * for each member and copy its leaf. The leaves end up full, so the records differ from those that `set` makes.
 */

import { byteTextOf } from '../../codec/byte_text.ts';
import { slabBytes } from '../../codec/slab.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { Leaf } from './leaf.ts';
import { entryLength, HEADER_BYTES, writeEntry } from './node_format.ts';
import { INLINE_VALUE_BYTES, NODE_BYTES, NODE_ENTRIES, type Tree } from './tree.ts';

/** A request that builds a collection from others. */
export interface Building {
  /** It merges its inputs and uses a loader. Without this it sets each member, as entries of revision 20 do. */
  readonly isLoaded?: boolean;
}

const EMPTY: Uint8Array = new Uint8Array(0);

export const BUILDING = { isLoaded: field.optional(field.flag) };

export class TreeLoader {
  readonly #tree: Tree;
  /** The record of the next leaf. */
  readonly #bytes = slabBytes(NODE_BYTES.value);
  #length = HEADER_BYTES;
  #count = 0;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  /** The key must be above all earlier ones. `value` must not change until the collection is saved. */
  add(key: Uint8Array, value: Uint8Array = EMPTY): void {
    const length = entryLength(key, value, 0);
    const isLong = HEADER_BYTES + length > this.#bytes.length || value.length > INLINE_VALUE_BYTES.value;
    if (isLong || this.#length + length > this.#bytes.length || this.#count === NODE_ENTRIES) this.flush();
    if (isLong) this.#tree.set(key, value);
    else {
      this.#length = writeEntry(this.#bytes, this.#length, key, value, 0);
      this.#count++;
    }
  }

  /** Gives the tree all members so far. Call it after the last one. */
  flush(): void {
    if (this.#count === 0) return;
    this.#bytes[1] = this.#count;
    this.#tree.appendLeaf(new Leaf(this.#count, byteTextOf(this.#bytes, 0, this.#length)));
    this.#length = HEADER_BYTES;
    this.#count = 0;
  }
}
