/**
 * The writes of a draft in key order, as a persistent AVL tree. A write copies one path, so an iterator
 * keeps its snapshot. A write, a lookup and a seek cost O(log n).
 */

import { compareBytes } from '../../codec/bytes.ts';
import type { AnyValue } from '../../lsm/large_value.ts';

export interface Change {
  readonly key: Uint8Array;
  /** Null for a delete. */
  readonly value: AnyValue | null;
  /** The position of this change among the transaction's uncommitted writes. */
  readonly sequence: number;
}

export type ChangeTree = TreeNode | null;

interface TreeNode {
  readonly left: ChangeTree;
  readonly item: Change;
  readonly right: ChangeTree;
  readonly height: number;
}

export function findIn(tree: ChangeTree, key: Uint8Array): Change | null {
  for (let node = tree; node !== null;) {
    const order = compareBytes(key, node.item.key);
    if (order === 0) return node.item;
    node = order < 0 ? node.left : node.right;
  }
  return null;
}

/** The item replaces one with the same key. */
export function withItem(tree: ChangeTree, item: Change): TreeNode {
  if (tree === null) return join(null, item, null);
  const order = compareBytes(item.key, tree.item.key);
  if (order === 0) return join(tree.left, item, tree.right);
  return order < 0
    ? balanced(withItem(tree.left, item), tree.item, tree.right)
    : balanced(tree.left, tree.item, withItem(tree.right, item));
}

/** The item with the lowest key above `key`, or at it with `inclusive`. */
export function itemAbove(
  tree: ChangeTree,
  key: Uint8Array,
  bound: 'inclusive' | 'exclusive',
): Change | null {
  let found: Change | null = null;
  for (let node = tree; node !== null;) {
    const order = compareBytes(node.item.key, key);
    if (order === 0 && bound === 'inclusive') return node.item;
    if (order > 0) found = node.item;
    node = order > 0 ? node.left : node.right;
  }
  return found;
}

/** The item with the highest key below `key`; without a key, the last one. */
export function itemBelow(tree: ChangeTree, key: Uint8Array | undefined): Change | null {
  let found: Change | null = null;
  for (let node = tree; node !== null;) {
    const isBelow = key === undefined || compareBytes(node.item.key, key) < 0;
    if (isBelow) found = node.item;
    node = isBelow ? node.right : node.left;
  }
  return found;
}

/** Any item in `[gte, lt)` may be drawn. It guesses the size of a subtree from its height. @param random In `[0, 1)`. */
export function randomItem(
  tree: ChangeTree,
  gte: Uint8Array,
  lt: Uint8Array | undefined,
  random: number,
): Change | null {
  if (tree === null) return null;
  const { left, item, right } = tree;
  if (compareBytes(item.key, gte) < 0) return randomItem(right, gte, lt, random);
  if (lt !== undefined && compareBytes(item.key, lt) >= 0) return randomItem(left, gte, lt, random);
  const [before, after] = [2 ** heightOf(left) - 1, 2 ** heightOf(right) - 1];
  const rank = random * (before + 1 + after);
  if (rank < before) return randomItem(left, gte, lt, rank / before) ?? item;
  return rank < before + 1 ? item : (randomItem(right, gte, lt, (rank - before - 1) / after) ?? item);
}

function heightOf(tree: ChangeTree): number {
  return tree === null ? 0 : tree.height;
}

function join(left: ChangeTree, item: Change, right: ChangeTree): TreeNode {
  return { left, item, right, height: 1 + Math.max(heightOf(left), heightOf(right)) };
}

/** Joins and rebalances subtrees whose heights differ by at most two. */
function balanced(left: ChangeTree, item: Change, right: ChangeTree): TreeNode {
  if (left !== null && left.height > heightOf(right) + 1) {
    const inner = left.right;
    return inner !== null && inner.height > heightOf(left.left)
      ? join(join(left.left, left.item, inner.left), inner.item, join(inner.right, item, right))
      : join(left.left, left.item, join(inner, item, right));
  }
  if (right !== null && right.height > heightOf(left) + 1) {
    const inner = right.left;
    return inner !== null && inner.height > heightOf(right.right)
      ? join(join(left, item, inner.left), inner.item, join(inner.right, right.item, right.right))
      : join(join(left, item, inner), right.item, right.right);
  }
  return join(left, item, right);
}
