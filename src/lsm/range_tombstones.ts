/**
 * A range tombstone deletes all earlier writes to the keys `[gte, lt)`. Tombstones may overlap, so a set of them is stored
 * as sorted, disjoint fragments. Each fragment lists the sequence numbers of the tombstones that cover it, and a lookup is
 * one binary search (RocksDB, "DeleteRange: a new native operation", 2018).
 *
 * A tombstone hides only lower sequence numbers. So a write that follows `deleteRange` in the same log entry survives, and
 * earlier writes of that entry get point tombstones (see `Memtable.addRange`).
 */
import { compareBytes } from '../codec/bytes.ts';
import type { Index } from '../log/entry.ts';

export interface RangeTombstone {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  readonly sequence: Index;
}

/** A key range that is covered by the same tombstones throughout. */
export interface Fragment {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
  /** Newest first, without duplicates. Never empty. */
  readonly sequences: readonly Index[];
}

export class RangeTombstones {
  /** Ascending; they do not overlap. Never empty. */
  readonly fragments: readonly Fragment[];

  private constructor(fragments: readonly Fragment[]) {
    this.fragments = fragments;
  }

  /** Returns null for an empty list. */
  static of(tombstones: readonly RangeTombstone[]): RangeTombstones | null {
    return tombstones.length === 0 ? null : new RangeTombstones(fragmentsOf(tombstones));
  }

  /** The sequence number of the newest tombstone at or below `visible` that covers the key, or 0. */
  coverAt(key: Uint8Array, visible: Index): Index {
    const fragment = this.fragmentAt(key);
    if (fragment === null) return 0;
    for (const sequence of fragment.sequences) if (sequence <= visible) return sequence;
    return 0;
  }

  fragmentAt(key: Uint8Array): Fragment | null {
    const { fragments } = this;
    let low = 0;
    let high = fragments.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(fragments[middle].lt, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low < fragments.length && compareBytes(fragments[low].gte, key) <= 0 ? fragments[low] : null;
  }

  /** Returns the set plus one tombstone, which must be at least as new as all others. Much cheaper than a rebuild. */
  with({ gte, lt, sequence }: RangeTombstone): RangeTombstones {
    const [before, within, after]: Fragment[][] = [[], [], []];
    let from = gte;
    for (const old of this.fragments) {
      const low = compareBytes(old.gte, gte) > 0 ? old.gte : gte;
      const end = compareBytes(old.lt, lt) < 0 ? old.lt : lt;
      if (compareBytes(low, end) >= 0) {
        (low === gte ? before : after).push(old);
        continue;
      }
      if (compareBytes(old.gte, low) < 0) before.push({ ...old, lt: low });
      if (compareBytes(end, old.lt) < 0) after.push({ ...old, gte: end });
      if (compareBytes(from, low) < 0) within.push({ gte: from, lt: low, sequences: [sequence] });
      const sequences = old.sequences[0] === sequence ? old.sequences : [sequence].concat(old.sequences);
      within.push({ gte: low, lt: end, sequences });
      from = end;
    }
    if (compareBytes(from, lt) < 0) within.push({ gte: from, lt, sequences: [sequence] });
    return new RangeTombstones(before.concat(within, after));
  }

  /** One tombstone for each fragment and sequence number, in order. */
  toList(): RangeTombstone[] {
    return this.fragments.flatMap(({ gte, lt, sequences }) =>
      sequences.map((sequence) => ({ gte, lt, sequence })),
    );
  }
}

/** Clips the tombstones to `[low, end)`. A null bound is open. */
export function clipTombstones(
  tombstones: readonly RangeTombstone[],
  low: Uint8Array | null,
  end: Uint8Array | null,
): RangeTombstone[] {
  const clipped: RangeTombstone[] = [];
  for (const { gte, lt, sequence } of tombstones) {
    const from = low !== null && compareBytes(gte, low) < 0 ? low : gte;
    const to = end !== null && compareBytes(lt, end) > 0 ? end : lt;
    if (compareBytes(from, to) < 0) clipped.push({ gte: from, lt: to, sequence });
  }
  return clipped;
}

/** Splits the tombstones at all their bounds, then joins adjacent fragments that have the same sequence numbers. */
function fragmentsOf(tombstones: readonly RangeTombstone[]): Fragment[] {
  const byStart = [...tombstones].sort((a, b) => compareBytes(a.gte, b.gte));
  const bounds = tombstones.flatMap(({ gte, lt }) => [gte, lt]).sort(compareBytes);
  const fragments: Fragment[] = [];
  let active: RangeTombstone[] = [];
  let next = 0;
  for (let at = 0; at + 1 < bounds.length; at++) {
    const gte = bounds[at];
    const lt = bounds[at + 1];
    if (compareBytes(gte, lt) === 0) continue;
    active = active.filter((tombstone) => compareBytes(tombstone.lt, gte) > 0);
    for (; next < byStart.length && compareBytes(byStart[next].gte, gte) <= 0; next++)
      active.push(byStart[next]);
    if (active.length === 0) continue;
    const sequences = [...new Set(active.map(({ sequence }) => sequence))].sort((a, b) => b - a);
    const last = fragments[fragments.length - 1];
    if (last !== undefined && compareBytes(last.lt, gte) === 0 && isSame(last.sequences, sequences)) {
      fragments[fragments.length - 1] = { gte: last.gte, lt, sequences };
    } else fragments.push({ gte, lt, sequences });
  }
  return fragments;
}

function isSame(a: readonly Index[], b: readonly Index[]): boolean {
  return a.length === b.length && a.every((sequence, at) => sequence === b[at]);
}
