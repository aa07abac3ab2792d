/**
 * Verifies a part of a large value without the rest. A table has one checksum for the whole value. So the first read verifies all of
 * it, and notes a checksum of each segment in memory. Later reads verify only the segments that they touch.
 */
import { CorruptionError } from '../base/errors.ts';
import { size } from '../base/sizes.ts';
import { crc32 } from '../codec/crc32.ts';
import type { TableFile } from './table_file.ts';

export const SEGMENT_BYTES = size('value-segment-bytes', 8 * 1024, 8);

export class ValueSegments {
  readonly #file: TableFile;
  readonly #offset: number;
  readonly #length: number;
  readonly #crcs: Uint32Array;

  /** @param value It is verified, and lies in the file at `offset`. */
  constructor(file: TableFile, offset: number, value: Uint8Array) {
    const step = SEGMENT_BYTES.value;
    this.#file = file;
    this.#offset = offset;
    this.#length = value.length;
    this.#crcs = new Uint32Array(Math.ceil(value.length / step));
    for (let at = 0; at < this.#crcs.length; at++)
      this.#crcs[at] = crc32(value.subarray(at * step, (at + 1) * step));
  }

  /** A view of `length` bytes, from `fromEnd` bytes before the value's end on. Null if it is shorter. @throws CorruptionError, DiskError */
  read(fromEnd: number, length: number): Uint8Array | null {
    const step = SEGMENT_BYTES.value;
    const from = this.#length - fromEnd;
    if (from < 0) return null;
    const start = from - (from % step);
    const end = Math.min(this.#length, step * Math.ceil((from + length) / step));
    const bytes = this.#file.view(this.#offset + start, end - start);
    for (let at = 0; at < bytes.length; at += step)
      if (crc32(bytes.subarray(at, at + step)) !== this.#crcs[(start + at) / step])
        throw new CorruptionError(
          this.#file.path,
          this.#offset + start + at,
          'a part of a large value has changed',
        );
    return bytes.subarray(from - start, from - start + length);
  }
}
