/**
 * A large value that has not been read. Only its first bytes, the head, are in memory. That is enough to find a key's kind,
 * expiry and length, and to store the value again with another head.
 */
import { concatBytes, equalBytes } from '../codec/bytes.ts';
import { crc32, crc32Combine } from '../codec/crc32.ts';
import { slabCopy } from '../codec/slab.ts';
import type { DecodedRecord } from './decoded_record.ts';

export type ValueOrLarge = Uint8Array | LargeValue;
/** A value as a store hands it out and takes it back. */
export type AnyValue = ValueOrLarge | DecodedRecord;

/** The bytes of a large value after its head. They never change. */
export interface Tail {
  readonly length: number;
  readonly crc: number;
}

/** Reads `length` bytes of a tail, from `fromEnd` bytes before its end on. Null if that would save nothing. */
export type LoadPart = (fromEnd: number, length: number) => Uint8Array | null;

export class LargeValue {
  readonly head: Uint8Array;
  readonly tail: Tail;
  readonly #load: () => Uint8Array;
  readonly #loadPart: LoadPart | undefined;

  /** @param load Reads bytes that end with the tail. */
  constructor(head: Uint8Array, tail: Tail, load: () => Uint8Array, loadPart?: LoadPart) {
    this.head = head;
    this.tail = tail;
    this.#load = load;
    this.#loadPart = loadPart;
  }

  get length(): number {
    return this.head.length + this.tail.length;
  }

  /** The whole value, valid until control returns to the event loop. @throws CorruptionError, DiskError */
  read(): Uint8Array {
    const { head } = this;
    const stored = this.#load();
    const tailStart = stored.length - this.tail.length;
    if (equalBytes(head, stored.subarray(0, tailStart))) return stored;
    return concatBytes([head, stored.subarray(tailStart)]);
  }

  /** Like `read().subarray(from, to)`, for a range within the value. */
  part(from: number, to: number): Uint8Array {
    const { head } = this;
    if (to <= head.length) return head.subarray(from, to);
    const start = Math.max(from, head.length);
    const ofTail = this.#loadPart?.(this.length - start, to - start) ?? null;
    if (ofTail === null) return this.read().subarray(from, to);
    return from === start ? ofTail : concatBytes([head.subarray(from), ofTail]);
  }

  withHead(head: Uint8Array): LargeValue {
    return new LargeValue(head, this.tail, this.#load, this.#loadPart);
  }

  /** Equals `crc32(this.read(), seed)`. */
  crc(seed: number): number {
    return crc32Combine(crc32(this.head, seed), this.tail.crc, this.tail.length);
  }
}

/** @throws CorruptionError, DiskError */
export function wholeOf(value: AnyValue): Uint8Array {
  // V8 tells a view by one load, where a failing `instanceof` walks all prototypes.
  if (ArrayBuffer.isView(value)) return value;
  return value instanceof LargeValue ? value.read() : slabCopy(value.lendBytes());
}

/** The value's first bytes: all of them, unless it is large. */
export function headOf(value: ValueOrLarge): Uint8Array {
  return ArrayBuffer.isView(value) ? value : value.head;
}
