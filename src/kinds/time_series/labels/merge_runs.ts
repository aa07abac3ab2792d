/** Merges sorted lists in pairs, as work. Of two equal items one is kept. */

import type { Work } from '../../../kv/work.ts';

/** So many items are handled between two yields, which costs about a fifth as many microseconds. */
const STEP_ITEMS = 2048;
const STEP_COST = STEP_ITEMS / 5;

export function* mergeRuns<T>(
  sorted: readonly (readonly T[])[],
  compare: (one: T, other: T) => number,
): Work<readonly T[]> {
  const runs = sorted.filter(({ length }) => length > 0);
  for (let next = 0, steps = 0; next + 1 < runs.length; next += 2) {
    const [one, other] = [runs[next], runs[next + 1]];
    const merged: T[] = [];
    for (let [a, b] = [0, 0]; a < one.length || b < other.length;) {
      const order = b === other.length ? -1 : a === one.length ? 1 : compare(one[a], other[b]);
      merged.push(order <= 0 ? one[a++] : other[b]);
      if (order >= 0) b++;
      if (++steps % STEP_ITEMS === 0) yield STEP_COST;
    }
    runs.fill([], next, next + 2).push(merged);
  }
  return runs.at(-1) ?? [];
}
