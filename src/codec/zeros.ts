/** Finds where trailing zeros begin. Preallocated files are mostly zeros, and recovery scans all of them. */
const WORD_BYTES = 4;
const WORDS_AT_A_TIME = 8;

/**
 * The offset after the last non-zero byte in `bytes[from..]`, or `from` if there is none. Tests eight 32-bit words at a
 * time, which is five times as fast as single bytes.
 *
 * @param bytes May have any alignment.
 * @param from 0 <= from <= bytes.length
 */
export function lastNonZero(bytes: Uint8Array, from: number): number {
  const { buffer, byteOffset } = bytes;
  let end = bytes.length;
  while (end > from && (byteOffset + end) % WORD_BYTES !== 0) if (bytes[--end] !== 0) return end + 1;
  const wordsFrom = Math.ceil((byteOffset + from) / WORD_BYTES);
  const count = Math.max(0, (byteOffset + end) / WORD_BYTES - wordsFrom);
  if (count > 0) end -= WORD_BYTES * zeroWordsAtEnd(new Int32Array(buffer, wordsFrom * WORD_BYTES, count));
  while (end > from && bytes[end - 1] === 0) end--;
  return end;
}

function zeroWordsAtEnd(words: Int32Array): number {
  let at = words.length;
  for (; at >= WORDS_AT_A_TIME; at -= WORDS_AT_A_TIME) {
    const low = words[at - 1] | words[at - 2] | words[at - 3] | words[at - 4];
    const high = words[at - 5] | words[at - 6] | words[at - 7] | words[at - 8];
    if ((low | high) !== 0) break;
  }
  while (at > 0 && words[at - 1] === 0) at--;
  return words.length - at;
}
