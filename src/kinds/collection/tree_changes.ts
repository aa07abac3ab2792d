/**
 * Compares two versions of a member tree, for the change stream. A command reaches a leaf only through the nodes above it. So a
 * node that it has neither read nor written stands for the same members in both versions, and is passed over. The cost is that of
 * the command, whatever the size of the tree.
 */

import { compareBytes, equalBytes } from '../../codec/bytes.ts';
import type { Comparison, MemberChanges, MemberFields, ValueVersion } from '../../protocol/kind_changes.ts';
import { CHUNK_MARK } from './chunk.ts';
import { ChunkArray } from './chunk_array.ts';
import { readHead } from './collection_head.ts';
import { InnerNode } from './inner_node.ts';
import { LAYOUTS } from './stored_collection.ts';
import { Tree } from './tree.ts';
import { EMPTY_ROOT, type TreeNode } from './tree_node.ts';
import { recordNumberOf, TreeRecords } from './tree_records.ts';

/** The ranks `[from, to)`. */
export interface Ranks {
  readonly from: number;
  to: number;
}

/** The members of each version that lie between the same two shared subtrees. */
export interface Stretch {
  readonly before: Ranks;
  readonly after: Ranks;
}

const TREES_BY_TAG = new Map<number, number>(Object.values(LAYOUTS).map(({ tag, trees }) => [tag, trees]));

/** The trees of one version. A missing value, and a tree that its layout lacks, have no members. */
export class Trees {
  readonly #records: TreeRecords;
  readonly #trees: readonly Tree[];

  constructor({ keys, found }: ValueVersion, content: 'stored' | 'empty') {
    const head = content === 'empty' ? null : readHead(found, TREES_BY_TAG.get(found.tag) ?? 0);
    this.#records = new TreeRecords(keys, head?.collection ?? 0, head?.last ?? 0, head?.bytes ?? 0);
    this.#trees = head?.roots.map((root) => new Tree(this.#records, root)) ?? [];
  }

  at(number: number): Tree {
    return this.#trees[number] ?? new Tree(this.#records, EMPTY_ROOT);
  }

  array(): ChunkArray {
    return new ChunkArray(this.#records);
  }

  /** The ranks outside the shared subtrees, by the number of shared members before them. */
  unshared(number: number, touched: ReadonlySet<number> | null): Map<number, Ranks> {
    const { root, size } = this.at(number);
    const found = new Map<number, Ranks>();
    let [rank, shared] = [0, 0];
    const add = (count: number): void => {
      const ranks = found.get(shared) ?? { from: rank, to: rank };
      rank += count;
      ranks.to = rank;
      found.set(shared, ranks);
    };
    const visit = (node: TreeNode): void => {
      if (touched === null || !(node instanceof InnerNode)) add(size);
      else
        for (let at = 0; at < node.count; at++) {
          if (!touched.has(node.target(at))) {
            rank += node.targetSize(at);
            shared += node.targetSize(at);
          } else if (node.height === 1) add(node.targetSize(at));
          else visit(this.#records.child(node, at).content);
        }
    };
    visit(root);
    return found;
  }
}

export class TreeComparison {
  readonly before: Trees;
  readonly after: Trees;
  readonly #touched: ReadonlySet<number> | null;

  constructor({ before, after, touched }: Comparison) {
    const either = (before ?? after) as ValueVersion;
    this.before = new Trees(before ?? either, before === null ? 'empty' : 'stored');
    this.after = new Trees(after ?? either, after === null ? 'empty' : 'stored');
    this.#touched =
      touched && new Set(touched.filter((name) => name.charCodeAt(0) < CHUNK_MARK).map(recordNumberOf));
  }

  /** Where the two versions of a tree may differ, in order. */
  stretches(number: number): Stretch[] {
    const sides = [this.before, this.after].map((trees) => trees.unshared(number, this.#touched));
    const places = [...new Set([...sides[0].keys(), ...sides[1].keys()])].sort((a, b) => a - b);
    const unshared = [0, 0];
    return places.map((shared) => {
      const [before, after] = sides.map((found, side) => {
        const ranks = found.get(shared) ?? { from: shared + unshared[side], to: shared + unshared[side] };
        unshared[side] += ranks.to - ranks.from;
        return ranks;
      });
      return { before, after };
    });
  }

  /** Yields the keys that were added or removed, or whose values differ, in order. Between them it yields its cost. */
  *changedKeys(number: number): Generator<Uint8Array | number, void, void> {
    const [oldTree, newTree] = [this.before.at(number), this.after.at(number)];
    for (const { before, after } of this.stretches(number)) {
      const [old, now] = [oldTree.cursor(before.from), newTree.cursor(after.from)];
      old.next();
      now.next();
      while (old.rank < before.to || now.rank < after.to) {
        const both = Math.min(before.to - old.rank, after.to - now.rank);
        if (both === 0 || old.skipSame(now, both) === 0) {
          const order = both > 0 ? compareBytes(old.key(), now.key()) : old.rank < before.to ? -1 : 1;
          if (order !== 0 || !equalBytes(old.value(), now.value())) yield (order < 0 ? old : now).key();
          if (order <= 0) old.next();
          if (order >= 0) now.next();
        }
        if (oldTree.isCostDue || newTree.isCostDue) yield oldTree.takeCost() + newTree.takeCost();
      }
    }
  }

  /** Like `changedKeys`, for members whose first tree has all keys, and whose second has more about some. */
  *changedKeysOfTwo(): Generator<Uint8Array | number, void, void> {
    yield* this.changedKeys(0);
    const [old, now] = [this.before.at(0), this.after.at(0)];
    if (old.size === 0 || now.size === 0) return;
    for (const key of this.changedKeys(1)) yield typeof key === 'number' || this.isKept(key) ? key : 1;
  }

  /** Whether both versions of the first tree have the key, with the same value. */
  isKept(key: Uint8Array): boolean {
    const [old, now] = [this.before.at(0).get(key), this.after.at(0).get(key)];
    return old !== null && now !== null && equalBytes(old, now);
  }
}

/** @param fieldsOf Describes a member in one version. Null if that lacks it. */
export function* changesOfKeys(
  part: string,
  keys: Iterable<Uint8Array | number>,
  fieldsOf: (side: 'before' | 'after', key: Uint8Array) => MemberFields | null,
): MemberChanges {
  for (const key of keys)
    yield typeof key === 'number'
      ? key
      : { part, before: fieldsOf('before', key), after: fieldsOf('after', key) };
}
