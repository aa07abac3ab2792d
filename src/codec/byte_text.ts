/**
 * Byte strings as JavaScript strings with one character per byte. That is the cheapest way to keep bytes on V8's heap: such
 * a string costs 16 bytes more than its contents, where a typed array costs 200 and gives the collector extra work.
 */
import { Slab } from './slab.ts';

export type ByteText = string;

/** A call into Node costs as much as a loop over this many characters. */
const LOOP_BYTES_MAX = 24;
const SHORT_BYTES_MAX = 8 * 1024;

const scratch = Buffer.alloc(SHORT_BYTES_MAX);
const scratchBytes = new Uint8Array(scratch.buffer, scratch.byteOffset, scratch.length);
const slab = new Slab(4 * SHORT_BYTES_MAX);
/** The current slab, and the same memory as a `Buffer`. */
let wrapped: { readonly bytes: Uint8Array; readonly buffer: Buffer } = {
  bytes: scratchBytes,
  buffer: scratch,
};

interface Latin1 {
  latin1Slice(this: Buffer, start: number, end: number): string;
  latin1Write(this: Buffer, text: string, at: number, length: number): number;
}

/** What Node's `toString` and `write` call after their checks. They are not documented, and a browser lacks them. */
const {
  latin1Slice = function (start, end) {
    return this.toString('latin1', start, end);
  },
  latin1Write = function (text, at, length) {
    return this.write(text, at, length, 'latin1');
  },
}: Partial<Latin1> = Buffer.prototype;

/** At least so many bytes, which the next call may return again. They turn into text faster than others. */
export function lendTextBytes(length: number): Uint8Array {
  return length <= SHORT_BYTES_MAX ? scratchBytes : new Uint8Array(length);
}

/** It may overwrite the bytes of `lendTextBytes`, unless it is given those. */
export function byteTextOf(bytes: Uint8Array, start = 0, end = bytes.length): ByteText {
  if (end - start <= 1) return start === end ? '' : String.fromCharCode(bytes[start]);
  if (bytes === scratchBytes) return latin1Slice.call(scratch, start, end);
  // Asking a short array for its buffer would move it off V8's heap.
  if (bytes.length > 64) return bufferOf(bytes).toString('latin1', start, end);
  scratchBytes.set(bytes);
  return latin1Slice.call(scratch, start, end);
}

/** Copies `text[start, end)` to `target` at `at`, and returns the end offset. */
export function writeText(
  target: Uint8Array,
  at: number,
  text: ByteText,
  start = 0,
  end = text.length,
): number {
  const length = end - start;
  if (length <= LOOP_BYTES_MAX) for (let n = 0; n < length; n++) target[at + n] = text.charCodeAt(start + n);
  else {
    if (target === slab.bytes && target !== wrapped.bytes)
      wrapped = { bytes: target, buffer: bufferOf(target) };
    latin1Write.call(bufferOf(target), start === 0 ? text : text.slice(start, end), at, length);
  }
  return at + length;
}

/** A short-lived copy of `text[start, end)`: see `slab.ts`. */
export function bytesOfText(text: ByteText, start = 0, end = text.length): Uint8Array {
  const length = end - start;
  if (length > SHORT_BYTES_MAX) {
    const bytes = new Uint8Array(length);
    writeText(bytes, 0, text, start, end);
    return bytes;
  }
  const at = slab.reserve(length);
  writeText(slab.bytes, at, text, start, end);
  return new Uint8Array(slab.buffer, at, length);
}

/** Like `compareBytes` of `text[start, end)` and `bytes`. */
export function compareText(text: ByteText, start: number, end: number, bytes: Uint8Array): number {
  const common = Math.min(end - start, bytes.length);
  for (let at = 0; at < common; at++) {
    const difference = text.charCodeAt(start + at) - bytes[at];
    if (difference !== 0) return difference;
  }
  return end - start - bytes.length;
}

/** Whether the text has these bytes from `start` on. It begins at the end, where similar values usually differ. */
export function equalText(text: ByteText, start: number, bytes: Uint8Array): boolean {
  for (let at = bytes.length - 1; at >= 0; at--) if (text.charCodeAt(start + at) !== bytes[at]) return false;
  return true;
}

function bufferOf(bytes: Uint8Array): Buffer {
  if (bytes === scratchBytes) return scratch;
  if (bytes === wrapped.bytes) return wrapped.buffer;
  return bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
