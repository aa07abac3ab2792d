/**
 * Writes Protocol Buffers from the last byte to the first. A nested message's length is then known when it is needed, so one
 * pass is enough. Callers write fields in descending order, and leave out default values themselves.
 */
import { utf8 } from '../codec/bytes.ts';
import { slabBytes } from '../codec/slab.ts';
import { varintSize, writeVarint } from '../codec/varint.ts';
import { LENGTH_BYTES } from './frame_reader.ts';

const KEPT_BYTES = 256 * 1024;
const WireType = { Varint: 0, Double: 1, Delimited: 2 } as const;
/** Room for the tags and lengths around a byte string, so that a long one makes the buffer grow only once. */
const MARGIN_BYTES = 256;
const DOUBLE_BYTES = new Uint8Array(8);
const DOUBLE = new DataView(DOUBLE_BYTES.buffer);

export class BackwardWriter {
  readonly #kept = new Uint8Array(KEPT_BYTES);
  #bytes = this.#kept;
  #at = KEPT_BYTES;

  /** The bytes written so far. Pass it to `enclose` after writing a nested message's fields. */
  get length(): number {
    return this.#bytes.length - this.#at;
  }

  enclose(field: number, lengthBefore: number): void {
    this.#varint(this.length - lengthBefore);
    this.#varint(8 * field + WireType.Delimited);
  }

  /** An unsigned integer, an enumeration or a flag. */
  integer(field: number, value: number | bigint): void {
    if (value <= Number.MAX_SAFE_INTEGER) this.#varint(Number(value));
    else {
      const digits: number[] = [];
      for (let rest = BigInt(value); rest > 0n; rest >>= 7n)
        digits.push(Number(rest & 0x7fn) | (rest > 0x7fn ? 0x80 : 0));
      this.#raw(Uint8Array.from(digits));
    }
    this.#varint(8 * field + WireType.Varint);
  }

  signed(field: number, value: bigint): void {
    this.integer(field, BigInt.asUintN(64, (value << 1n) ^ (value >> 63n)));
  }

  double(field: number, value: number): void {
    this.#reserve(8);
    DOUBLE.setFloat64(0, value, true);
    this.#bytes.set(DOUBLE_BYTES, this.#at);
    this.#varint(8 * field + WireType.Double);
  }

  bytes(field: number, value: Uint8Array): void {
    const before = this.length;
    this.#raw(value);
    this.enclose(field, before);
  }

  text(field: number, value: string): void {
    this.bytes(field, utf8(value));
  }

  /** Returns what was written as a frame, and starts anew. */
  finish(): Uint8Array {
    const { length } = this;
    this.#reserve(LENGTH_BYTES);
    for (let at = 0; at < LENGTH_BYTES; at++) this.#bytes[this.#at + at] = length >>> (24 - 8 * at);
    let frame: Uint8Array = this.#bytes.subarray(this.#at);
    if (this.#bytes === this.#kept) {
      const copy = slabBytes(frame.length);
      copy.set(frame);
      frame = copy;
    }
    this.reset();
    return frame;
  }

  reset(): void {
    this.#bytes = this.#kept;
    this.#at = KEPT_BYTES;
  }

  #raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#at);
  }

  #varint(value: number): void {
    this.#reserve(varintSize(value));
    writeVarint(this.#bytes, this.#at, value);
  }

  #reserve(bytes: number): void {
    if (bytes > this.#at) {
      const written = this.#bytes.subarray(this.#at);
      this.#bytes = new Uint8Array(2 * written.length + bytes + MARGIN_BYTES + KEPT_BYTES);
      this.#at = this.#bytes.length - written.length;
      this.#bytes.set(written, this.#at);
    }
    this.#at -= bytes;
  }
}
