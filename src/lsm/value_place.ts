/** The location of a value. Lookups fill it in, so that callers create a view or a copy only if they need one. */
import { touches } from '../base/rare.ts';
import type { LargeValue, ValueOrLarge } from './large_value.ts';

const EMPTY = new Uint8Array(0);

export class ValuePlace {
  /** `bytes[start, end)` is the value, or the reference to it if `large` is set. */
  bytes: Uint8Array = EMPTY;
  start = 0;
  end = 0;
  large: LargeValue | null = null;

  set(bytes: Uint8Array, start: number, end: number): void {
    touches(end - start);
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.large = null;
  }

  /** The bytes of the record. */
  get record(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }

  get peeked(): ValueOrLarge {
    return this.large ?? this.record;
  }

  /** Reads a large value. @throws CorruptionError, DiskError */
  get view(): Uint8Array {
    return this.large === null ? this.record : this.large.read();
  }
}
