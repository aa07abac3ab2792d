/**
 * A **fragment** has changes of one list, oldest first (`changes.ts`). Two fragments of a list are joined without reading them.
 *
 *     fragment: the list's name, after its length | changes, after their length
 *
 * Each posting passes through here four times, so this works on offsets and makes no object for a fragment.
 */

import { assert } from '../../../base/assert.ts';
import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { VarintReader } from '../../../codec/varint.ts';

const EMPTY = new Uint8Array(0);
/** So many bytes of a name fit a number, at 9 bits each: 0 stands for the name's end. */
const KEY_BYTES = 5;
/** A sort's key leaves room for a fragment's place, and so has only so many bytes. */
const SORT_KEY_BYTES = 4;
const PLACES = 2 ** 17;
const INSERTION_SORT_MAX = 12;

/** Walks the fragments of some pages. */
export class FragmentCursor {
  bytes: Uint8Array = EMPTY;
  nameStart = 0;
  nameEnd = 0;
  /** The changes. */
  start = 0;
  end = 0;
  /** The beginning of the name, as a number that sorts alike. */
  key = 0;
  #reader = new VarintReader(EMPTY);
  readonly #nextPage: () => Uint8Array | null;

  /** @param nextPage Its bytes must stay valid. */
  constructor(nextPage: () => Uint8Array | null) {
    this.#nextPage = nextPage;
  }

  static of(fragments: Uint8Array): FragmentCursor {
    const pages = [fragments];
    return new FragmentCursor(() => pages.pop() ?? null);
  }

  /** Like `next`, without `key`. */
  skip(): boolean {
    while (this.end === this.bytes.length) {
      const page = this.#nextPage();
      if (page === null) return false;
      [this.bytes, this.end, this.#reader] = [page, 0, new VarintReader(page)];
    }
    const reader = this.#reader;
    reader.offset = this.end;
    const nameLength = reader.read();
    this.nameStart = reader.offset;
    reader.offset += nameLength;
    this.nameEnd = reader.offset;
    const length = reader.read();
    this.start = reader.offset;
    this.end = this.start + length;
    return true;
  }

  next(): boolean {
    if (!this.skip()) return false;
    this.key = keyOf(this.bytes, this.nameStart, this.nameEnd, KEY_BYTES);
    return true;
  }

  /** Moves on to the first list that does not come before that name. */
  seek(name: ByteText): boolean {
    while (this.next()) if (this.compareName(name) >= 0) return true;
    return false;
  }

  /** Below 0 if the list's name comes before that one. */
  compareName(name: ByteText): number {
    const { bytes, nameStart } = this;
    const length = this.nameEnd - nameStart;
    for (let at = 0, common = Math.min(length, name.length); at < common; at++) {
      const difference = bytes[nameStart + at] - name.charCodeAt(at);
      if (difference !== 0) return difference;
    }
    return length - name.length;
  }
}

/** Walks the lists of several sorted cursors, in the order of their names. */
export class MergedFragments {
  /** Those that have a list left, oldest first. */
  #cursors: FragmentCursor[];
  /** The first `#count` are at the current list. */
  readonly #current: FragmentCursor[] = [];
  #count = 0;

  /** @param cursors Each is at its first list. */
  constructor(cursors: FragmentCursor[]) {
    this.#cursors = cursors;
  }

  next(): boolean {
    const current = this.#current;
    for (let at = 0; at < this.#count; at++) if (!current[at].next()) this.#remove(current[at]);
    const cursors = this.#cursors;
    let count = 0;
    for (let at = 0; at < cursors.length; at++) {
      const cursor = cursors[at];
      const order = count === 0 ? -1 : cursor.key - current[0].key || compareCursors(cursor, current[0]);
      if (order < 0) count = 0;
      if (order <= 0) current[count++] = cursor;
    }
    this.#count = count;
    return count > 0;
  }

  get name(): ByteText {
    const { bytes, nameStart, nameEnd } = this.#current[0];
    return byteTextOf(bytes, nameStart, nameEnd);
  }

  /** The bytes of the current list's changes. */
  get length(): number {
    let length = 0;
    for (let at = 0; at < this.#count; at++) length += this.#current[at].end - this.#current[at].start;
    return length;
  }

  changes(): Uint8Array {
    const changes = new ByteWriter(this.length);
    this.#writeChanges(changes);
    return changes.view();
  }

  /** Writes the current list as one fragment. */
  writeTo(page: ByteWriter): void {
    const { bytes, nameStart, nameEnd } = this.#current[0];
    page.varint(nameEnd - nameStart);
    page.range(bytes, nameStart, nameEnd);
    page.varint(this.length);
    this.#writeChanges(page);
  }

  #writeChanges(to: ByteWriter): void {
    for (let at = 0; at < this.#count; at++) {
      const { bytes, start, end } = this.#current[at];
      to.range(bytes, start, end);
    }
  }

  #remove(ended: FragmentCursor): void {
    this.#cursors = this.#cursors.filter((cursor) => cursor !== ended);
  }
}

/**
 * Sorts fragments by name, and joins those of one list. It sorts numbers, which V8 does natively: a few bytes of each name, and then
 * the next few where those are equal.
 * @param start It leaves out the names that do not begin so.
 */
export function sortFragments(bytes: Uint8Array, start: ByteText = ''): Uint8Array {
  const names: Names = { bytes, starts: [], ends: [] };
  const changes = { starts: [] as number[], ends: [] as number[] };
  const above = `${start}\u0100`;
  for (const cursor = FragmentCursor.of(bytes); cursor.skip(); ) {
    if (start !== '' && (cursor.compareName(start) < 0 || cursor.compareName(above) > 0)) continue;
    names.starts.push(cursor.nameStart);
    names.ends.push(cursor.nameEnd);
    changes.starts.push(cursor.start);
    changes.ends.push(cursor.end);
  }
  const order = names.starts.map((_start, place) => place);
  sortPlaces(names, order, new Float64Array(order.length));
  const sorted = new ByteWriter(start === '' ? bytes.length + 16 : 256);
  for (let first = 0, end = 0; first < order.length; first = end) {
    let length = 0;
    for (
      ;
      end < order.length && (end === first || compareNames(names, order[first], order[end], 0) === 0);
      end++
    )
      length += changes.ends[order[end]] - changes.starts[order[end]];
    sorted.varint(names.ends[order[first]] - names.starts[order[first]]);
    sorted.range(bytes, names.starts[order[first]], names.ends[order[first]]);
    sorted.varint(length);
    for (let at = first; at < end; at++)
      sorted.range(bytes, changes.starts[order[at]], changes.ends[order[at]]);
  }
  return sorted.view();
}

/** By a fragment's place. */
interface Names {
  readonly bytes: Uint8Array;
  readonly starts: number[];
  readonly ends: number[];
}

/** Equal names keep their order. */
function sortPlaces(names: Names, order: number[], keys: Float64Array): void {
  assert(order.length <= PLACES, 'a buffer has few enough fragments to sort', { count: order.length });
  // Each part of `order` has names whose first `depth` bytes are equal.
  const parts = [[0, order.length, 0]];
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    const [low, high, depth] = part;
    for (let at = low; at < high; at++) {
      const place = order[at];
      keys[at] =
        keyOf(names.bytes, names.starts[place] + depth, names.ends[place], SORT_KEY_BYTES) * PLACES + place;
    }
    keys.subarray(low, high).sort();
    for (let first = low, end = low; first < high; first = end) {
      const base = Math.floor(keys[first] / PLACES) * PLACES;
      for (; end < high && keys[end] - base < PLACES; end++) order[end] = (keys[end] - base) | 0;
      const deeper = depth + SORT_KEY_BYTES;
      if (end - first === 1 || names.starts[order[first]] + deeper > names.ends[order[first]]) continue;
      if (end - first > INSERTION_SORT_MAX) parts.push([first, end, deeper]);
      else insertionSort(names, order, first, end, deeper);
    }
  }
}

function insertionSort(names: Names, order: number[], low: number, high: number, depth: number): void {
  for (let next = low + 1; next < high; next++) {
    const place = order[next];
    let at = next;
    for (; at > low && compareNames(names, order[at - 1], place, depth) > 0; at--) order[at] = order[at - 1];
    order[at] = place;
  }
}

function keyOf(bytes: Uint8Array, start: number, end: number, count: number): number {
  let key = 0;
  for (let at = start; at < start + count; at++) key = 512 * key + (at < end ? 1 + bytes[at] : 0);
  return key;
}

function compareNames({ bytes, starts, ends }: Names, one: number, other: number, depth: number): number {
  return compareRanges(bytes, starts[one] + depth, ends[one], bytes, starts[other] + depth, ends[other]);
}

function compareCursors(one: FragmentCursor, other: FragmentCursor): number {
  return compareRanges(one.bytes, one.nameStart, one.nameEnd, other.bytes, other.nameStart, other.nameEnd);
}

function compareRanges(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  for (let at = 0, common = Math.min(aEnd - aStart, bEnd - bStart); at < common; at++) {
    const difference = a[aStart + at] - b[bStart + at];
    if (difference !== 0) return difference;
  }
  return aEnd - aStart - (bEnd - bStart);
}
