/** Sorts the fragments of a buffer by name, with a radix sort from the first byte on. It takes half the time of a sort by comparison. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { compareRanges, FragmentCursor } from './fragments.ts';

const INSERTION_SORT_MAX = 16;
/** A bucket for the names that have ended, and one for each byte. */
const BUCKETS = 257;
/** All are 0 between two splits. */
const bucketEnds = new Int32Array(BUCKETS);

/**
 * Also joins the fragments of one list, in their order.
 * @param start It leaves out the names that do not begin so.
 */
export function sortFragments(bytes: Uint8Array, start: ByteText = ''): Uint8Array {
  const sort = new FragmentSort(bytes, offsetsOf(bytes, start));
  sort.run();
  const sorted = new ByteWriter(start === '' ? bytes.length + 16 : 256);
  for (let first = 0; first < sort.order.length;) first = sort.writeList(sorted, first);
  return sorted.view();
}

/** Four for each fragment: where its name begins and ends, and where its changes do. */
function offsetsOf(bytes: Uint8Array, start: ByteText): number[] {
  const offsets: number[] = [];
  const above = `${start}\u0100`;
  for (const at = FragmentCursor.of(bytes); at.advance();)
    if (start === '' || (at.compareName(start) >= 0 && at.compareName(above) < 0))
      offsets.push(at.nameStart, at.nameEnd, at.start, at.end);
  return offsets;
}

class FragmentSort {
  /** A fragment is the place of its first offset. */
  readonly order: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #offsets: readonly number[];
  readonly #spare: Int32Array;
  readonly #buckets: Uint16Array;
  /** The parts of `order` that are left to sort: where each begins and ends, and how many first bytes its names share. */
  readonly #parts: number[] = [];

  constructor(bytes: Uint8Array, offsets: readonly number[]) {
    this.#bytes = bytes;
    this.#offsets = offsets;
    const count = offsets.length / 4;
    this.order = new Int32Array(count);
    for (let at = 0; at < count; at++) this.order[at] = 4 * at;
    this.#spare = new Int32Array(count);
    this.#buckets = new Uint16Array(count);
  }

  run(): void {
    const parts = this.#parts;
    this.#sort(0, this.order.length, 0);
    for (let at = 0; at < parts.length; at += 3) this.#split(parts[at], parts[at + 1], parts[at + 2]);
  }

  /** Writes the fragments of one list as one. Returns where the next list begins in `order`. */
  writeList(to: ByteWriter, first: number): number {
    const { order } = this;
    const offsets = this.#offsets;
    let [end, length] = [first, 0];
    do length += offsets[order[end] + 3] - offsets[order[end] + 2];
    while (++end < order.length && this.#compare(order[first], order[end], 0) === 0);
    to.varint(offsets[order[first] + 1] - offsets[order[first]]);
    to.range(this.#bytes, offsets[order[first]], offsets[order[first] + 1]);
    to.varint(length);
    for (let at = first; at < end; at++)
      to.range(this.#bytes, offsets[order[at] + 2], offsets[order[at] + 3]);
    return end;
  }

  #sort(low: number, high: number, depth: number): void {
    if (high - low > INSERTION_SORT_MAX) {
      this.#parts.push(low, high, depth);
      return;
    }
    const { order } = this;
    for (let next = low + 1; next < high; next++) {
      const fragment = order[next];
      let at = next;
      for (; at > low && this.#compare(order[at - 1], fragment, depth) > 0; at--) order[at] = order[at - 1];
      order[at] = fragment;
    }
  }

  #split(low: number, high: number, depth: number): void {
    const { order } = this;
    const spare = this.#spare;
    const buckets = this.#buckets;
    // Most parts are small, and use only the buckets of a few letters.
    let [lowest, highest] = [BUCKETS, 0];
    for (let at = low; at < high; at++) {
      const bucket = this.#bucketOf(order[at], depth);
      buckets[at] = bucket;
      bucketEnds[bucket]++;
      lowest = Math.min(lowest, bucket || BUCKETS);
      highest = Math.max(highest, bucket);
    }
    const ended = low + bucketEnds[0];
    bucketEnds[0] = low;
    for (let bucket = lowest, start = ended; bucket <= highest; bucket++) {
      start += bucketEnds[bucket];
      bucketEnds[bucket] = start - bucketEnds[bucket];
    }
    for (let at = low; at < high; at++) spare[bucketEnds[buckets[at]]++] = order[at];
    for (let at = low; at < high; at++) order[at] = spare[at];
    bucketEnds[0] = 0;
    for (let bucket = lowest, start = ended; bucket <= highest; bucket++) {
      const end = bucketEnds[bucket];
      bucketEnds[bucket] = 0;
      if (end - start > 1) this.#sort(start, end, depth + 1);
      start = end;
    }
  }

  #bucketOf(fragment: number, depth: number): number {
    const at = this.#offsets[fragment] + depth;
    return at < this.#offsets[fragment + 1] ? 1 + this.#bytes[at] : 0;
  }

  #compare(one: number, other: number, depth: number): number {
    const bytes = this.#bytes;
    const offsets = this.#offsets;
    return compareRanges(
      bytes,
      offsets[one] + depth,
      offsets[one + 1],
      bytes,
      offsets[other] + depth,
      offsets[other + 1],
    );
  }
}
