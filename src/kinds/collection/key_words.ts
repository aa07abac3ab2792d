/** Words of 32 bits in tree keys, such as a member's hash. They are big-endian, so that they sort as unsigned numbers do. */

export const WORD_BYTES = 4;

export function writeWord(key: Uint8Array, at: number, word: number): void {
  key[at] = word >>> 24;
  key[at + 1] = word >>> 16;
  key[at + 2] = word >>> 8;
  key[at + 3] = word;
}

/** The result is signed. */
export function readWord(key: Uint8Array, at: number): number {
  return (key[at] << 24) | (key[at + 1] << 16) | (key[at + 2] << 8) | key[at + 3];
}
