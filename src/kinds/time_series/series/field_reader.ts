/** Reads the stored bytes of a time series. Every method throws `CorruptionError` if they are damaged. */

import { CorruptionError } from '../../../base/errors.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { DOUBLE_BYTES, doubleAt } from './samples.ts';

export class FieldReader extends VarintReader {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    super(bytes);
    this.bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.offset === this.bytes.length;
  }

  varint(max = Number.MAX_SAFE_INTEGER): number {
    const value = this.read();
    if (value < 0 || value > max) throw damaged();
    return value;
  }

  /** Passes so many bytes, and returns their offset. */
  skip(length: number): number {
    this.offset += length;
    if (this.offset > this.bytes.length) throw damaged();
    return this.offset - length;
  }

  double(): number {
    return doubleAt(this.bytes, this.skip(DOUBLE_BYTES));
  }

  /** A view of bytes after their length. */
  sized(): Uint8Array {
    return this.bytes.subarray(this.skip(this.varint()), this.offset);
  }
}

function damaged(): CorruptionError {
  return new CorruptionError('a time series', 0, 'a field is out of its bounds');
}
