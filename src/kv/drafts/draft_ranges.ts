/** The ranges that a draft has deleted: sorted, disjoint and immutable. A lookup is a binary search. */

import { compareBytes } from '../../codec/bytes.ts';
import type { Change } from './change_tree.ts';

export interface DeletedRange {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  /** The position of this deletion among the uncommitted writes. It hides only the earlier ones. */
  readonly sequence: number;
}

export type DeletedRanges = readonly DeletedRange[];

/** The new range replaces the parts of older ones that it overlaps. */
export function withRange(ranges: DeletedRanges, range: DeletedRange): DeletedRanges {
  const before = ranges.slice(0, firstEndingAfter(ranges, range.gte) + 1);
  const after = ranges.slice(firstEndingAfter(ranges, range.lt));
  const last = before.at(-1);
  if (last !== undefined && compareBytes(last.lt, range.gte) > 0) {
    before.pop();
    if (compareBytes(last.gte, range.gte) < 0) before.push({ ...last, lt: range.gte });
  }
  if (after.length > 0 && compareBytes(after[0].gte, range.lt) < 0) after[0] = { ...after[0], gte: range.lt };
  return before.concat(range, after);
}

export function rangeContaining(ranges: DeletedRanges, key: Uint8Array): DeletedRange | null {
  const at = firstEndingAfter(ranges, key);
  return at < ranges.length && compareBytes(ranges[at].gte, key) <= 0 ? ranges[at] : null;
}

/** Whether a later range deletion covers the changed key. */
export function isHidden(change: Change, ranges: DeletedRanges): boolean {
  return (rangeContaining(ranges, change.key)?.sequence ?? 0) > change.sequence;
}

function firstEndingAfter(ranges: DeletedRanges, key: Uint8Array): number {
  let low = 0;
  let high = ranges.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareBytes(ranges[middle].lt, key) > 0) high = middle;
    else low = middle + 1;
  }
  return low;
}
