/**
 * Union, intersection and difference of stored sets. A command may name over 100,000 keys, so only a few sets are open at a time.
 * Members stay in their hashed form, which is the same in every set.
 */

import { size } from '../../base/sizes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { OfKeys } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { MERGED_TREES_MAX, mergeTrees } from '../collection/merged_trees.ts';
import type { Cursor, Tree } from '../collection/tree.ts';
import { openSet } from './stored_set.ts';

export type Combination = 'union' | 'intersection' | 'difference';

/** Receives a hashed member, and returns the cost of that. A union may give it a member repeatedly. */
export type Take = (key: Uint8Array) => number;

/** An intersection checks candidates in batches, which spreads the cost of opening the other sets. */
const BATCH_MEMBERS = size('combined-members', 256, 2);
const BATCH_BYTES = size('combined-bytes', 1024 * 1024, 20);

/** @throws WrongType if any key holds no set, even if the result does not depend on it. */
export function combine(keys: LiveKeys, sets: OfKeys, combination: Combination, take: Take): Work<unknown> {
  if (combination === 'union') return unite(keys, sets, take);
  if (combination === 'difference') return subtract(keys, sets, take);
  return intersect(keys, sets, Number.POSITIVE_INFINITY, take);
}

/** Whether `combineInOrder` takes the command. A union keeps all its sets open. */
export function canCombineInOrder(sets: OfKeys, combination: Combination): boolean {
  return combination !== 'union' || sets.keys.length <= MERGED_TREES_MAX;
}

/** Like `combine`, but gives each member once, in the order of a set. */
export function combineInOrder(
  keys: LiveKeys,
  sets: OfKeys,
  combination: Combination,
  take: Take,
): Work<unknown> {
  return combination === 'union' ? merge(keys, sets, take) : combine(keys, sets, combination, take);
}

function* merge(keys: LiveKeys, { bucket, keys: names }: OfKeys, take: Take): Work<void> {
  const trees: Tree[] = [];
  for (const name of names) trees.push(yield* openTree(keys, bucket, name));
  yield* mergeTrees(trees, take);
}

function* unite(keys: LiveKeys, { bucket, keys: names }: OfKeys, take: Take): Work<void> {
  for (const name of names) {
    const tree = yield* openTree(keys, bucket, name);
    for (const at = tree.cursor(); at.next();) {
      tree.addCost(take(at.key()));
      if (tree.isCostDue) yield tree.takeCost();
    }
    yield tree.takeCost();
  }
}

/** Looks up the members of the smallest set in the others, the smaller ones first. Returns their number, at most `limit`. */
export function* intersect(
  keys: LiveKeys,
  { bucket, keys: names }: OfKeys,
  limit: number,
  take: Take,
): Work<number> {
  // Sets of similar size share a class. That orders them well enough, without a sort.
  const bySize: Uint8Array[][] = Array.from({ length: 33 }, () => []);
  let smallest = { at: 0, size: Number.POSITIVE_INFINITY, sizeClass: 0 };
  for (const name of names) {
    const { size } = yield* openTree(keys, bucket, name);
    const sizeClass = 32 - Math.clz32(Math.min(size, 2 ** 31));
    const at = bySize[sizeClass].push(name) - 1;
    if (size < smallest.size) smallest = { at, size, sizeClass };
  }
  const first = yield* openTree(keys, bucket, bySize[smallest.sizeClass].splice(smallest.at, 1)[0]);
  const others = bySize.flat();
  let count = 0;
  for (const at = first.cursor(); at.rank + 1 < first.size && count < limit;) {
    let batch = yield* nextBatch(first, at);
    for (let other = 0; other < others.length && batch.length > 0; other++)
      batch = yield* heldBy(yield* openTree(keys, bucket, others[other]), batch);
    for (const key of batch.slice(0, limit - count)) {
      first.addCost(take(key));
      if (first.isCostDue) yield first.takeCost();
    }
    yield first.takeCost();
    count = Math.min(limit, count + batch.length);
  }
  return count;
}

function* nextBatch(tree: Tree, at: Cursor): Work<Uint8Array[]> {
  const batch: Uint8Array[] = [];
  for (let bytes = 0; batch.length < BATCH_MEMBERS.value && bytes < BATCH_BYTES.value && at.next();) {
    const key = at.key();
    batch.push(key);
    bytes += key.length;
    if (tree.isCostDue) yield tree.takeCost();
  }
  yield tree.takeCost();
  return batch;
}

function* heldBy(tree: Tree, candidates: readonly Uint8Array[]): Work<Uint8Array[]> {
  const held: Uint8Array[] = [];
  for (const key of candidates) {
    if (tree.hasNext(key)) held.push(key);
    if (tree.isCostDue) yield tree.takeCost();
  }
  yield tree.takeCost();
  return held;
}

/** Strikes out members of the first set by their rank, one bit each. Each other set costs the smaller of the two sizes. */
function* subtract(keys: LiveKeys, { bucket, keys: names }: OfKeys, take: Take): Work<void> {
  const first = yield* openTree(keys, bucket, names[0]);
  const struck = new Uint8Array(Math.ceil(first.size / 8));
  const isStruck = (rank: number): boolean => (struck[Math.floor(rank / 8)] & (1 << (rank % 8))) !== 0;
  const strike = (rank: number): void => {
    struck[Math.floor(rank / 8)] |= 1 << (rank % 8);
  };
  for (const name of names.slice(1)) {
    const other = yield* openTree(keys, bucket, name);
    const isSmaller = other.size < first.size;
    for (const at = (isSmaller ? other : first).cursor(); at.next();) {
      if (isSmaller) {
        const key = at.key();
        if (first.has(key)) strike(first.rankOf(key));
      } else if (!isStruck(at.rank) && other.hasNext(at.key())) strike(at.rank);
      first.addCost(other.takeCost());
      if (first.isCostDue) yield first.takeCost();
    }
  }
  for (const at = first.cursor(); at.next();) {
    if (!isStruck(at.rank)) first.addCost(take(at.key()));
    if (first.isCostDue) yield first.takeCost();
  }
  yield first.takeCost();
}

function* openTree(keys: LiveKeys, bucket: string, key: Uint8Array): Work<Tree> {
  const { members } = openSet(keys, { bucket, key });
  yield 2 * recordCost(key.length, members.root.length);
  return members;
}
