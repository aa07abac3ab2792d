/**
 * Remembers key ranges in which readers found only tombstones and deleted values, so that the next reader can jump over
 * them. This keeps the cost of a queue constant, although its first key is read and deleted over and over.
 *
 * A range is empty from write number `since` on, and readers of an earlier moment ignore it. A delete leaves a range
 * unchanged, and a put splits it. The ranges live in memory only.
 */
import { size } from '../base/sizes.ts';
import { compareBytes } from '../codec/bytes.ts';
import { keyAfter } from './table_format.ts';

interface EmptyRange {
  readonly from: Uint8Array;
  /** Exclusive, and greater than `from`. */
  readonly to: Uint8Array;
  readonly since: number;
  /** Roughly how many dead keys a reader would have to skip without this range. */
  readonly keys: number;
  /** The range's priority in the cache: the lowest is evicted first. See `#use`. */
  worth: number;
}

/** How many empty ranges are remembered. If one is evicted, the next reader that scans it records it again. */
const RANGES_MAX = size('empty-ranges', 64, 2);

export class EmptyRanges {
  readonly #ranges: EmptyRange[] = [];
  #evictedWorth = 0;

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  /** The end of the range that contains the key, or null if none does. */
  endAt(key: Uint8Array, moment: number): Uint8Array | null {
    const range = this.#ranges[this.#firstEndingAfter(key)];
    if (range === undefined || range.since > moment || compareBytes(range.from, key) > 0) return null;
    this.#use(range);
    return range.to;
  }

  /** The start of the empty range that covers the keys just below `end`, or null if there is none. */
  startBelow(end: Uint8Array, moment: number): Uint8Array | null {
    const range = this.#ranges[this.#firstEndingAt(end)];
    if (range === undefined || range.since > moment || compareBytes(range.from, end) >= 0) return null;
    this.#use(range);
    return range.from;
  }

  /**
   * Copies `from` and `to`. The new range absorbs the ranges that it overlaps or touches.
   * @param keys The dead keys counted in it, excluding those of known ranges.
   */
  add(from: Uint8Array, to: Uint8Array, since: number, keys: number): void {
    if (compareBytes(from, to) >= 0) return;
    const ranges = this.#ranges;
    const first = this.#firstEndingAt(from);
    let next = first;
    let merged = { from, to, since, keys };
    for (; next < ranges.length && compareBytes(ranges[next].from, to) <= 0; next++) {
      const other = ranges[next];
      merged.keys += other.keys;
      const isWithin = compareBytes(other.from, from) >= 0 && compareBytes(other.to, to) <= 0;
      if (isWithin) continue;
      merged = {
        from: compareBytes(other.from, merged.from) < 0 ? other.from : merged.from,
        to: compareBytes(other.to, merged.to) > 0 ? other.to : merged.to,
        since: Math.max(other.since, merged.since),
        keys: merged.keys,
      };
    }
    const range = { ...merged, from: merged.from.slice(), to: merged.to.slice(), worth: 0 };
    this.#use(range);
    ranges.splice(first, next - first, range);
    this.#evict();
  }

  /** Splits the range that contains a newly written key. */
  cutAt(key: Uint8Array): void {
    const ranges = this.#ranges;
    const at = this.#firstEndingAfter(key);
    const range = ranges[at];
    if (range === undefined || compareBytes(range.from, key) > 0) return;
    const own = key.slice();
    const parts = [
      { ...range, to: own },
      { ...range, from: keyAfter(own) },
    ];
    ranges.splice(at, 1, ...parts.filter(({ from, to }) => compareBytes(from, to) < 0));
    this.#evict();
  }

  clear(): void {
    this.#ranges.length = 0;
  }

  /**
   * A range is worth the keys it lets readers skip, plus the worth of the last evicted range. So a long range outlasts many
   * short ones, but is evicted eventually if unused (GreedyDual: Young, "The k-server dual and loose competitiveness for
   * paging", 1994).
   */
  #use(range: EmptyRange): void {
    range.worth = this.#evictedWorth + range.keys;
  }

  #evict(): void {
    const ranges = this.#ranges;
    if (ranges.length <= RANGES_MAX.value) return;
    let least = 0;
    for (let at = 1; at < ranges.length; at++) if (ranges[at].worth < ranges[least].worth) least = at;
    this.#evictedWorth = ranges[least].worth;
    ranges.splice(least, 1);
  }

  /** Position of the first range whose `to` is greater than the key. */
  #firstEndingAfter(key: Uint8Array): number {
    const ranges = this.#ranges;
    let low = 0;
    let high = ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(ranges[middle].to, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Position of the first range whose `to` is at least the key. */
  #firstEndingAt(key: Uint8Array): number {
    const at = this.#firstEndingAfter(key);
    return at > 0 && compareBytes(this.#ranges[at - 1].to, key) === 0 ? at - 1 : at;
  }
}
