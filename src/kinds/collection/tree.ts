/**
 * The members of a collection, as a B+ tree whose inner nodes count the members below each child. So a member is found by its key or
 * by its rank in logarithmic time. A list uses only ranks, and has empty keys.
 *
 * Nodes are records of the store (`tree_records.ts`) and are only ever looked up, never iterated over. Removed members therefore
 * leave no tombstones that a later command must pass. The root lives in the key's record, so a small collection is that record alone.
 *
 * In an inner node, the key of entry `i` is above all keys of earlier children and at most the first key of child `i`. The key of
 * entry 0 is ignored. All byte strings that a tree returns are copies.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { commonPrefixLength } from '../../codec/bytes.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { reference, TreeNode } from './tree_node.ts';
import { Held, type HeldNode, type TreeRecords } from './tree_records.ts';

// The next three decide what a log entry writes, so their normal values must never change.
const NODE_BYTES = size('tree-node-bytes', 1024, 48);
const NODE_ENTRIES = 128;
/** A longer value gets its own record, so that changing its neighbours does not rewrite it. */
const INLINE_VALUE_BYTES = size('tree-inline-value-bytes', 512, 6);

/** An entry's tombstones must fit into memory, and other writes wait for it. */
export const REMOVED_MEMBERS_MAX = 5_000_000;
/** What a member counts towards limits, besides its bytes. */
export const MEMBER_OVERHEAD_BYTES = 16;
/** The cost of passing one node, and of reading one member of a leaf, as `Work` yields it. */
const NODE_COST = 1;
const MEMBER_COST = 0.3;
const BYTES_PER_COST = 1024;
/** A step in either direction from here stays outside every leaf. */
const NO_PLACE = -2;
const EMPTY: Uint8Array = new Uint8Array(0);

/** The way to a place in a leaf. `indexes[n]` is the entry of `nodes[n]` that leads on; the last is the place itself. */
interface Path {
  /** The key or rank that it was found by. A key must not change while the collection is open. */
  readonly to: Uint8Array | number;
  readonly nodes: HeldNode[];
  readonly indexes: number[];
  /** The leaf as it was found. */
  leaf: TreeNode;
  index: number;
}

export class Tree {
  size: number;
  #root: HeldNode;
  readonly #records: TreeRecords;
  /** The last path, until the tree changes. Most commands look a member up and then change it. */
  #lastPath: Path | null = null;

  constructor(records: TreeRecords, root: TreeNode, size: number) {
    this.#records = records;
    this.#root = new Held(root);
    this.size = size;
  }

  get root(): TreeNode {
    return this.#root.content;
  }

  has(key: Uint8Array): boolean {
    return holds(this.#pathToKey(key), key);
  }

  get(key: Uint8Array): Uint8Array | null {
    const path = this.#pathToKey(key);
    return holds(path, key) ? readValue(path.leaf, path.index, this.#records) : null;
  }

  /** The number of members whose key is below `key`. */
  rankOf(key: Uint8Array): number {
    const { nodes, indexes, index } = this.#pathToKey(key);
    let rank = index;
    for (let level = 0; level < nodes.length - 1; level++)
      rank += nodes[level].content.countMembers(indexes[level]);
    return rank;
  }

  /** Returns whether the key is new. `value` must not change until the collection is saved. */
  set(key: Uint8Array, value: Uint8Array = EMPTY): boolean {
    const path = this.#pathToKey(key);
    const isNew = !holds(path, key);
    this.#insert(path, key, value, isNew ? 1 : 0);
    return isNew;
  }

  /** Returns whether the key was there. */
  delete(key: Uint8Array): boolean {
    const path = this.#pathToKey(key);
    if (!holds(path, key)) return false;
    this.#remove(path, 1);
    return true;
  }

  /** A cursor on the member of that rank, which must exist. */
  at(rank: number): Cursor {
    const cursor = this.cursor(rank);
    assert(cursor.next(), 'a member has the rank', { rank, size: this.size });
    return cursor;
  }

  /** A cursor whose first `next` moves to that rank. It is invalid once the tree changes. */
  cursor(rank = 0, direction: 1 | -1 = 1): Cursor {
    return new Cursor(this, this.#records, rank, direction);
  }

  /** For a tree without keys. `rank` may be the size. */
  insertAt(rank: number, value: Uint8Array): void {
    this.#insert(this.pathToRank(rank), EMPTY, value, 1);
  }

  replaceAt(rank: number, value: Uint8Array): void {
    assert(rank < this.size, 'a member has the rank', { rank, size: this.size });
    const path = this.pathToRank(rank);
    this.#insert(path, path.leaf.key(path.index), value, 0);
  }

  removeAt(rank: number): void {
    assert(rank < this.size, 'a member has the rank', { rank, size: this.size });
    this.#remove(this.pathToRank(rank), 1);
  }

  /** Removes the ranks `[from, to)`, a leaf at a time. @throws Refused if they are too many. */
  *removeRange(from: number, to: number): Work<void> {
    assert(from >= 0 && to <= this.size, 'the range lies in the tree', { from, to, size: this.size });
    checkRemoved(to - from);
    for (let left = to - from; left > 0; ) {
      const path = this.pathToRank(from);
      const count = Math.min(left, path.leaf.count - path.index);
      this.#remove(path, count);
      left -= count;
      yield this.takeCost();
    }
  }

  /** The cost of the work on this tree's collection since the last call. A loop over members yields it. */
  takeCost(): number {
    return this.#records.takeCost();
  }

  /** Whether `takeCost` is worth a yield, which passes through all generators above. A loop that asks must end with one. */
  get isCostDue(): boolean {
    return this.#records.isCostDue;
  }

  /** Only for `Cursor`. */
  pathToRank(rank: number): Path {
    assert(rank >= 0 && rank <= this.size, 'the rank lies in the tree', { rank, size: this.size });
    this.#records.cost += NODE_COST * (this.root.height + 1);
    if (this.#lastPath?.to === rank) return this.#lastPath;
    const path = this.#beginPath(rank);
    let left = rank;
    let members = this.size;
    for (let level = 0; path.leaf.height > 0; level++) {
      const node = path.leaf;
      const last = node.count - 1;
      let index = 0;
      // A queue works at the end, which needs no counting.
      if (2 * left >= members && left >= members - node.targetSize(last)) {
        index = last;
        left -= members - node.targetSize(last);
      } else for (; index < last && left >= node.targetSize(index); index++) left -= node.targetSize(index);
      members = node.targetSize(index);
      this.#descend(path, level, index);
    }
    return this.#endPath(path, left);
  }

  #pathToKey(key: Uint8Array): Path {
    this.#records.cost += (NODE_COST + (8 * key.length) / BYTES_PER_COST) * (this.root.height + 1);
    let path = this.#lastPath;
    if (path?.to !== key) {
      path = this.#beginPath(key);
      for (let level = 0; path.leaf.height > 0; level++) this.#descend(path, level, path.leaf.findChild(key));
      this.#endPath(path, path.leaf.find(key));
    }
    this.#records.touch();
    return path;
  }

  #beginPath(to: Path['to']): Path {
    const leaf = this.root;
    const nodes = new Array<HeldNode>(leaf.height + 1);
    nodes[0] = this.#root;
    this.#lastPath = null;
    return { to, nodes, indexes: new Array<number>(leaf.height + 1), leaf, index: 0 };
  }

  /** Extends a path by a child of its last node. */
  #descend(path: Path, level: number, index: number): void {
    const child = this.#records.node(path.leaf.target(index));
    if (child.content.height !== path.leaf.height - 1)
      throw new CorruptionError(
        `collection ${this.#records.id}`,
        0,
        `its node ${child.number} has a wrong height`,
      );
    path.indexes[level] = index;
    path.nodes[level + 1] = child;
    path.leaf = child.content;
  }

  #endPath(path: Path, index: number): Path {
    path.indexes[path.indexes.length - 1] = index;
    path.index = index;
    this.#lastPath = path;
    return path;
  }

  /** @param added 0: the member at the path's place is replaced. */
  #insert(path: Path, key: Uint8Array, value: Uint8Array, added: 0 | 1): void {
    const { nodes, indexes, leaf, index } = path;
    const records = this.#records;
    const removed = added === 0 ? 1 : 0;
    this.#freeValues(leaf, index, index + removed);
    const isInline = value.length <= INLINE_VALUE_BYTES.value;
    const stored = isInline ? value : reference(records.add(new Held(value)), value.length);
    const changed = this.#editLeaf(path, added);
    changed.put(index, removed, key, stored, isInline ? 0 : 1);
    records.cost += NODE_COST + value.length / BYTES_PER_COST;
    records.addedBytes += MEMBER_OVERHEAD_BYTES + key.length + value.length;
    if (!isOverfull(changed)) return;
    const edge = edgeOf(path, added);
    for (let level = nodes.length - 1; level >= 0 && isOverfull(nodes[level].content); level--) {
      if (level === 0) this.#split(this.#addRoot(), 0, nodes[0], edge);
      else this.#split(nodes[level - 1], indexes[level - 1], nodes[level], edge);
    }
  }

  /** Returns the path's leaf for the caller to change, which gives it `added` more members. */
  #editLeaf({ nodes, indexes }: Path, added: number): TreeNode {
    const records = this.#records;
    const leaf = records.edit(nodes[nodes.length - 1]);
    this.size += added;
    this.#lastPath = null;
    for (let level = 0; added !== 0 && level < nodes.length - 1; level++)
      records.edit(nodes[level]).addMembers(indexes[level], added);
    return leaf;
  }

  #addRoot(): HeldNode {
    const root = TreeNode.empty(this.root.height + 1);
    root.put(0, 0, EMPTY, reference(this.#records.add(this.#root), this.size), 1);
    this.#root = new Held(root);
    return this.#root;
  }

  /** A tree that grows at one edge, as a queue does, is split there. That leaves its nodes full. */
  #split(parent: HeldNode, index: number, child: HeldNode, edge: 'first' | 'last' | null): void {
    const records = this.#records;
    const left = records.edit(child);
    const least = leastEntries(left);
    const wanted = edge === null ? left.middle() : edge === 'first' ? 0 : left.count;
    const at = Math.max(least, Math.min(wanted, left.count - least));
    const right = left.copy();
    right.remove(0, at);
    left.remove(at, left.count);
    let separator = right.key(0);
    if (left.height > 0) replaceFirstKey(right, EMPTY);
    else separator = separator.subarray(0, commonPrefixLength(left.key(at - 1), separator) + 1);
    const moved = right.countMembers();
    const number = records.add(new Held(right));
    const above = records.edit(parent);
    above.addMembers(index, -moved);
    above.put(index + 1, 0, separator, reference(number, moved), 1);
  }

  /** Removes members of the path's leaf, from its place on. */
  #remove(path: Path, count: number): void {
    const { nodes, indexes, leaf, index } = path;
    this.#freeValues(leaf, index, index + count);
    this.#editLeaf(path, -count).remove(index, index + count);
    for (let level = nodes.length - 1; level > 0; level--)
      if (!this.#dissolve(nodes[level - 1], indexes[level - 1], nodes[level])) break;
    while (this.root.height > 0 && this.root.count <= 1) {
      const child = this.root.count === 0 ? null : this.#records.node(this.root.target(0));
      this.#root = new Held(child?.content ?? TreeNode.empty(0));
      if (child !== null) this.#records.free(child);
    }
  }

  #freeValues(leaf: TreeNode, from: number, to: number): void {
    for (let at = from; at < to; at++)
      if (leaf.isReference(at)) this.#records.freeValue(leaf.target(at), leaf.targetSize(at));
  }

  /** Drops an empty node, or merges a small one with a sibling. Returns whether the parent has lost an entry. */
  #dissolve(parent: HeldNode, index: number, child: HeldNode): boolean {
    const records = this.#records;
    const above = records.edit(parent);
    const { count, length } = child.content;
    if (count === 0) {
      records.free(child);
      above.remove(index, index + 1);
      return true;
    }
    if (above.count === 1 || 4 * length > NODE_BYTES.value || 4 * count > NODE_ENTRIES) return false;
    const sibling = records.node(above.target(index === 0 ? 1 : index - 1));
    if (length + sibling.content.length > NODE_BYTES.value || count + sibling.content.count > NODE_ENTRIES)
      return false;
    const [left, right] = index === 0 ? [child, sibling] : [sibling, child];
    const rightIndex = Math.max(index, 1);
    const moved = right.content.copy();
    if (moved.height > 0) replaceFirstKey(moved, above.key(rightIndex));
    records.edit(left).join(moved);
    records.free(right);
    above.addMembers(rightIndex - 1, above.targetSize(rightIndex));
    above.remove(rightIndex, rightIndex + 1);
    return true;
  }
}

/** Reads members in the order of their ranks. It holds no memory of the store, so work may pause between its steps. */
export class Cursor {
  /** The rank of the current member. */
  rank: number;
  readonly #tree: Tree;
  readonly #records: TreeRecords;
  readonly #direction: 1 | -1;
  #leaf: TreeNode;
  /** The current member's place in the leaf. */
  #index = NO_PLACE;
  #memberCost = MEMBER_COST;

  constructor(tree: Tree, records: TreeRecords, rank: number, direction: 1 | -1) {
    this.#tree = tree;
    this.#records = records;
    this.#direction = direction;
    this.#leaf = tree.root;
    this.rank = rank - direction;
  }

  /** Returns false at the end of the tree. */
  next(): boolean {
    this.rank += this.#direction;
    this.#index += this.#direction;
    if (this.rank < 0 || this.rank >= this.#tree.size) return false;
    if (!(this.#index >= 0 && this.#index < this.#leaf.count)) this.#enterLeaf();
    this.#records.touch();
    this.#records.cost += this.#memberCost;
    return true;
  }

  #enterLeaf(): void {
    const { leaf, index } = this.#tree.pathToRank(this.rank);
    this.#leaf = leaf;
    this.#index = index;
    this.#memberCost = MEMBER_COST + leaf.length / leaf.count / BYTES_PER_COST;
  }

  key(): Uint8Array {
    return this.#leaf.key(this.#index);
  }

  value(): Uint8Array {
    return readValue(this.#leaf, this.#index, this.#records);
  }

  /** Does not read a long value. */
  get valueLength(): number {
    const index = this.#index;
    return this.#leaf.isReference(index) ? this.#leaf.targetSize(index) : this.#leaf.valueLength(index);
  }
}

/** @throws Refused if one command may not remove so many members. */
export function checkRemoved(count: number): void {
  if (count <= REMOVED_MEMBERS_MAX) return;
  throw new Refused(
    `the command would remove ${count} members, the limit is ${REMOVED_MEMBERS_MAX} (max removed members): remove them in parts`,
  );
}

function holds({ leaf, index }: Path, key: Uint8Array): boolean {
  return index < leaf.count && leaf.compare(index, key) === 0;
}

/** The edge of the tree at which the path's member lies. A replaced member never counts as the last. */
function edgeOf({ nodes, indexes }: Path, added: 0 | 1): 'first' | 'last' | null {
  if (added === 1 && indexes.every((index, level) => index === nodes[level].content.count - 1)) return 'last';
  return indexes.every((index) => index === 0) ? 'first' : null;
}

function readValue(leaf: TreeNode, index: number, records: TreeRecords): Uint8Array {
  return leaf.value(index) ?? records.value(leaf.target(index));
}

/** A split leaves an inner node at least two children, or long keys could make the tree ever higher. */
function leastEntries(node: TreeNode): number {
  return node.height === 0 ? 1 : 2;
}

function isOverfull(node: TreeNode): boolean {
  return (
    node.count > NODE_ENTRIES || (node.length > NODE_BYTES.value && node.count >= 2 * leastEntries(node))
  );
}

function replaceFirstKey(node: TreeNode, key: Uint8Array): void {
  node.put(0, 1, key, reference(node.target(0), node.targetSize(0)), 1);
}
