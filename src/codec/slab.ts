/**
 * Cuts short byte strings from larger buffers. A typed array of more than 64 bytes gets its own backing store, which costs
 * about a microsecond to allocate and free. A view of a slab costs 25 ns.
 *
 * No byte is handed out twice. A view keeps its whole slab alive, so copy it before keeping it for long.
 */

import { copyWords } from './bytes.ts';

/** Each instance has its own buffers: a view never exposes the bytes of another instance. */
export class Slab {
  /** The current slab, zeroed at first. `reserve` may replace it. */
  buffer: ArrayBuffer;
  bytes: Uint8Array;
  view: DataView;
  readonly #size: number;
  #used = 0;

  constructor(size: number) {
    this.#size = size;
    this.buffer = new ArrayBuffer(size);
    this.bytes = new Uint8Array(this.buffer);
    this.view = new DataView(this.buffer);
  }

  /** Reserves `length` bytes, at most the slab's size, and returns their offset in `buffer`. */
  reserve(length: number): number {
    if (this.#used + length > this.#size) {
      this.buffer = new ArrayBuffer(this.#size);
      this.bytes = new Uint8Array(this.buffer);
      this.view = new DataView(this.buffer);
      this.#used = 0;
    }
    this.#used += length;
    return this.#used - length;
  }
}

const SHARED_BYTES_MAX = 8 * 1024;
const shared = new Slab(4 * SHARED_BYTES_MAX);

/** `length` zeroed bytes for short-lived data, such as replies and frames. */
export function slabBytes(length: number): Uint8Array {
  if (length > SHARED_BYTES_MAX) return new Uint8Array(length);
  const at = shared.reserve(length);
  return new Uint8Array(shared.buffer, at, length);
}

/** A short-lived copy. */
export function slabCopy(bytes: Uint8Array): Uint8Array {
  const copy = slabBytes(bytes.length);
  copy.set(bytes);
  return copy;
}

/** A short-lived copy of `source[start, end)`. It is quicker than `slabCopy` for a few bytes. */
export function slabCopyOfWords(source: DataView, start: number, end: number): Uint8Array {
  const at = shared.reserve(end - start);
  copyWords(shared.view, at, source, start, end);
  return new Uint8Array(shared.buffer, at, end - start);
}

/** Concatenates the parts. A single part is returned without a copy. */
export function joinInSlab(parts: readonly Uint8Array[]): Uint8Array {
  if (parts.length === 1) return parts[0];
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = slabBytes(length);
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
