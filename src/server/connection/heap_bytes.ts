/** Estimates the heap that a parsed command takes. For short words that is ten times their bytes. */

/** A byte string that views another's buffer, with its place in a list. */
const VIEW_BYTES = 104;
const OBJECT_BYTES = 64;

/** Leaves out the bytes of keys and values. */
export function heapBytesOf(part: unknown): number {
  if (typeof part !== 'object' || part === null) return 0;
  if (ArrayBuffer.isView(part)) return VIEW_BYTES;
  let bytes = OBJECT_BYTES;
  if (Array.isArray(part)) for (let at = 0; at < part.length; at++) bytes += heapBytesOf(part[at]);
  else for (const name in part) bytes += heapBytesOf((part as Record<string, unknown>)[name]);
  return bytes;
}
