/**
 * A large array of bytes, most of which may be zeros, in a stored collection. Filters and sketches change a few scattered bytes for
 * each item. So the array is cut into small chunks (`chunk.ts`), each a record whose key follows from its number. A byte then
 * costs one lookup and one short write, however long the array is.
 */

import { size } from '../../base/sizes.ts';
import { type ByteText, bytesOfText, writeText } from '../../codec/byte_text.ts';
import { mixBytes, mixChecksum } from '../../codec/checksum.ts';
import { UINT32_BYTES } from '../../kv/records/chunked_strings.ts';
import type { Work } from '../../kv/work.ts';
import { ARRAY_CHUNK_BYTES, byteIn, Chunk, withBytes, ZEROS } from './chunk.ts';
import { Held, type TreeRecords } from './tree_records.ts';

export const ARRAY_BYTES_MAX = 2 ** 35;
/** The cost of going to another chunk, and of changing one, as `Work` yields it. */
const CHUNK_COST = 0.5;
/** After so many chunks of zeros in a row, an iterator finds the next stored ones more quickly than lookups do. */
const GAP_CHUNKS = size('array-gap-chunks', 16, 1);
const BYTE = new Uint8Array(1);
const WORD = new Uint8Array(UINT32_BYTES);
const NO_CHUNK = new Held<Chunk | null>(null);

/** Consecutive bytes of an array. */
export interface Run {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class ChunkArray {
  readonly #records: TreeRecords;
  readonly #chunkBytes = ARRAY_CHUNK_BYTES.value;
  /** The current chunk, its number and its record. */
  #chunk = NO_CHUNK;
  #number = -1;
  #record = ZEROS;

  constructor(records: TreeRecords) {
    this.#records = records;
  }

  byte(offset: number): number {
    const place = this.#enter(offset);
    return byteIn(this.#record, place);
  }

  setByte(offset: number, byte: number): void {
    BYTE[0] = byte;
    this.#put(offset, BYTE);
  }

  /** Four bytes, little-endian, at a multiple of four. */
  uint32(offset: number): number {
    const place = this.#enter(offset);
    let number = 0;
    for (let at = 0; at < UINT32_BYTES; at++) number |= byteIn(this.#record, place + at) << (8 * at);
    return number >>> 0;
  }

  setUint32(offset: number, number: number): void {
    for (let at = 0; at < UINT32_BYTES; at++) WORD[at] = number >>> (8 * at);
    this.#put(offset, WORD);
  }

  /** Whether the chunk of that number has a byte that is not 0. */
  hasChunk(number: number): boolean {
    return this.#recordOf(number) !== ZEROS;
  }

  /** Fills the target with the bytes of a few chunks, from that one on. It must not end before their last stored byte. */
  copyChunks(first: number, target: Uint8Array): Uint8Array {
    target.fill(0);
    for (let at = 0, number = first; at < target.length; at += this.#chunkBytes) {
      const record = this.#recordOf(number++);
      writeText(target, at + record.charCodeAt(0), record, 1);
    }
    return target;
  }

  /** A copy of the bytes `[from, to)`. */
  *read(from: number, to: number): Work<Uint8Array> {
    const range = new Uint8Array(to - from);
    for (const run of this.runs(from, to)) {
      if (typeof run === 'number') yield run;
      else range.set(run.bytes, run.offset - from);
    }
    yield this.takeCost();
    return range;
  }

  /** Replaces bytes, and returns whether any has changed. */
  *write(offset: number, bytes: Uint8Array): Work<boolean> {
    let isChanged = false;
    for (let from = 0; from < bytes.length;) {
      const to = from + this.#chunkBytes - this.#enter(offset + from);
      if (this.#put(offset + from, bytes.subarray(from, to))) isChanged = true;
      if (this.isCostDue) yield this.takeCost();
      from = to;
    }
    yield this.takeCost();
    return isChanged;
  }

  /** Sets the bytes `[from, to)` to 0. */
  *clear(from: number, to: number): Work<void> {
    for (const run of this.runs(from, to)) {
      if (typeof run === 'number') yield run;
      else this.#put(run.offset, run.bytes.fill(0));
    }
  }

  /**
   * The stored bytes in `[from, to)`, in order: a copy for each chunk. All others are zeros. Between them it yields its cost. The
   * caller may pause at any yield, and may change the array, except for the rest of the range.
   */
  *runs(from: number, to: number): Generator<Run | number, void, void> {
    const chunkBytes = this.#chunkBytes;
    const end = Math.ceil(to / chunkBytes);
    for (let next = Math.floor(from / chunkBytes), gap = 0; next < end;) {
      const numbers = gap < GAP_CHUNKS.value ? [next] : yield* this.#records.nextChunks(next, end);
      if (numbers.length === 0) return;
      for (const number of numbers) {
        const record = this.#recordOf(number);
        const first = number * chunkBytes + record.charCodeAt(0);
        const [start, stop] = [Math.max(from, first), Math.min(to, first + record.length - 1)];
        if (start < stop)
          yield { offset: start, bytes: bytesOfText(record, 1 + start - first, 1 + stop - first) };
        if (this.isCostDue) yield this.takeCost();
        gap = record === ZEROS ? gap + 1 : 0;
        next = number + 1;
      }
    }
  }

  /** Adds the cost of other work on the array, and counts that work as reading so many bytes. @throws Refused: see `Tree.touch`. */
  charge(cost: number, bytes: number): void {
    this.#records.cost += cost;
    this.#records.touch(bytes);
  }

  /** See `Tree.isCostDue`. */
  get isCostDue(): boolean {
    return this.#records.isCostDue;
  }

  takeCost(): number {
    return this.#records.takeCost();
  }

  /** Makes the offset's chunk the current one, and returns the place in it. */
  #enter(offset: number): number {
    const number = Math.floor(offset / this.#chunkBytes);
    this.#recordOf(number);
    return offset - number * this.#chunkBytes;
  }

  /** Makes the chunk the current one. */
  #recordOf(number: number): ByteText {
    if (number === this.#number) return this.#record;
    this.#records.cost += CHUNK_COST;
    this.#chunk = this.#records.chunk(number);
    this.#number = number;
    this.#record = this.#chunk.content?.text ?? ZEROS;
    return this.#record;
  }

  /** Replaces bytes of one chunk, and returns whether any has changed. */
  #put(offset: number, bytes: Uint8Array): boolean {
    const records = this.#records;
    const place = this.#enter(offset);
    const record = withBytes(this.#record, place, bytes);
    records.cost += CHUNK_COST;
    if (record === this.#record) return false;
    records.replaceChunk(this.#chunk, record === ZEROS ? null : new Chunk(record));
    records.checksum = mixBytes(mixChecksum(records.checksum, place), bytes);
    this.#record = record;
    return true;
  }
}
