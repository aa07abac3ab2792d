/**
 * Bytes that arrive in chunks, and the lengths and strings of the RDB format in them.
 *
 * Readers are synchronous generators. They yield what they have found, and `MORE` when the input has run dry; the caller then
 * pushes a chunk. Only bytes that have arrived are held, so a claimed length allocates nothing.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { Checksum, LENGTH_32, LENGTH_64 } from './layout.ts';
import { expandLzf, LzfExpander } from './lzf.ts';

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

export const DAMAGED = 'a compressed string is damaged';

/** What precedes the bytes of a string. */
export interface StringHead {
  readonly storedBytes: number;
  readonly plainBytes: number;
  readonly isPacked: boolean;
  /** The whole string, if it was stored as an integer. */
  readonly digits?: Buffer;
}

const ENCODED = 0xc0;
const LZF = 0xc3;
/** So much of a long compressed string is read at once. */
const PACKED_BYTES = 16 * 1024;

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
    const { storedBytes, plainBytes, digits } = yield* this.#encodedHead(first);
    if (digits !== undefined) return digits;
    const packed = yield* this.bounded(storedBytes);
    this.#spend('expandedBytes', plainBytes);
    if (packed === TOO_LONG || plainBytes > STRING_BYTES_MAX) return TOO_LONG;
    const plain = expandLzf(packed, plainBytes);
    if (plain === null) throw new RdbError(DAMAGED);
    return plain;
  }

  /** Begins a string of any length. `pieces` reads the rest. */
  *stringHead(): Reading<StringHead> {
    this.#spend('items', 1);
    const first = yield* this.byte();
    if (first >= ENCODED) return yield* this.#encodedHead(first);
    const bytes = Number(yield* this.#lengthAfter(first));
    return { storedBytes: bytes, plainBytes: bytes, isPacked: false };
  }

  /** Only the last piece may be shorter. Little more than a piece is held, even if the string is compressed. */
  *pieces(
    { storedBytes, plainBytes, isPacked, digits }: StringHead,
    pieceBytes: number,
  ): Reading<void, Buffer> {
    if (!isPacked) {
      for (let at = 0; at < plainBytes; at += pieceBytes)
        yield digits?.subarray(at, at + pieceBytes) ??
          (yield* this.bytes(Math.min(plainBytes - at, pieceBytes)));
      return;
    }
    this.#spend('expandedBytes', plainBytes);
    const expander = new LzfExpander(plainBytes, pieceBytes);
    for (let left = storedBytes; left > 0 && !expander.isDamaged; left -= PACKED_BYTES)
      yield* expander.push(yield* this.bytes(Math.min(left, PACKED_BYTES)));
    if (!expander.isComplete) throw new RdbError(DAMAGED);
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

  *#encodedHead(first: number): Reading<StringHead> {
    if (first > LZF) throw new RdbError(`a string has the unknown encoding ${first}`);
    if (first === LZF)
      return { storedBytes: yield* this.#number(), plainBytes: yield* this.#number(), isPacked: true };
    const width = 1 << (first - ENCODED);
    const digits = Buffer.from(String((yield* this.bytes(width)).readIntLE(0, width)));
    return { storedBytes: width, plainBytes: digits.length, isPacked: false, digits };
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
