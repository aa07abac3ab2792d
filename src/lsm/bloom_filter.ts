/**
 * Bloom filters (B. Bloom, 1970) with double hashing (Kirsch and Mitzenmacher, 2006): one hash of the key and a rotation
 * of it give all probes. A filter says "certainly not" or "maybe".
 */

/** The optimal number of probes is ln 2 times the bits per key. */
const PROBES_PER_BIT = 0.69;
const PROBES_MAX = 30;
/** Hashes are stored in chunks of this size. One step adds one chunk to the filter, in about a millisecond. */
const PIECE_HASHES = 16 * 1024;
/** The first chunk starts small, because many tables are small. */
const PIECE_HASHES_MIN = 256;

/** 32-bit hash of a key: FNV-1a with a final mix. */
export function hashKey(key: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key[i], 0x01000193);
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Collects key hashes, four bytes each, and builds the filter once their number is known. */
export class FilterBuilder {
  readonly #bitsPerKey: number;
  readonly #full: Uint32Array[] = [];
  #piece = new Uint32Array(PIECE_HASHES_MIN);
  #used = 0;

  /** @param bitsPerKey 0 builds an empty filter. */
  constructor(bitsPerKey: number) {
    this.#bitsPerKey = bitsPerKey;
  }

  add(hash: number): void {
    if (this.#used === this.#piece.length) this.#makeRoom();
    this.#piece[this.#used++] = hash;
  }

  #makeRoom(): void {
    if (this.#used === PIECE_HASHES) {
      this.#full.push(this.#piece);
      this.#piece = new Uint32Array(PIECE_HASHES);
      this.#used = 0;
      return;
    }
    const larger = new Uint32Array(2 * this.#piece.length);
    larger.set(this.#piece);
    this.#piece = larger;
  }

  /** Builds the filter in steps: the bit array, then one byte with the number of probes. */
  *build(): Generator<void, Uint8Array> {
    if (this.#bitsPerKey === 0) return new Uint8Array(0);
    const hashes = this.#full.length * PIECE_HASHES + this.#used;
    const bits = Math.ceil(Math.max(64, hashes * this.#bitsPerKey) / 8) * 8;
    const probes = Math.min(PROBES_MAX, Math.max(1, Math.round(this.#bitsPerKey * PROBES_PER_BIT)));
    const filter = new Uint8Array(bits / 8 + 1);
    filter[filter.length - 1] = probes;
    for (const piece of this.#full) {
      addHashesToFilter(filter, piece);
      yield;
    }
    addHashesToFilter(filter, this.#piece.subarray(0, this.#used));
    return filter;
  }
}

function addHashesToFilter(filter: Uint8Array, hashes: Uint32Array): void {
  const bits = ((filter.length - 1) * 8) >>> 0;
  const probes = filter[filter.length - 1];
  for (let i = 0; i < hashes.length; i++) {
    let probe = hashes[i] | 0;
    const step = rotate(probe) | 0;
    for (let n = 0; n < probes; n++) {
      const bit = (probe >>> 0) % bits;
      filter[bit >>> 3] |= 1 << (bit & 7);
      probe = (probe + step) | 0;
    }
  }
}

/** An empty filter matches every key. */
export function mayContain(filter: Uint8Array, hash: number): boolean {
  if (filter.length === 0) return true;
  // When V8 knows that both operands have 32 bits, the remainder is one instruction instead of a call.
  const bits = ((filter.length - 1) * 8) >>> 0;
  const probes = filter[filter.length - 1];
  const step = rotate(hash);
  let probe = hash >>> 0;
  for (let i = 0; i < probes; i++) {
    const bit = probe % bits;
    if ((filter[bit >>> 3] & (1 << (bit & 7))) === 0) return false;
    probe = (probe + step) >>> 0;
  }
  return true;
}

function rotate(hash: number): number {
  return ((hash >>> 17) | (hash << 15)) >>> 0;
}
