/** A node of a member tree (`tree.ts`) is a leaf or an inner node. `node_format.ts` has their stored form. */
import { byteTextOf } from '../../codec/byte_text.ts';
import { InnerNode } from './inner_node.ts';
import { Leaf } from './leaf.ts';
import { damagedNode, HEADER_BYTES } from './node_format.ts';

export type TreeNode = Leaf | InnerNode;

/** Commands change copies, so all empty trees share it. */
export const EMPTY_ROOT: TreeNode = new Leaf();

/** Copies `source[start, end)`. @throws CorruptionError */
export function loadNode(source: Uint8Array, start: number, end: number): TreeNode {
  if (end - start < HEADER_BYTES || end > source.length) throw damagedNode();
  const text = byteTextOf(source, start, end);
  return source[start] === 0 ? Leaf.load(text) : InnerNode.load(text);
}
