/** Builds a short-lived byte string whose length is not known beforehand. */

import { type ByteText, writeText } from './byte_text.ts';
import { copyRange } from './bytes.ts';
import { slabBytes } from './slab.ts';
import { VARINT_BYTES_MAX, writeVarint } from './varint.ts';

export class ByteWriter {
  length = 0;
  #bytes: Uint8Array;

  constructor(expectedBytes: number) {
    this.#bytes = slabBytes(expectedBytes);
  }

  varint(value: number): void {
    this.#reserve(VARINT_BYTES_MAX);
    if (value === (value & 0x7f)) this.#bytes[this.length++] = value;
    else this.length = writeVarint(this.#bytes, this.length, value);
  }

  text(text: ByteText, start = 0): void {
    this.#reserve(text.length - start);
    this.length = writeText(this.#bytes, this.length, text, start);
  }

  /** The text after its length. */
  sizedText(text: ByteText, start = 0): void {
    this.varint(text.length - start);
    this.text(text, start);
  }

  range(source: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start);
    copyRange(this.#bytes, this.length, source, start, end);
    this.length += end - start;
  }

  /** A view of what was written. Setting `length` back lets later writes overwrite it. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  #reserve(length: number): void {
    if (this.length + length <= this.#bytes.length) return;
    const bytes = slabBytes(Math.max(2 * this.length, this.length + length));
    bytes.set(this.view());
    this.#bytes = bytes;
  }
}
