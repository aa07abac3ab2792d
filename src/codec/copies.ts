/** Copies of keys and values for the caller. Short ones are cut from a slab, as in Node's `Buffer.from`. */
import { Slab } from './slab.ts';

/** Longer copies get their own buffer. */
const POOLED_BYTES_MAX = 2 * 1024;
/** V8 allocates arrays up to this size on its heap, which is cheaper than a view of the slab. */
const HEAP_BYTES_MAX = 64;
/** For up to this many bytes, a loop is faster than `slice`. */
const LOOP_BYTES_MAX = 24;

/** Not the shared slab, because callers can reach a copy's `buffer`. Small, because a retained copy pins all of it. */
const slab = new Slab(16 * 1024);

/** The caller owns the returned bytes. */
export function copyBytes(bytes: Uint8Array): Uint8Array {
  if (bytes.length > POOLED_BYTES_MAX) return new Uint8Array(bytes);
  const at = place(bytes, 0, bytes.length);
  return new Uint8Array(slab.buffer, at, bytes.length);
}

/** Copies `bytes[start, end)`. `bytes` must not be a `Buffer`, whose `slice` does not copy. */
export function copyRange(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start;
  if (length <= LOOP_BYTES_MAX) {
    const copy = new Uint8Array(length);
    for (let at = 0; at < length; at++) copy[at] = bytes[start + at];
    return copy;
  }
  if (length <= HEAP_BYTES_MAX || length > POOLED_BYTES_MAX) return bytes.slice(start, end);
  const at = place(bytes, start, end);
  return new Uint8Array(slab.buffer, at, length);
}

/** Like `copyBytes`, but returns a `Buffer`. */
export function copyBuffer(bytes: Uint8Array): Buffer {
  const { buffer, byteOffset, length } = copyBytes(bytes);
  return Buffer.from(buffer, byteOffset, length);
}

/** Like `copyRange`, but returns a `Buffer`. */
export function copyBufferRange(bytes: Uint8Array, start: number, end: number): Buffer {
  const length = end - start;
  if (length > POOLED_BYTES_MAX) return Buffer.from(bytes.slice(start, end).buffer);
  const at = place(bytes, start, end);
  return Buffer.from(slab.buffer, at, length);
}

/** Copies a range into the slab and returns its offset, which is a multiple of 8. */
function place(bytes: Uint8Array, start: number, end: number): number {
  const at = slab.reserve((end - start + 7) & ~7);
  slab.bytes.set(bytes.subarray(start, end), at);
  return at;
}
