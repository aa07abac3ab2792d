/**
 * A large array of bytes, most of which may be zeros, in one tree of a stored collection. Filters and sketches change a few
 * scattered bytes for each item, so its chunks are small enough to lie in the leaves, unlike those of a long string.
 *
 * A member's key is the number of its chunk: 4 bytes, big-endian. Its value is one byte with the place of the chunk's first byte
 * that is not 0, and then the bytes from there to the last such byte. A chunk of zeros has no member.
 */

import { size } from '../../base/sizes.ts';
import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { lastUint32, UINT32_BYTES } from '../../kv/records/chunked_strings.ts';
import type { Work } from '../../kv/work.ts';
import type { Cursor, Tree } from './tree.ts';

/** It decides what a log entry writes, so its normal value must never change. */
export const ARRAY_CHUNK_BYTES = size('array-chunk-bytes', 256, 8);
/** The chunks of the longest array have numbers of 32 bits. */
export const ARRAY_BYTES_MAX = 2 ** 35;
/** The cost of going to another chunk, besides that of the tree, as `Work` yields it. */
const CHUNK_COST = 0.5;
const ZEROS = new Uint8Array(1);

/** Consecutive bytes of an array. */
export interface Run {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** It holds back the changes of the chunk that was used last. Call `flush` before the collection is saved. */
export class ChunkArray {
  readonly #tree: Tree;
  readonly #chunkBytes = ARRAY_CHUNK_BYTES.value;
  /** The offset of the current chunk. */
  #start = Number.NEGATIVE_INFINITY;
  #key: Uint8Array = ZEROS;
  /** A copy of its value, which may have zeros at its ends while it is changed. */
  #value: Uint8Array = ZEROS;
  #isChanged = false;
  /** Counts the changes of the tree, after which a cursor is invalid. */
  #version = 0;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  byte(offset: number): number {
    const at = this.#enter(offset) - this.#value[0] + 1;
    return at > 0 && at < this.#value.length ? this.#value[at] : 0;
  }

  /** It changes nothing if the byte has that value. */
  setByte(offset: number, byte: number): void {
    if (this.byte(offset) === byte) return;
    const place = offset - this.#start;
    this.#cover(place, place + 1);
    this.#value[place - this.#value[0] + 1] = byte;
  }

  /** Four bytes, little-endian. */
  uint32(offset: number): number {
    const low = this.byte(offset) | (this.byte(offset + 1) << 8) | (this.byte(offset + 2) << 16);
    return low + this.byte(offset + 3) * 2 ** 24;
  }

  setUint32(offset: number, number: number): void {
    for (let at = 0; at < UINT32_BYTES; at++) this.setByte(offset + at, (number >>> (8 * at)) & 0xff);
  }

  /** A copy of the bytes `[from, to)`. */
  *read(from: number, to: number): Work<Uint8Array> {
    const range = new Uint8Array(to - from);
    for (const { offset, bytes } of this.runs(from, to)) {
      range.set(bytes, offset - from);
      if (this.isCostDue) yield this.takeCost();
    }
    yield this.takeCost();
    return range;
  }

  /** Replaces bytes, and returns whether any has changed. */
  *write(offset: number, bytes: Uint8Array): Work<boolean> {
    let isChanged = false;
    for (let from = 0; from < bytes.length;) {
      const place = this.#enter(offset + from);
      const to = Math.min(bytes.length, from + this.#chunkBytes - place);
      let same = from;
      while (same < to && this.byte(offset + same) === bytes[same]) same++;
      if (same < to) {
        this.#cover(place, place + to - from);
        copyRange(this.#value, place - this.#value[0] + 1, bytes, from, to);
        isChanged = true;
      }
      this.#tree.addCost(4 * CHUNK_COST);
      if (this.isCostDue) yield this.takeCost();
      from = to;
    }
    yield this.takeCost();
    return isChanged;
  }

  /** Sets all bytes from the offset on to 0. @throws Refused if too many chunks would go. */
  *clearFrom(offset: number): Work<void> {
    const next = Math.ceil(offset / this.#chunkBytes);
    yield* this.write(offset, new Uint8Array(next * this.#chunkBytes - offset));
    this.flush();
    this.#version++;
    yield* this.#tree.removeRange(this.#rankOf(next), this.#tree.size);
  }

  /**
   * The stored bytes in `[from, to)`, in order: a copy for each chunk. All others are zeros. The caller may pause between two runs,
   * and may change the array: it then gets the chunks after the last one as they are now.
   */
  *runs(from = 0, to = ARRAY_BYTES_MAX): Generator<Run, void, void> {
    let cursor: Cursor | null = null;
    let version = this.#version;
    for (let number = Math.floor(from / this.#chunkBytes); number * this.#chunkBytes < to; number++) {
      this.flush();
      if (cursor === null || version !== this.#version) cursor = this.#tree.cursor(this.#rankOf(number));
      version = this.#version;
      if (!cursor.next()) return;
      number = lastUint32(cursor.key());
      const { offset, bytes } = runOf(number, cursor.value());
      const [start, end] = [Math.max(from, offset), Math.min(to, offset + bytes.length)];
      if (start < end) yield { offset: start, bytes: bytes.subarray(start - offset, end - offset) };
    }
  }

  /** Gives the tree the changes that were held back. */
  flush(): void {
    if (this.#isChanged) {
      const value = trimmed(this.#value);
      if (value === null) this.#tree.delete(this.#key);
      else this.#tree.set(this.#key, value);
      this.#isChanged = false;
      this.#version++;
    }
    this.#start = Number.NEGATIVE_INFINITY;
  }

  /** See `Tree.isCostDue`. */
  get isCostDue(): boolean {
    return this.#tree.isCostDue;
  }

  takeCost(): number {
    return this.#tree.takeCost();
  }

  /** Makes the offset's chunk the current one, and returns the place in it. */
  #enter(offset: number): number {
    const place = offset - this.#start;
    if (place >= 0 && place < this.#chunkBytes) return place;
    // The tree still has the path to the chunk that is left, so writing it needs no search.
    this.flush();
    const number = Math.floor(offset / this.#chunkBytes);
    this.#key = keyOf(number);
    this.#value = this.#tree.get(this.#key) ?? ZEROS;
    this.#start = number * this.#chunkBytes;
    this.#tree.addCost(CHUNK_COST);
    return offset - this.#start;
  }

  /** Prepares a change of the places `[from, to)` of the current chunk. */
  #cover(from: number, to: number): void {
    this.#isChanged = true;
    const old = this.#value;
    const start = old === ZEROS ? from : old[0];
    const end = start + old.length - 1;
    if (from >= start && to <= end) return;
    const first = Math.min(from, start);
    this.#value = slabBytes(1 + Math.max(to, end) - first);
    this.#value[0] = first;
    copyRange(this.#value, 1 + start - first, old, 1, old.length);
  }

  #rankOf(number: number): number {
    return number >= 2 ** 32 ? this.#tree.size : this.#tree.rankOf(keyOf(number));
  }
}

/** The bytes of a stored chunk. */
export function runOf(number: number, value: Uint8Array): Run {
  return { offset: number * ARRAY_CHUNK_BYTES.value + value[0], bytes: value.subarray(1) };
}

function keyOf(number: number): Uint8Array {
  const key = new Uint8Array(UINT32_BYTES);
  key[0] = number >>> 24;
  key[1] = number >>> 16;
  key[2] = number >>> 8;
  key[3] = number;
  return key;
}

/** The value without zeros at its ends, in the same memory. Null if it has only zeros. */
function trimmed(value: Uint8Array): Uint8Array | null {
  let [from, to] = [1, value.length];
  while (from < to && value[from] === 0) from++;
  while (from < to && value[to - 1] === 0) to--;
  if (from === to) return null;
  value[from - 1] = value[0] + from - 1;
  return from === 1 && to === value.length ? value : value.subarray(from - 1, to);
}
