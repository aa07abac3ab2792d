/**
 * Passes a tree, such as a reply or a result, to another thread in pieces. A list may have hundreds of thousands of items.
 * `postMessage` would copy them all at once, each with its whole underlying buffer. It also refuses functions, so lazy
 * parts of a reply are made here, as their turn comes.
 */
import { bytesOf, textOf } from '../script/values.ts';

export interface Tree {
  readonly type: string;
  readonly items?: readonly Tree[];
  readonly value?: unknown;
  /** A lazy list has these, and asking for its `items` would make them all. */
  readonly each?: () => Iterable<Tree>;
  readonly length?: number;
  /** A reply for each protocol. They travel as two items. */
  readonly 2?: Tree;
  readonly 3?: Tree;
}

/** A node without its items. Short bytes travel as `latin1`, which is cheaper than a buffer of their own. */
type Flat = Omit<Tree, 'items'> & { readonly itemCount?: number; readonly latin1?: string };

export interface Piece {
  /** Some of the tree's nodes, in preorder. */
  readonly nodes: Flat[];
  /** The transfer list for `postMessage`. */
  readonly buffers: ArrayBuffer[];
}

const PIECE_NODES = 1024;
const PIECE_BYTES = 1024 * 1024;
const SHORT_BYTES = 1024;

export function* piecesOf(tree: Tree): Generator<Piece, void, void> {
  let piece: Piece = { nodes: [], buffers: [] };
  let bytes = 0;
  const open: Iterator<Tree>[] = [[tree].values()];
  for (let list = open.at(-1); list !== undefined; list = open.at(-1)) {
    const next = list.next();
    if (next.done === true) {
      open.pop();
      continue;
    }
    if (piece.nodes.length >= PIECE_NODES || bytes >= PIECE_BYTES) {
      yield piece;
      piece = { nodes: [], buffers: [] };
      bytes = 0;
    }
    const node = next.value;
    const branch = branchOf(node);
    piece.nodes.push(branch?.flat ?? flatten(node, piece.buffers));
    if (branch !== null) open.push(branch.items[Symbol.iterator]());
    else if (node.value instanceof Uint8Array) bytes += node.value.length;
  }
  yield piece;
}

/** Null for a node without items. */
function branchOf(node: Tree): { readonly flat: Flat; readonly items: Iterable<Tree> } | null {
  const { type } = node;
  if (node.each !== undefined) return { flat: { type, itemCount: node.length ?? 0 }, items: node.each() };
  const { 2: inResp2, 3: inResp3 } = node;
  if (inResp2 && inResp3) return { flat: { type, itemCount: 2 }, items: [inResp2, inResp3] };
  if (!('items' in node)) return null;
  const { items = [], ...fields } = node;
  return { flat: { ...fields, itemCount: items.length }, items };
}

function flatten(node: Tree, buffers: ArrayBuffer[]): Flat {
  const { type, value } = node;
  if (!(value instanceof Uint8Array)) return node;
  if (value.length <= SHORT_BYTES) return { type, latin1: textOf(value) };
  const copy = new Uint8Array(value);
  buffers.push(copy.buffer);
  return { type, value: copy };
}

/** Reassembles one tree from its pieces. */
export class PieceJoiner {
  /** The lists that still lack items, the innermost last. */
  readonly #open: { readonly items: Tree[]; readonly itemCount: number }[] = [];
  #root: Tree | null = null;

  /** Returns the tree once its last piece has arrived, and null before. */
  add(nodes: readonly Flat[]): Tree | null {
    const open = this.#open;
    for (const flat of nodes) {
      const parent = open.at(-1);
      const node = this.#restore(flat);
      if (parent === undefined) this.#root = node;
      else parent.items.push(node);
      while (open.length > 0 && open.at(-1)?.items.length === open.at(-1)?.itemCount) open.pop();
    }
    return open.length === 0 ? this.#root : null;
  }

  #restore(flat: Flat): Tree {
    if (flat.latin1 !== undefined) return { type: flat.type, value: bytesOf(flat.latin1) };
    if (flat.itemCount === undefined) return flat;
    const { itemCount, ...fields } = flat;
    const items: Tree[] = [];
    this.#open.push({ items, itemCount });
    if (flat.type !== 'by-protocol') return { ...fields, items };
    return {
      type: flat.type,
      get 2() {
        return items[0];
      },
      get 3() {
        return items[1];
      },
    };
  }
}
