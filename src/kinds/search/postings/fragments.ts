/**
 * A **fragment** has changes of one list, oldest first (`changes.ts`). Two fragments of a list are joined without reading them.
 *
 *     fragment: the list's name, after its length | changes, after their length
 *
 * Each posting passes through here four times, so this works on offsets and makes no object for a fragment.
 */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { VarintReader } from '../../../codec/varint.ts';

const EMPTY = new Uint8Array(0);
/** So many bytes of a name fit a number, at 9 bits each: 0 stands for the name's end. */
const KEY_BYTES = 5;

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

  /** Moves to the next fragment, but does not compute `key`, which only a merge needs. */
  advance(): boolean {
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
    if (!this.advance()) return false;
    this.key = keyOf(this.bytes, this.nameStart, this.nameEnd);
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

function keyOf(bytes: Uint8Array, start: number, end: number): number {
  let key = 0;
  for (let at = start; at < start + KEY_BYTES; at++) key = 512 * key + (at < end ? 1 + bytes[at] : 0);
  return key;
}

function compareCursors(one: FragmentCursor, other: FragmentCursor): number {
  return compareRanges(one.bytes, one.nameStart, one.nameEnd, other.bytes, other.nameStart, other.nameEnd);
}

export function compareRanges(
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
