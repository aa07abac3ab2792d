/** Compares, copies and decodes byte strings. */

const encoder = new TextEncoder();
// Keeps a leading byte order mark, so that different names stay different.
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Orders byte strings like memcmp, with a prefix first. For keys, a plain loop is faster than a native call. */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = a[i] - b[i];
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Like `compareBytes`, for byte strings whose first `share` bytes are known to be equal. */
export function compareAfterPrefix(a: Uint8Array, b: Uint8Array, share: number): number {
  const length = a.length < b.length ? a.length : b.length;
  for (let at = share; at < length; at++) {
    const difference = a[at] - b[at];
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Length of the common prefix. */
export function commonPrefixLength(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  let at = 0;
  while (at < length && a[at] === b[at]) at++;
  return at;
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && compareBytes(a, b) === 0;
}

/** Up to this length a loop encodes faster than TextEncoder: 0.05 µs instead of 0.6 µs for 16 characters. */
const LOOP_CHARACTERS_MAX = 32;
/** The most bytes that are decoded in a loop. V8 would store a longer concatenated string as a rope. */
const LOOP_DECODED_MAX = 12;

export function utf8(text: string): Uint8Array {
  if (text.length > LOOP_CHARACTERS_MAX) return encoder.encode(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit > 0x7f) return encoder.encode(text);
    bytes[i] = unit;
  }
  return bytes;
}

/** Writes the whole text to the start of a target that has room for it, and returns the number of bytes. */
export function writeUtf8(text: string, target: Uint8Array): number {
  const { read, written } = encoder.encodeInto(text, target);
  if (read === text.length) return written;
  // Node's `encodeInto` may stop early in a target that fits exactly (nodejs/node#65994).
  const bytes = encoder.encode(text);
  target.set(bytes);
  return bytes.length;
}

/** Decodes UTF-8; malformed bytes become U+FFFD. */
export function fromUtf8(bytes: Uint8Array): string {
  if (bytes.length > LOOP_DECODED_MAX) return decoder.decode(bytes);
  let text = '';
  for (let i = 0; i < bytes.length; i++) {
    if (bytes[i] > 0x7f) return decoder.decode(bytes);
    text += String.fromCharCode(bytes[i]);
  }
  return text;
}

/** Null when the bytes are not UTF-8. */
export function strictUtf8(bytes: Uint8Array): string | null {
  const text = decoder.decode(bytes);
  // Malformed bytes decode to U+FFFD, but valid text may contain that character too.
  return !text.includes('\ufffd') || equalBytes(utf8(text), bytes) ? text : null;
}

/** Minimum lengths at which `set` beats a loop. The second applies when the source needs a `subarray`. */
const CALL_BYTES_MIN = 16;
const CALL_WITH_VIEW_BYTES_MIN = 48;
/** `set` copies shared memory, such as a memtable's, byte by byte unless both sides are aligned alike. `fill` never does. */
export const FILL_BYTES_MIN = 1024;

/** Copies `source[start, end)` to `target` at `at`, and returns the end offset. The ranges must not overlap. */
export function copyRange(
  target: Uint8Array,
  at: number,
  source: Uint8Array,
  start: number,
  end: number,
): number {
  const length = end - start;
  if (length >= FILL_BYTES_MIN)
    Buffer.prototype.fill.call(target, source.subarray(start, end), at, at + length);
  else if (length >= CALL_BYTES_MIN && length === source.length) target.set(source, at);
  else if (length >= CALL_WITH_VIEW_BYTES_MIN) target.set(source.subarray(start, end), at);
  else for (let n = 0; n < length; n++) target[at + n] = source[start + n];
  return at + length;
}

/** Up to this length, `copyWords` is faster than `subarray` and `set`. */
export const WORDS_BYTES_MAX = 128;

/** Copies `source[start, end)` to `target` at `at`, four bytes at a time. The ranges must not overlap. */
export function copyWords(target: DataView, at: number, source: DataView, start: number, end: number): void {
  let from = start;
  let to = at;
  for (const last = end - 4; from <= last; from += 4, to += 4) {
    target.setInt32(to, source.getInt32(from, true), true);
  }
  for (; from < end; from++, to++) target.setUint8(to, source.getUint8(from));
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  let length = 0;
  for (const part of parts) length += part.length;
  const whole = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    whole.set(part, offset);
    offset += part.length;
  }
  return whole;
}
