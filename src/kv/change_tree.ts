/**
 * The writes of a draft in the order of their keys: an AVL tree whose nodes never change. A write copies one path, so a cursor
 * goes on seeing the tree as it was when the cursor was made. A write, a lookup and a seek cost O(log n).
 */
import { compareBytes } from '../codec/bytes.ts';

export interface Keyed {
  readonly key: Uint8Array;
}

export type ChangeTree<T extends Keyed> = TreeNode<T> | null;

interface TreeNode<T extends Keyed> {
  readonly left: ChangeTree<T>;
  readonly item: T;
  readonly right: ChangeTree<T>;
  readonly height: number;
}

export function findIn<T extends Keyed>(tree: ChangeTree<T>, key: Uint8Array): T | null {
  for (let node = tree; node !== null; ) {
    const order = compareBytes(key, node.item.key);
    if (order === 0) return node.item;
    node = order < 0 ? node.left : node.right;
  }
  return null;
}

/** The item replaces one with the same key. */
export function withItem<T extends Keyed>(tree: ChangeTree<T>, item: T): TreeNode<T> {
  if (tree === null) return join(null, item, null);
  const order = compareBytes(item.key, tree.item.key);
  if (order === 0) return join(tree.left, item, tree.right);
  return order < 0
    ? balanced(withItem(tree.left, item), tree.item, tree.right)
    : balanced(tree.left, tree.item, withItem(tree.right, item));
}

/** The item with the lowest key above `key`, or at it with `inclusive`. */
export function itemAbove<T extends Keyed>(
  tree: ChangeTree<T>,
  key: Uint8Array,
  bound: 'inclusive' | 'exclusive',
): T | null {
  let found: T | null = null;
  for (let node = tree; node !== null; ) {
    const order = compareBytes(node.item.key, key);
    if (order === 0 && bound === 'inclusive') return node.item;
    if (order > 0) found = node.item;
    node = order > 0 ? node.left : node.right;
  }
  return found;
}

/** The item with the highest key below `key`; without a key, the last one. */
export function itemBelow<T extends Keyed>(tree: ChangeTree<T>, key: Uint8Array | undefined): T | null {
  let found: T | null = null;
  for (let node = tree; node !== null; ) {
    const isBelow = key === undefined || compareBytes(node.item.key, key) < 0;
    if (isBelow) found = node.item;
    node = isBelow ? node.right : node.left;
  }
  return found;
}

function heightOf(tree: ChangeTree<Keyed>): number {
  return tree === null ? 0 : tree.height;
}

function join<T extends Keyed>(left: ChangeTree<T>, item: T, right: ChangeTree<T>): TreeNode<T> {
  return { left, item, right, height: 1 + Math.max(heightOf(left), heightOf(right)) };
}

/** As `join`, of subtrees whose heights differ by two at most. */
function balanced<T extends Keyed>(left: ChangeTree<T>, item: T, right: ChangeTree<T>): TreeNode<T> {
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
