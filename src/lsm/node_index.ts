/**
 * Indexes a memtable's keys, each by its first node: a two-level B+ tree in typed arrays. A leaf holds up to `LEAF_NODES` nodes with their
 * abbreviated keys (`key_abbreviator.ts`), and the directory lists the leaves in order. A search compares the densely packed
 * abbreviations. It reads a full key, which is a cache miss, only on a tie.
 *
 * A full leaf is split in half. Appending after the last node starts a new leaf instead, so ascending keys fill their
 * leaves. A search is O(log n). An insertion shifts half a leaf, and a split shifts half the directory.
 */

const LEAF_NODES = 64;
/** The initial capacity is small, because many memtables hold only a few keys. */
const FIRST_NODES = 16;

export interface NodeKeys {
  /** Negative if the node's key sorts before `key`, and 0 if they are equal. */
  compareKey(node: number, key: Uint8Array): number;
}

export class NodeIndex {
  readonly #keys: NodeKeys;
  /** Leaf n starts at slot `n * LEAF_NODES`. */
  #abbrevs = new Float64Array(FIRST_NODES);
  #nodes = new Int32Array(FIRST_NODES);
  #counts = new Int32Array(1);
  /** The directory: the leaves in order, and the abbreviation of each leaf's first key. */
  #leaves = new Int32Array(1);
  #firstAbbrevs = new Float64Array(1);
  #leafCount = 1;
  /** The position set by `locate`: a directory entry, and a slot in that leaf. The slot may be one past the last node. */
  #at = 0;
  #slot = 0;

  constructor(keys: NodeKeys) {
    this.#keys = keys;
  }

  clear(): void {
    this.#counts[0] = 0;
    this.#leaves[0] = 0;
    this.#leafCount = 1;
    this.#at = 0;
    this.#slot = 0;
  }

  /** Moves to just before the first node at or after `key`. */
  locate(abbrev: number, key: Uint8Array): void {
    const abbrevs = this.#abbrevs;
    const nodes = this.#nodes;
    const leaves = this.#leaves;
    const firstAbbrevs = this.#firstAbbrevs;
    // Find the last leaf whose first key is below `key`.
    let low = 0;
    let high = this.#leafCount - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const other = firstAbbrevs[middle];
      const isBelow =
        other < abbrev ||
        (other === abbrev && this.#keys.compareKey(nodes[leaves[middle] * LEAF_NODES], key) < 0);
      if (isBelow) low = middle;
      else high = middle - 1;
    }
    const leaf = leaves[low];
    const start = leaf * LEAF_NODES;
    let from = start;
    let to = start + this.#counts[leaf];
    while (from < to) {
      const middle = (from + to) >>> 1;
      const other = abbrevs[middle];
      if (other < abbrev || (other === abbrev && this.#keys.compareKey(nodes[middle], key) < 0))
        from = middle + 1;
      else to = middle;
    }
    this.#at = low;
    this.#slot = from - start;
  }

  locateEnd(): void {
    this.#at = this.#leafCount - 1;
    this.#slot = this.#counts[this.#leaves[this.#at]];
  }

  /** Moves the position back over `node`, as `locate` of its key would. Returns false unless that node is just before it. */
  stepOver(node: number): boolean {
    if (this.before !== node) return false;
    if (--this.#slot === 0 && this.#at > 0) this.#slot = this.#counts[this.#leaves[--this.#at]];
    return true;
  }

  /** The node just before the position that `locate` found, or 0 if there is none. */
  get before(): number {
    // `locate` stops at slot 0 only in the first leaf, so no node precedes that slot.
    return this.#slot === 0 ? 0 : this.#nodes[this.#leaves[this.#at] * LEAF_NODES + this.#slot - 1];
  }

  /** The node just after the position that `locate` found, or 0 if there is none. */
  get after(): number {
    const leaf = this.#leaves[this.#at];
    if (this.#slot < this.#counts[leaf]) return this.#nodes[leaf * LEAF_NODES + this.#slot];
    return this.#at + 1 < this.#leafCount ? this.#nodes[this.#leaves[this.#at + 1] * LEAF_NODES] : 0;
  }

  /** How far through the index the position lies, from 0 to 1. Each leaf counts alike, however full it is. */
  get share(): number {
    return (this.#at + this.#slot / Math.max(1, this.#counts[this.#leaves[this.#at]])) / this.#leafCount;
  }

  /** The node after the position with that `share`, or the last node. */
  nodeAt(share: number): number {
    const at = Math.min(Math.floor(share * this.#leafCount), this.#leafCount - 1);
    const leaf = this.#leaves[at];
    const count = this.#counts[leaf];
    return this.#nodes[
      leaf * LEAF_NODES + Math.min(Math.floor((share * this.#leafCount - at) * count), count - 1)
    ];
  }

  /** Inserts a node at the current position. Call `locate` again before using the position. */
  insert(abbrev: number, node: number): void {
    if (this.#counts[this.#leaves[this.#at]] === LEAF_NODES) this.#makeRoom();
    const leaf = this.#leaves[this.#at];
    const count = this.#counts[leaf];
    const start = leaf * LEAF_NODES;
    if (start + count === this.#nodes.length) this.#growNodes();
    const place = start + this.#slot;
    const abbrevs = this.#abbrevs;
    const nodes = this.#nodes;
    // One loop is several times faster here than two calls of `copyWithin`.
    for (let at = start + count; at > place; at--) {
      abbrevs[at] = abbrevs[at - 1];
      nodes[at] = nodes[at - 1];
    }
    abbrevs[place] = abbrev;
    nodes[place] = node;
    this.#counts[leaf] = count + 1;
    if (this.#slot === 0) this.#firstAbbrevs[this.#at] = abbrev;
  }

  /** Recomputes all abbreviations. The new ones must also sort like the keys. */
  renew(abbrevOf: (node: number) => number): void {
    for (let at = 0; at < this.#leafCount; at++) {
      const start = this.#leaves[at] * LEAF_NODES;
      const end = start + this.#counts[this.#leaves[at]];
      for (let place = start; place < end; place++) this.#abbrevs[place] = abbrevOf(this.#nodes[place]);
      this.#firstAbbrevs[at] = this.#abbrevs[start];
    }
  }

  /** Splits the full leaf at the position, and moves the position to the right half if needed. */
  #makeRoom(): void {
    const isAfterAll = this.#at === this.#leafCount - 1 && this.#slot === LEAF_NODES;
    const leaf = this.#leaves[this.#at];
    const added = this.#leafCount;
    const start = added * LEAF_NODES;
    if (added === this.#leaves.length) this.#growDirectory();
    while (start + LEAF_NODES > this.#nodes.length) this.#growNodes();
    const kept = isAfterAll ? LEAF_NODES : LEAF_NODES / 2;
    const from = leaf * LEAF_NODES;
    this.#abbrevs.copyWithin(start, from + kept, from + LEAF_NODES);
    this.#nodes.copyWithin(start, from + kept, from + LEAF_NODES);
    this.#counts[leaf] = kept;
    this.#counts[added] = LEAF_NODES - kept;
    const next = this.#at + 1;
    this.#leaves.copyWithin(next + 1, next, this.#leafCount);
    this.#firstAbbrevs.copyWithin(next + 1, next, this.#leafCount);
    this.#leaves[next] = added;
    this.#firstAbbrevs[next] = this.#abbrevs[start];
    this.#leafCount++;
    if (this.#slot > kept || isAfterAll) {
      this.#at = next;
      this.#slot -= kept;
    }
  }

  #growNodes(): void {
    const abbrevs = new Float64Array(2 * this.#abbrevs.length);
    const nodes = new Int32Array(abbrevs.length);
    abbrevs.set(this.#abbrevs);
    nodes.set(this.#nodes);
    this.#abbrevs = abbrevs;
    this.#nodes = nodes;
  }

  #growDirectory(): void {
    const leaves = new Int32Array(2 * this.#leaves.length);
    const firstAbbrevs = new Float64Array(leaves.length);
    const counts = new Int32Array(leaves.length);
    leaves.set(this.#leaves);
    firstAbbrevs.set(this.#firstAbbrevs);
    counts.set(this.#counts);
    this.#leaves = leaves;
    this.#firstAbbrevs = firstAbbrevs;
    this.#counts = counts;
  }
}
