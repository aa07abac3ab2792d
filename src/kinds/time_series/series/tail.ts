/**
 * The latest samples of a series, which lie uncompressed in its head. Each is a varint with the time since the one before it, or
 * since 0, and a big-endian double. An append copies the stored bytes without decoding them.
 */

import type { ByteWriter } from '../../../codec/byte_writer.ts';
import { FieldReader } from './field_reader.ts';
import {
  DOUBLE_BYTES,
  doubleAt,
  joined,
  noSamples,
  type Sample,
  type Samples,
  writeDouble,
} from './samples.ts';

export class Tail {
  /** The stored samples that are not decoded are `#bytes` from `#start` on. */
  readonly #bytes: Uint8Array;
  #start: number;
  #storedCount: number;
  #storedLastMs: number;
  /** The samples after those. */
  #decoded = noSamples();

  constructor(bytes: Uint8Array, start: number, count: number, lastMs: number) {
    this.#bytes = bytes;
    this.#start = start;
    this.#storedCount = count;
    this.#storedLastMs = lastMs;
  }

  get count(): number {
    return this.#storedCount + this.#decoded.times.length;
  }

  get last(): Sample | null {
    const { times, values } = this.#decoded;
    if (times.length > 0) return { ms: times[times.length - 1], value: values[times.length - 1] };
    if (this.#storedCount === 0) return null;
    return { ms: this.#storedLastMs, value: doubleAt(this.#bytes, this.#bytes.length - DOUBLE_BYTES) };
  }

  /** The caller may change them. */
  get samples(): Samples {
    if (this.#storedCount === 0) return this.#decoded;
    const stored = noSamples();
    const reader = new FieldReader(this.#bytes);
    reader.offset = this.#start;
    for (let ms = 0; !reader.isAtEnd;) {
      ms += reader.varint();
      stored.times.push(ms);
      stored.values.push(reader.double());
    }
    this.samples = this.#decoded.times.length === 0 ? stored : joined(stored, this.#decoded);
    return this.#decoded;
  }

  set samples(samples: Samples) {
    this.#start = this.#bytes.length;
    this.#storedCount = 0;
    this.#storedLastMs = 0;
    this.#decoded = samples;
  }

  append(ms: number, value: number): void {
    this.#decoded.times.push(ms);
    this.#decoded.values.push(value);
  }

  write(writer: ByteWriter): void {
    const { times, values } = this.#decoded;
    writer.range(this.#bytes, this.#start, this.#bytes.length);
    for (let at = 0; at < times.length; at++) {
      writer.varint(times[at] - (at === 0 ? this.#storedLastMs : times[at - 1]));
      writeDouble(writer, values[at]);
    }
  }
}
