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
import { size } from '../../base/sizes.ts';
import { type ByteText, byteTextOf } from '../../codec/byte_text.ts';
import { commonPrefixLength, equalBytes } from '../../codec/bytes.ts';
import { mixBytes, mixChecksum } from '../../codec/checksum.ts';
import { crc32 } from '../../codec/crc32.ts';
import { runOfOne, type ValueRun } from '../../codec/value_run.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import { InnerNode, prefixOf } from './inner_node.ts';
import { Leaf } from './leaf.ts';
import { REFERENCE_BYTES, writeReference } from './node_format.ts';
import { EMPTY_ROOT, type TreeNode } from './tree_node.ts';
import { Held, type HeldNode, type TreeRecords } from './tree_records.ts';

// The next three decide what a log entry writes, so their normal values must never change.
export const NODE_BYTES = size('tree-node-bytes', 1024, 48);
export const NODE_ENTRIES = 128;
/** A longer value gets its own record, so that changing its neighbours does not rewrite it. */
export const INLINE_VALUE_BYTES = size('tree-inline-value-bytes', 512, 6);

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
const NO_LEAF = new Leaf();

/** A place in a leaf. The `parent` of each node leads back to the root, until the next search. */
interface Path {
  /** The key or rank that it was found by. A key must not change while the collection is open. */
  readonly to: Uint8Array | number;
  readonly held: Held<Leaf>;
  /** The leaf as it was found. */
  readonly leaf: Leaf;
  readonly index: number;
  /** The entry at the place has the key. */
  readonly isFound: boolean;
}

type Edge = 'first' | 'last' | null;

export class Tree {
  size: number;
  #root: HeldNode;
  readonly #records: TreeRecords;
  /** The last path, until the tree changes. Most commands look a member up and then change it. */
  #lastPath: Path | null = null;

  constructor(records: TreeRecords, root: TreeNode) {
    this.#records = records;
    this.#root = new Held(root);
    this.size = root.members;
  }

  get root(): TreeNode {
    return this.#root.content;
  }

  has(key: Uint8Array): boolean {
    return this.#pathToKey(key).isFound;
  }

  /** Like `has`. It is quicker if the key is a little above the one before it, as when they come from another tree. */
  hasNext(key: Uint8Array): boolean {
    const last = this.#lastPath;
    const place = last?.leaf.find(key) ?? -1;
    // A key before the first entry or after the last may lie in another leaf.
    if (last === null || place === -1 || ~place === last.leaf.count) return this.has(key);
    this.#records.cost += MEMBER_COST / 2 + (2 * key.length) / BYTES_PER_COST;
    this.#records.touch();
    return place >= 0;
  }

  /** @param wantedBytes The rest of the value may be left out. */
  get(key: Uint8Array, wantedBytes?: number): Uint8Array | null {
    const path = this.#pathToKey(key);
    return path.isFound ? readValue(path.leaf, path.index, this.#records, wantedBytes) : null;
  }

  /** The number of members whose key is below `key`. */
  rankOf(key: Uint8Array): number {
    const { held, index } = this.#pathToKey(key);
    let rank = index;
    for (let node: HeldNode = held; node.parent !== null; node = node.parent)
      rank += node.parent.content.membersBefore(node.index);
    return rank;
  }

  /** Returns whether the key is new. `value` must not change until the collection is saved. */
  set(key: Uint8Array, value: Uint8Array = EMPTY): boolean {
    const path = this.#pathToKey(key);
    const isNew = !path.isFound;
    this.#insert(path, key, value, isNew ? 1 : 0);
    return isNew;
  }

  /** Returns whether the key was there. */
  delete(key: Uint8Array): boolean {
    const path = this.#pathToKey(key);
    if (!path.isFound) return false;
    this.#remove(path, 1);
    return true;
  }

  /** A cursor on the member of that rank, which must exist. */
  at(rank: number): Cursor {
    const cursor = this.cursor(rank);
    if (!cursor.next()) this.#refuseRank(rank);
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
    if (rank >= this.size) this.#refuseRank(rank);
    const path = this.pathToRank(rank);
    this.#insert(path, path.leaf.key(path.index), value, 0);
  }

  removeAt(rank: number): void {
    if (rank >= this.size) this.#refuseRank(rank);
    this.#remove(this.pathToRank(rank), 1);
  }

  /** Only for `TreeLoader`. The leaf's keys must be above all others. */
  appendLeaf(leaf: Leaf): void {
    const records = this.#records;
    const last = this.pathToRank(this.size);
    if (this.size === 0) this.#root = new Held(leaf);
    else {
      const parent = last.held.parent ?? this.#addRoot();
      const separator = shortestSeparator(last.leaf, leaf);
      records.edit(parent).insert(parent.content.count, separator, records.add(new Held(leaf)), leaf.count);
      this.#countAbove(parent, leaf.count);
    }
    this.size += leaf.count;
    this.#lastPath = null;
    this.#splitUpwards(last.held.parent ?? this.#root, 'last');
    records.checksum = mixChecksum(records.checksum, crc32(leaf.lendBytes()));
    records.cost += 4 * NODE_COST;
  }

  /** Removes the ranks `[from, to)`, a leaf at a time. @throws Refused if they are too many. */
  *removeRange(from: number, to: number): Work<void> {
    assert(from >= 0 && to <= this.size, 'the range lies in the tree', { from, to, size: this.size });
    checkRemoved(to - from);
    for (let left = to - from; left > 0;) {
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

  /** Adds the cost of other work in a loop over its members. */
  addCost(cost: number): void {
    this.#records.cost += cost;
  }

  /** Counts work that reads no member as reading so many bytes, which bounds a log entry. @throws Refused if that is too much. */
  touch(bytes: number): void {
    this.#records.touch(bytes);
  }

  /** Whether `takeCost` is worth a yield, which passes through all generators above. A loop that asks must end with one. */
  get isCostDue(): boolean {
    return this.#records.isCostDue;
  }

  /** Only for `Cursor`. */
  pathToRank(rank: number): Path {
    if (!(rank >= 0 && rank <= this.size))
      assert(false, 'the rank lies in the tree', { rank, size: this.size });
    this.#records.cost += NODE_COST * (this.root.height + 1);
    if (this.#lastPath?.to === rank) return this.#lastPath;
    let left = rank;
    let held = this.#root;
    while (isInner(held)) {
      const node = held.content;
      const { members } = node;
      const last = node.count - 1;
      let index = 0;
      // A queue works at the end, which needs no counting.
      if (2 * left >= members && left >= members - node.targetSize(last)) {
        index = last;
        left -= members - node.targetSize(last);
      } else for (; index < last && left >= node.targetSize(index); index++) left -= node.targetSize(index);
      held = this.#descend(held, index);
    }
    const leaf = held as Held<Leaf>;
    this.#lastPath = { to: rank, held: leaf, leaf: leaf.content, index: left, isFound: false };
    return this.#lastPath;
  }

  /** A method of its own, so that its callers build the details only on failure. */
  #refuseRank(rank: number): void {
    assert(false, 'a member has the rank', { rank, size: this.size });
  }

  #pathToKey(key: Uint8Array): Path {
    this.#records.cost += (NODE_COST + (8 * key.length) / BYTES_PER_COST) * (this.root.height + 1);
    if (this.#lastPath?.to !== key) this.#lastPath = this.#search(key);
    this.#records.touch();
    return this.#lastPath;
  }

  #search(key: Uint8Array): Path {
    const prefix = prefixOf(key);
    let held = this.#root;
    while (isInner(held)) held = this.#descend(held, held.content.findChild(key, prefix));
    const leaf = held as Held<Leaf>;
    const place = leaf.content.find(key);
    return {
      to: key,
      held: leaf,
      leaf: leaf.content,
      index: place < 0 ? ~place : place,
      isFound: place >= 0,
    };
  }

  #descend(parent: Held<InnerNode>, index: number): HeldNode {
    const child = this.#records.child(parent.content, index);
    child.parent = parent;
    child.index = index;
    return child;
  }

  /** @param added 0: the member at the path's place is replaced. */
  #insert(path: Path, key: Uint8Array, value: Uint8Array, added: 0 | 1): void {
    const { held, leaf, index } = path;
    const records = this.#records;
    const removed = added === 0 ? 1 : 0;
    this.#freeValues(leaf, index, index + removed);
    const isInline = value.length <= INLINE_VALUE_BYTES.value;
    const stored = isInline ? value : referenceTo(records.add(new Held(value)), value.length);
    const changed = this.#editLeaf(path, added);
    changed.put(index, removed, key, stored, isInline ? 0 : 1);
    records.checksum = mixBytes(mixBytes(records.checksum, key), stored);
    records.cost += NODE_COST + value.length / BYTES_PER_COST;
    records.addedBytes += MEMBER_OVERHEAD_BYTES + key.length + value.length;
    if (isOverfull(changed)) this.#splitUpwards(held, edgeOf(path, added));
  }

  #splitUpwards(first: HeldNode, edge: Edge): void {
    for (let node: HeldNode | null = first; node !== null && isOverfull(node.content); node = node.parent)
      this.#split(node.parent ?? this.#addRoot(), node.index, node, edge);
  }

  /** Returns the path's leaf for the caller to change, which gives it `added` more members. */
  #editLeaf({ held, index }: Path, added: number): Leaf {
    const records = this.#records;
    const leaf = records.edit(held);
    this.size += added;
    records.checksum = mixChecksum(mixChecksum(records.checksum, index), this.size);
    this.#lastPath = null;
    if (added !== 0) this.#countAbove(held, added);
    return leaf;
  }

  #countAbove(held: HeldNode, added: number): void {
    const records = this.#records;
    for (let node = held; node.parent !== null; node = node.parent)
      records.edit(node.parent).addMembers(node.index, added);
  }

  #addRoot(): Held<InnerNode> {
    const root = new InnerNode(this.root.height + 1);
    root.insert(0, '', this.#records.add(this.#root), this.size);
    const held = new Held(root);
    this.#root = held;
    return held;
  }

  /** A tree that grows at one edge, as a queue does, is split there. That leaves its nodes full. */
  #split(parent: Held<InnerNode>, index: number, child: HeldNode, edge: Edge): void {
    const records = this.#records;
    const left = records.edit(child);
    const least = leastEntries(left);
    const wanted = edge === null ? left.middle() : edge === 'first' ? 0 : left.count;
    const at = Math.max(least, Math.min(wanted, left.count - least));
    const right = left.copy();
    right.remove(0, at);
    left.remove(at, left.count);
    const separator = right instanceof Leaf ? shortestSeparator(left as Leaf, right) : right.separator(0);
    if (right instanceof InnerNode) right.replaceFirstKey('');
    const moved = right.members;
    const number = records.add(new Held(right));
    const above = records.edit(parent);
    above.addMembers(index, -moved);
    above.insert(index + 1, separator, number, moved);
  }

  /** Removes members of the path's leaf, from its place on. */
  #remove(path: Path, count: number): void {
    const { held, leaf, index } = path;
    this.#freeValues(leaf, index, index + count);
    this.#editLeaf(path, -count).remove(index, index + count);
    for (let node: HeldNode = held; node.parent !== null; node = node.parent)
      if (!this.#dissolve(node.parent, node.index, node)) break;
    while (this.root instanceof InnerNode && this.root.count <= 1) {
      const child = this.root.count === 0 ? null : this.#records.child(this.root, 0);
      this.#root = new Held(child?.content ?? EMPTY_ROOT);
      if (child !== null) this.#records.free(child);
    }
  }

  #freeValues(leaf: Leaf, from: number, to: number): void {
    for (let at = from; at < to; at++)
      if (leaf.isReference(at)) this.#records.freeValue(leaf.target(at), leaf.targetSize(at));
  }

  /** Drops an empty node, or merges a small one with a sibling. Returns whether the parent has lost an entry. */
  #dissolve(parent: Held<InnerNode>, index: number, child: HeldNode): boolean {
    const records = this.#records;
    const above = records.edit(parent);
    const { count, length } = child.content;
    if (count === 0) {
      records.free(child);
      above.remove(index, index + 1);
      return true;
    }
    if (above.count === 1 || 4 * length > NODE_BYTES.value || 4 * count > NODE_ENTRIES) return false;
    const sibling = records.child(above, index === 0 ? 1 : index - 1);
    if (length + sibling.content.length > NODE_BYTES.value || count + sibling.content.count > NODE_ENTRIES)
      return false;
    const [left, right] = index === 0 ? [child, sibling] : [sibling, child];
    const rightIndex = Math.max(index, 1);
    const joined = records.edit(left);
    if (joined instanceof Leaf) joined.join(right.content as Leaf);
    else joined.join(right.content as InnerNode, above.separator(rightIndex));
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
  #leaf = NO_LEAF;
  /** The current member's place in the leaf. */
  #index = NO_PLACE;
  #memberCost = MEMBER_COST;

  constructor(tree: Tree, records: TreeRecords, rank: number, direction: 1 | -1) {
    this.#tree = tree;
    this.#records = records;
    this.#direction = direction;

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

  /** @param skipped So many bytes at its start are left out. */
  key(skipped = 0): Uint8Array {
    return this.#leaf.key(this.#index, skipped);
  }

  /** Does not read a long value of another length. */
  hasValue(value: Uint8Array): boolean {
    return (
      this.#leaf.hasValue(this.#index, value) ??
      (this.valueLength === value.length && equalBytes(this.value(), value))
    );
  }

  /**
   * For forward cursors on two versions of one tree: moves both past up to so many members that are stored alike, and returns their
   * number. It may stop early, at the end of a leaf. Equal long values in different records are not alike.
   */
  skipSame(other: Cursor, countMax: number): number {
    const count = this.#leaf.countSame(this.#index, other.#leaf, other.#index, countMax);
    if (count > 0) {
      this.#skip(count);
      other.#skip(count);
    }
    return count;
  }

  #skip(count: number): void {
    this.rank += count - 1;
    this.#index += count - 1;
    this.#records.cost += (count - 1) * this.#memberCost;
    this.next();
  }

  value(): Uint8Array {
    return readValue(this.#leaf, this.#index, this.#records);
  }

  /** The current value and some that follow it in its leaf, `countMax` at most. A forward cursor moves to the last of them. */
  values(countMax: number): ValueRun {
    if (this.#leaf.isReference(this.#index)) return runOfOne(this.value());
    const run = this.#leaf.values(this.#index, countMax);
    const records = this.#records;
    const steps = run.bounds.length / 2 - 1;
    this.rank += steps;
    this.#index += steps;
    for (let step = 0; step < steps; step++) records.touch();
    records.cost += steps * this.#memberCost;
    return run;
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

function isInner(node: HeldNode): node is Held<InnerNode> {
  return node.content.height > 0;
}

function referenceTo(record: number, length: number): Uint8Array {
  const bytes = new Uint8Array(REFERENCE_BYTES);
  writeReference(bytes, 0, record, length);
  return bytes;
}

/** The edge of the tree at which the path's member lies. A replaced member never counts as the last. */
function edgeOf({ held, index }: Path, added: 0 | 1): Edge {
  let isFirst = index === 0;
  let isLast = added === 1 && index === held.content.count - 1;
  for (let node: HeldNode = held; node.parent !== null; node = node.parent) {
    isFirst &&= node.index === 0;
    isLast &&= node.index === node.parent.content.count - 1;
  }
  return isLast ? 'last' : isFirst ? 'first' : null;
}

function readValue(leaf: Leaf, index: number, records: TreeRecords, wantedBytes?: number): Uint8Array {
  return leaf.value(index, wantedBytes) ?? records.value(leaf.target(index));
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

function shortestSeparator(left: Leaf, right: Leaf): ByteText {
  const first = right.key(0);
  return byteTextOf(
    first,
    0,
    Math.min(first.length, commonPrefixLength(left.key(left.count - 1), first) + 1),
  );
}
