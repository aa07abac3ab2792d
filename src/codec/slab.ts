/**
 * Memory for short-lived byte strings: answers, frames, values on their way out. A typed array of more than 64 bytes gets a
 * backing store of its own, which costs about a microsecond to allocate and to free; a view of a shared slab costs 25 ns.
 *
 * No byte is handed out twice. A view keeps its whole slab alive, so code that keeps one for long copies it.
 */
const SLAB_BYTES = 32 * 1024;
const SLAB_VIEW_BYTES_MAX = SLAB_BYTES / 4;

let slab = new ArrayBuffer(SLAB_BYTES);
let used = 0;

/** `length` zeros. */
export function slabBytes(length: number): Uint8Array {
  if (length > SLAB_VIEW_BYTES_MAX) return new Uint8Array(length);
  if (used + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    used = 0;
  }
  const bytes = new Uint8Array(slab, used, length);
  used += length;
  return bytes;
}

/** The parts in one piece; a single part is not copied. */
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
