/**
 * Expands LZF, with which Redis compresses strings. A control byte below 32 is followed by that many literal bytes and one more.
 * Any other is a match: 3 bits of length, which a further byte extends if all are set, and 13 bits of distance.
 */

/** The longest match has 264 bytes and takes 3. */
const RATIO_MAX = 88;

/** Null unless the input expands to exactly `length` bytes. */
export function expandLzf(packed: Buffer, length: number): Buffer | null {
  if (length > RATIO_MAX * packed.length) return null;
  const plain = Buffer.allocUnsafe(length);
  let [from, to] = [0, 0];
  while (from < packed.length) {
    const control = packed[from++];
    let count = control >> 5;
    if (count === 0) {
      const end = from + control + 1;
      if (end > packed.length || to + control >= length) return null;
      while (from < end) plain[to++] = packed[from++];
      continue;
    }
    if (count === 7) count += packed[from++];
    if (from >= packed.length) return null;
    let source = to - ((control & 0x1f) << 8) - packed[from++] - 1;
    const end = to + count + 2;
    if (source < 0 || end > length) return null;
    // A match may overlap its own output.
    while (to < end) plain[to++] = plain[source++];
  }
  return to === length ? plain : null;
}
