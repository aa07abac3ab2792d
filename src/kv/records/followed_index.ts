/**
 * How an index follows the keys under some prefixes of a bucket. Vector indexes and search indexes both work this way.
 *
 * An entry that writes a covered key ends by updating the index, so no way of writing needs code of its own. The keys that existed
 * before the index are its **backlog**, and each tick indexes some of them.
 */

import { commonPrefixLength, compareBytes } from '../../codec/bytes.ts';
import type { Work } from '../work.ts';
import { keyAfter, keysIn } from './collections.ts';
import { prefixRange } from './key_space.ts';
import type { KeyRange, StoreView } from './key_value_store.ts';

type Range = Required<KeyRange>;
type Scope = { readonly bucket: string } & (
  | { readonly prefix: Uint8Array }
  | { readonly prefixes: readonly Uint8Array[] }
);

export type FollowedIndex = Scope & {
  /** The range of store keys that are not indexed yet, or null if none are left. */
  readonly backlog: Range | null;
  /** The number of backlog keys that have been read. */
  readonly scanned: number;
};

/** Makes an index agree with what is stored at these store keys. It may stop after `bytesMax`, and returns how many it has read. */
export type Update<Index> = (index: Index, keys: readonly Uint8Array[], bytesMax: number) => Work<number>;

/** What one tick may read of a backlog. It decides what the tick writes, so it must never change. */
export interface BackfillLimits {
  readonly keys: number;
  readonly bytes: number;
}

/** By an index, or by a list of them. Neither ever changes. */
const cachedRanges = new WeakMap<object, readonly Range[]>();

/** The covered store keys, as ranges that are sorted and do not overlap. */
export function coveredRanges(scopes: Scope | readonly Scope[]): readonly Range[] {
  let ranges = cachedRanges.get(scopes);
  if (ranges !== undefined) return ranges;
  const all = [scopes].flat().flatMap((scope) => {
    const prefixes = 'prefix' in scope ? [scope.prefix] : scope.prefixes;
    return prefixes.map((prefix) => prefixRange(scope.bucket, prefix));
  });
  const kept: Range[] = [];
  for (const range of all.sort((one, other) => compareBytes(one.gte, other.gte)))
    if (kept.length === 0 || compareBytes(range.gte, kept[kept.length - 1].lt) >= 0) kept.push(range);
  ranges = kept;
  cachedRanges.set(scopes, ranges);
  return ranges;
}

/** Whether the index, or one of the indexes, follows this store key. */
export function covers(scopes: Scope | readonly Scope[], key: Uint8Array): boolean {
  const ranges = coveredRanges(scopes);
  let [low, high] = [0, ranges.length];
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if (compareBytes(ranges[middle].gte, key) <= 0) low = middle;
    else high = middle;
  }
  return high > 0 && commonPrefixLength(ranges[low].gte, key) === ranges[low].gte.length;
}

/** The backlog of a new index. */
export function backlogOf(store: StoreView, scope: Scope): Range | null {
  const ranges = coveredRanges(scope);
  for (const range of ranges.toReversed()) {
    const [last] = keysIn(store, { ...range, reverse: true }, 1);
    if (last !== undefined) return { gte: ranges[0].gte, lt: keyAfter(last) };
  }
  return null;
}

export function hasBacklog({ backlog }: FollowedIndex): boolean {
  return backlog !== null;
}

/** Copies of the first covered store keys of a range. */
export function coveredKeysIn(
  store: StoreView,
  scopes: Scope | readonly Scope[],
  within: Range,
  countMax = Number.POSITIVE_INFINITY,
): Uint8Array[] {
  let keys: Uint8Array[] = [];
  for (const range of coveredRanges(scopes)) {
    const gte = compareBytes(range.gte, within.gte) > 0 ? range.gte : within.gte;
    const lt = compareBytes(range.lt, within.lt) < 0 ? range.lt : within.lt;
    if (keys.length < countMax && compareBytes(gte, lt) < 0)
      keys = keys.concat(keysIn(store, { gte, lt }, countMax - keys.length));
  }
  return keys;
}

/** Indexes the first keys of the backlog, and returns the index with the rest. */
export function* backfill<Index extends FollowedIndex>(
  store: StoreView,
  index: Index,
  limits: BackfillLimits,
  update: Update<Index>,
): Work<Index> {
  if (index.backlog === null) return index;
  const keys = coveredKeysIn(store, index, index.backlog, limits.keys);
  const read = yield* update(index, keys, limits.bytes);
  const backlog = read === 0 ? null : { ...index.backlog, gte: keyAfter(keys[read - 1]) };
  return { ...index, backlog, scanned: index.scanned + read };
}
