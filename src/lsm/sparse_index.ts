/**
 * A table's index in memory: the end offset and the last key (the anchor) of each block. The prefix common to all keys is
 * stored once. For each anchor the index keeps the suffix, and the suffix's first four bytes as a number in a separate
 * array, which decides most comparisons.
 *
 * Equal-length keys that differ in six bytes cost 14 bytes per block.
 */
import { commonPrefixLength } from '../codec/bytes.ts';
import type { VarintReader } from '../codec/varint.ts';

const WORD_BYTES = 4;
const TWO_TO_32 = 0x1_0000_0000;

export class SparseIndex {
  readonly blocks: number;
  /** Length of the prefix common to all keys of the table. */
  readonly share: number;
  readonly #prefix: Uint8Array;
  /** Each block's last key without the common prefix, and its offset. With equal lengths, `#restBytes` replaces offsets. */
  #rests: Uint8Array;
  #restStarts: Uint32Array | null;
  #restBytes = 0;
  #restsEnd = 0;
  /** For each block's last key, the first four bytes after the common prefix, as a number (`wordAt`). */
  readonly #words: Uint32Array;
  readonly #ends: Uint32Array | Float64Array;

  /**
   * Allocates an empty index, to be filled by `add`.
   * @param minKey, maxKey The table's first and last key.
   * @param anchorBytes An upper bound on the encoded anchors, at two bytes each plus the key.
   * @param dataBytes The total size of all blocks.
   */
  constructor(
    blocks: number,
    minKey: Uint8Array,
    maxKey: Uint8Array,
    { anchorBytes, dataBytes }: { readonly anchorBytes: number; readonly dataBytes: number },
  ) {
    this.blocks = blocks;
    this.share = commonPrefixLength(minKey, maxKey);
    this.#prefix = maxKey.slice(0, this.share);
    this.#rests = new Uint8Array(Math.max(0, anchorBytes - blocks * (this.share + 2)));
    this.#restStarts = new Uint32Array(blocks + 1);
    this.#words = new Uint32Array(blocks);
    this.#ends = dataBytes < TWO_TO_32 ? new Uint32Array(blocks) : new Float64Array(blocks);
  }

  get bytes(): number {
    const starts = this.#restStarts?.byteLength ?? 0;
    return this.share + this.#rests.length + starts + this.#words.byteLength + this.#ends.byteLength;
  }

  /** Decodes the next anchors, `[from, to)`. Returns false if the bytes are malformed. */
  add(from: number, to: number, bytes: Uint8Array, reader: VarintReader): boolean {
    const starts = this.#restStarts;
    if (starts === null) return false;
    const rests = this.#rests;
    const { share } = this;
    let at = this.#restsEnd;
    let blocksEnd = this.startOf(from);
    for (let block = from; block < to; block++) {
      const keyLength = reader.read();
      const keyStart = reader.offset;
      if (keyLength < share || this.#orderOfPrefix(bytes, keyStart) !== 0) return false;
      const keyEnd = keyStart + keyLength;
      if (keyEnd > bytes.length || at + keyLength - share > rests.length) return false;
      starts[block] = at;
      for (let from = keyStart + share; from < keyEnd; from++) rests[at++] = bytes[from];
      this.#words[block] = wordAt(rests, starts[block], at);
      reader.offset = keyEnd;
      const blockLength = reader.read();
      if (blockLength < 0) return false;
      blocksEnd += blockLength;
      if (blocksEnd >= TWO_TO_32 && this.#ends instanceof Uint32Array) return false;
      this.#ends[block] = blocksEnd;
    }
    starts[to] = at;
    this.#restsEnd = at;
    return true;
  }

  finish(): void {
    this.#rests = this.#rests.slice(0, this.#restsEnd);
    const starts = this.#restStarts;
    if (starts === null || this.blocks === 0) return;
    this.#restBytes = starts[1];
    for (let block = 1; block < this.blocks; block++) {
      if (starts[block + 1] - starts[block] !== this.#restBytes) return;
    }
    this.#restStarts = null;
  }

  /** The block's file offset. If `block` equals the number of blocks, the offset at which the last block ends. */
  startOf(block: number): number {
    return block === 0 ? 0 : this.#ends[block - 1];
  }

  /** 0 if the key has the table's common prefix. Negative if it sorts before all such keys, positive if after. */
  orderOfPrefix(key: Uint8Array): number {
    const prefix = this.#prefix;
    const shared = Math.min(prefix.length, key.length);
    for (let at = 0; at < shared; at++) {
      const difference = key[at] - prefix[at];
      if (difference !== 0) return difference;
    }
    return key.length < prefix.length ? -1 : 0;
  }

  #orderOfPrefix(bytes: Uint8Array, start: number): number {
    const prefix = this.#prefix;
    for (let at = 0; at < prefix.length; at++) {
      const difference = bytes[start + at] - prefix[at];
      if (difference !== 0) return difference;
    }
    return 0;
  }

  /** The first block whose anchor is at or after the key, or `blocks` if there is none. */
  blockFor(key: Uint8Array): number {
    const order = this.orderOfPrefix(key);
    if (order === 0) return this.search(key);
    return order < 0 ? 0 : this.blocks;
  }

  /** Like `blockFor`, for a key that has the table's common prefix. */
  search(key: Uint8Array): number {
    // The search compares four bytes as one number, and compares full keys only on a tie.
    const word = wordAt(key, this.share, key.length);
    const words = this.#words;
    let low = 0;
    let high = words.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = words[middle];
      if (other < word || (other === word && this.compareAnchor(middle, key) < 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Compares a block's anchor with a key that has the table's common prefix. */
  compareAnchor(block: number, key: Uint8Array): number {
    const rests = this.#rests;
    const { share } = this;
    const start = this.#restStart(block);
    const length = this.#restStart(block + 1) - start;
    const keyLength = key.length - share;
    const shared = length < keyLength ? length : keyLength;
    for (let at = 0; at < shared; at++) {
      const difference = rests[start + at] - key[share + at];
      if (difference !== 0) return difference;
    }
    return length - keyLength;
  }

  /** Length of the prefix that the key shares with every key of its block, derived from the anchors on both sides. */
  known(block: number, key: Uint8Array): number {
    const after = this.#sharedWithAnchor(block, key);
    if (block === 0) return this.share;
    const before = this.#sharedWithAnchor(block - 1, key);
    return this.share + (before < after ? before : after);
  }

  #sharedWithAnchor(block: number, key: Uint8Array): number {
    const rests = this.#rests;
    const { share } = this;
    const start = this.#restStart(block);
    const length = this.#restStart(block + 1) - start;
    const keyLength = key.length - share;
    const compared = length < keyLength ? length : keyLength;
    let at = 0;
    while (at < compared && rests[start + at] === key[share + at]) at++;
    return at;
  }

  anchor(block: number): Uint8Array {
    const start = this.#restStart(block);
    const end = this.#restStart(block + 1);
    const key = new Uint8Array(this.share + end - start);
    key.set(this.#prefix);
    key.set(this.#rests.subarray(start, end), this.share);
    return key;
  }

  #restStart(block: number): number {
    return this.#restStarts === null ? block * this.#restBytes : this.#restStarts[block];
  }
}

function wordAt(bytes: Uint8Array, at: number, end: number): number {
  if (at + WORD_BYTES <= end) {
    return ((bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]) >>> 0;
  }
  let word = 0;
  for (let i = at; i < at + WORD_BYTES; i++) word = (word << 8) | (i < end ? bytes[i] : 0);
  return word >>> 0;
}
