/** The most arguments passed to one function call. */
const ARGUMENTS_MAX = 4096;

/** A string with one character per byte, for use as the key of a `Map`. */
export function nameOf(key: Uint8Array): string {
  if (key.length <= ARGUMENTS_MAX) return Reflect.apply(String.fromCharCode, null, key);
  const half = key.length >> 1;
  return nameOf(key.subarray(0, half)) + nameOf(key.subarray(half));
}
