/** Reads the keys of several trees in order, each key once. All trees stay open meanwhile, and each step compares one key of each. */

import { compareBytes } from '../../codec/bytes.ts';
import { UNREPORTED_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import type { Cursor, Tree } from './tree.ts';

export const MERGED_TREES_MAX = 16;
const COMPARED_BYTES_PER_COST = 1024;

/**
 * @param trees At most `MERGED_TREES_MAX`.
 * @param take Gets a key, and for each tree its cursor on that key or null. It returns its cost.
 */
export function* mergeTrees(
  trees: readonly Tree[],
  take: (key: Uint8Array, holders: readonly (Cursor | null)[]) => number,
): Work<void> {
  const cursors = trees.map((tree) => tree.cursor());
  const keys = cursors.map(nextKey);
  const holders: (Cursor | null)[] = [...cursors];
  let cost = 0;
  for (let key = findLeast(keys, cursors, holders); key !== null; key = findLeast(keys, cursors, holders)) {
    cost += take(key, holders) + (keys.length * key.length) / COMPARED_BYTES_PER_COST;
    for (let place = 0; place < cursors.length; place++) {
      if (holders[place] === null) continue;
      keys[place] = nextKey(cursors[place]);
      cost += trees[place].takeCost();
    }
    if (cost < UNREPORTED_COST.value) continue;
    yield cost;
    cost = 0;
  }
  yield cost;
}

/** Also notes in `holders` which cursors are on that key. */
function findLeast(
  keys: readonly (Uint8Array | null)[],
  cursors: readonly Cursor[],
  holders: (Cursor | null)[],
): Uint8Array | null {
  let least: Uint8Array | null = null;
  for (let place = 0; place < keys.length; place++) {
    const key = keys[place];
    const order: number = key === null ? 1 : least === null ? -1 : compareBytes(key, least);
    holders[place] = order > 0 ? null : cursors[place];
    if (order >= 0) continue;
    least = key;
    for (let earlier = 0; earlier < place; earlier++) holders[earlier] = null;
  }
  return least;
}

function nextKey(at: Cursor): Uint8Array | null {
  return at.next() ? at.key() : null;
}
