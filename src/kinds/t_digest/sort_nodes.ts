/**
 * Sorts the nodes of a digest by their means. The order of equal means decides which nodes are merged, so this is the quicksort that
 * gives Redis' order: Lomuto's partition around the middle node. Unlike Redis' it never takes quadratic time. It passes over runs of
 * equal means, and finishes with a heapsort if the partitions have been too uneven.
 */

import type { Work } from '../../kv/work.ts';

/** So many nodes are compared or moved in about a microsecond. */
export const NODES_PER_COST = 128;
const STEP_VISITS = 32 * 1024;
/** The partitions may visit each node so many times. Random input needs fewer than 30 at the largest size. */
const VISITS_PER_NODE_MAX = 128;

/** @param pairs The mean and the weight of each node. */
export function* sortNodes(pairs: Float64Array, count: number): Work<void> {
  const ranges = [0, count - 1];
  for (let left = VISITS_PER_NODE_MAX * count; ranges.length > 0;) {
    if (left < 0) return yield* heapsort(pairs, count);
    const visits = divideSome(pairs, ranges);
    left -= visits;
    yield visits / NODES_PER_COST;
  }
}

/** Returns the number of nodes that it has visited. @param ranges The first and the last node of each unsorted range. */
function divideSome(pairs: Float64Array, ranges: number[]): number {
  let visits = 0;
  while (ranges.length > 0 && visits < STEP_VISITS) {
    const last = ranges.pop() as number;
    let first = ranges.pop() as number;
    visits += last - first + 1;
    if (last - first > 1 && isLevel(pairs, first, last))
      for (; last - first > 1; first++) {
        swap(pairs, (first + last) >> 1, last);
        swap(pairs, first, last);
      }
    if (last - first > 1) {
      const pivot = partition(pairs, first, last);
      if (pivot - first > 1) ranges.push(first, pivot - 1);
      if (last - pivot > 1) ranges.push(pivot + 1, last);
    } else if (pairs[2 * first] > pairs[2 * last]) swap(pairs, first, last);
  }
  return visits;
}

function isLevel(pairs: Float64Array, first: number, last: number): boolean {
  let at = last;
  while (at > first && pairs[2 * at] === pairs[2 * first]) at--;
  return at === first;
}

/** Returns the place of the pivot. */
function partition(pairs: Float64Array, first: number, last: number): number {
  swap(pairs, (first + last) >> 1, last);
  const pivot = pairs[2 * last];
  let below = first;
  for (let at = first; at < last; at++) if (pairs[2 * at] < pivot) swap(pairs, below++, at);
  swap(pairs, below, last);
  return below;
}

function* heapsort(pairs: Float64Array, count: number): Work<void> {
  for (let step = count + (count >> 1) - 1; step > 0; step--) {
    if (step < count) swap(pairs, 0, step);
    sink(pairs, Math.max(0, step - count), Math.min(step, count));
    if (step % 1024 === 0) yield STEP_VISITS / NODES_PER_COST;
  }
}

function sink(pairs: Float64Array, from: number, count: number): void {
  for (let at = from, child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
    if (child + 1 < count && pairs[2 * child + 2] > pairs[2 * child]) child++;
    if (pairs[2 * child] <= pairs[2 * at]) return;
    swap(pairs, at, child);
  }
}

function swap(pairs: Float64Array, one: number, other: number): void {
  const mean = pairs[2 * one];
  const weight = pairs[2 * one + 1];
  pairs[2 * one] = pairs[2 * other];
  pairs[2 * one + 1] = pairs[2 * other + 1];
  pairs[2 * other] = mean;
  pairs[2 * other + 1] = weight;
}
