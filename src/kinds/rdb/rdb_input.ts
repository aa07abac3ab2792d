/**
 * Bytes that arrive in chunks, and the lengths and strings of the RDB format in them.
 *
 * Readers are synchronous generators. They yield what they have found, and `MORE` when the input has run dry; the caller then
 * pushes a chunk. Only bytes that have arrived are held, so a claimed length allocates nothing.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { Checksum, LENGTH_32, LENGTH_64 } from './layout.ts';
import { expandLzf } from './lzf.ts';

export const MORE = Symbol('more input');
export type Reading<Result = void, Found = never> = Generator<Found | typeof MORE, Result, void>;

/** Stands for a string above `STRING_BYTES_MAX`, which was skipped. Compare it by identity. */
export const TOO_LONG = Buffer.alloc(0);
/** The longest value, with room for the listpack around it. */
export const STRING_BYTES_MAX = DEFAULT_LIMITS.valueBytes + 1024 * 1024;

/** Bounds the work that an input can cause, which its length does not. The reader subtracts what it uses. */
export interface ReadBudget {
  /** Of all compressed strings together. */
  expandedBytes: number;
  /** The lengths, strings and packed items, also those that are skipped. */
  items: number;
}

export const OVER_BUDGET = 'it is too large';

const ENCODED = 0xc0;
const LZF = 0xc3;

/** Input that no Redis would have written. */
export class RdbError extends EnvelopeError {
  constructor(why: string) {
    super('INPUT', why);
  }
}

export class RdbInput {
  #chunk: Buffer = Buffer.alloc(0);
  #at = 0;
  /** The offset of `#chunk` in the whole input. */
  #base = 0;
  #checksum: Checksum | null = null;
  /** The checksum covers the chunk up to here. */
  #summed = 0;
  readonly #budget: ReadBudget | undefined;

  constructor(budget?: ReadBudget) {
    this.#budget = budget;
  }

  /** The number of bytes that were read. */
  get offset(): number {
    return this.#base + this.#at;
  }

  /** Call it first, or after `MORE`, when the last chunk has been read to its end. */
  push(chunk: Buffer): void {
    this.#checksum?.add(this.#chunk.subarray(this.#summed));
    this.#base += this.#chunk.length;
    this.#chunk = chunk;
    this.#at = 0;
    this.#summed = 0;
  }

  beginChecksum(): void {
    this.#checksum = new Checksum();
    this.#summed = this.#at;
  }

  /** The checksum of what was read since `beginChecksum`. */
  endChecksum(): Buffer {
    const checksum = this.#checksum ?? new Checksum();
    this.#checksum = null;
    return checksum.add(this.#chunk.subarray(this.#summed, this.#at)).finish();
  }

  *byte(): Reading<number> {
    while (this.#at === this.#chunk.length) yield MORE;
    return this.#chunk[this.#at++];
  }

  *bytes(count: number): Reading<Buffer> {
    if (this.#at + count <= this.#chunk.length) return this.#take(count);
    const parts = [this.#take(count)];
    for (let missing = count - parts[0].length; missing > 0; missing -= parts[parts.length - 1].length) {
      yield MORE;
      parts.push(this.#take(missing));
    }
    return Buffer.concat(parts);
  }

  *skip(count: number): Reading {
    for (let missing = count - this.#take(count).length; missing > 0; missing -= this.#take(missing).length)
      yield MORE;
  }

  /** Above 2^53 it is rounded, which suits counts: the input ends long before. */
  length(): Reading<number> {
    this.#spend('items', 1);
    return this.#number();
  }

  *exactLength(): Reading<bigint> {
    this.#spend('items', 1);
    return BigInt(yield* this.#lengthAfter(yield* this.byte()));
  }

  /** Milliseconds since 1970. */
  *time(): Reading<number> {
    return Number((yield* this.bytes(8)).readBigInt64LE());
  }

  /** May return `TOO_LONG`. */
  *string(): Reading<Buffer> {
    this.#spend('items', 1);
    const first = yield* this.byte();
    if (first < ENCODED) return yield* this.bounded(Number(yield* this.#lengthAfter(first)));
    if (first < LZF) {
      const width = 1 << (first - ENCODED);
      return Buffer.from(String((yield* this.bytes(width)).readIntLE(0, width)));
    }
    if (first > LZF) throw new RdbError(`a string has the unknown encoding ${first}`);
    const [packedBytes, plainBytes] = [yield* this.#number(), yield* this.#number()];
    const packed = yield* this.bounded(packedBytes);
    this.#spend('expandedBytes', plainBytes);
    if (packed === TOO_LONG || plainBytes > STRING_BYTES_MAX) return TOO_LONG;
    const plain = expandLzf(packed, plainBytes);
    if (plain === null) throw new RdbError('a compressed string is damaged');
    return plain;
  }

  /** Like `bytes`, but may return `TOO_LONG`. */
  *bounded(count: number): Reading<Buffer> {
    if (count <= STRING_BYTES_MAX) return yield* this.bytes(count);
    yield* this.skip(count);
    return TOO_LONG;
  }

  /** Makes the items of a packed string count towards the budget. */
  counted(items: Generator<Buffer, void>): Generator<Buffer, void> {
    return this.#budget === undefined ? items : this.#counting(items);
  }

  *#counting(items: Iterable<Buffer>): Generator<Buffer, void> {
    for (const item of items) {
      this.#spend('items', 1);
      yield item;
    }
  }

  #spend(what: keyof ReadBudget, count: number): void {
    if (this.#budget === undefined) return;
    this.#budget[what] -= count;
    if (this.#budget[what] < 0) throw new RdbError(OVER_BUDGET);
  }

  *#number(): Reading<number> {
    return Number(yield* this.#lengthAfter(yield* this.byte()));
  }

  *#lengthAfter(first: number): Reading<number | bigint> {
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | (yield* this.byte());
    if (first === LENGTH_32) return (yield* this.bytes(4)).readUInt32BE();
    if (first === LENGTH_64) return (yield* this.bytes(8)).readBigUInt64BE();
    throw new RdbError(`a length has the unknown encoding ${first}`);
  }

  /** Up to `count` bytes of the current chunk. */
  #take(count: number): Buffer {
    const start = this.#at;
    this.#at = Math.min(start + count, this.#chunk.length);
    return this.#chunk.subarray(start, this.#at);
  }
}
