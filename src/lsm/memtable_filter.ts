/**
 * A Bloom filter over a memtable's keys, with both bits of a key in one word. In a large store most reads miss the
 * memtables. The filter detects that with one memory access, where the index needs about six.
 */

/** Memtable bytes per filter word. That is 20 bits for a record of 160 bytes. */
const BYTES_PER_WORD = 256;
/** The ten highest bits of a hash choose the bits within a word. */
const WORDS_MAX = 2 ** 22;

export class MemtableFilter {
  readonly #words: Int32Array;

  constructor(capacityBytes: number) {
    let words = 1;
    while (words * BYTES_PER_WORD < capacityBytes && words < WORDS_MAX) words *= 2;
    this.#words = new Int32Array(words);
  }

  /** @param hash The key's `hashKey`. */
  add(hash: number): void {
    this.#words[hash & (this.#words.length - 1)] |= bitsOf(hash);
  }

  mayHold(hash: number): boolean {
    const bits = bitsOf(hash);
    return (this.#words[hash & (this.#words.length - 1)] & bits) === bits;
  }

  clear(): void {
    this.#words.fill(0);
  }
}

function bitsOf(hash: number): number {
  return (1 << (hash >>> 27)) | (1 << ((hash >>> 22) & 31));
}
