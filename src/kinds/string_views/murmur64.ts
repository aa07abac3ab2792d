/** Austin Appleby's MurmurHash64A. It computes on 32-bit halves, since bigints allocate. */

/** That of Redis' HyperLogLog. */
const SEED = 0xadc83b19 | 0;
const MULTIPLIER_HIGH = 0xc6a4a793 | 0;
const MULTIPLIER_LOW = 0x5bd1e995;
/** The hash shifts right by 47 bits, which takes the high half to the low one. */
const HIGH_SHIFT = 47 - 32;
const BLOCK_BYTES = 8;

export class Murmur64 {
  /** The halves of the hash, as signed integers. They are final after `finish`. */
  high = 0;
  low = 0;

  /** Begins the hash of an input of that length. */
  start(length: number, seedHigh = 0, seedLow = SEED): void {
    this.#setProduct(0, length);
    this.high ^= seedHigh;
    this.low ^= seedLow;
  }

  /** Takes the next part of the input. Only the last part may have a length that is no multiple of 8. */
  update(bytes: Uint8Array, from: number, to: number): void {
    for (let at = from; at < to; at += BLOCK_BYTES) {
      const { high, low } = this;
      this.high = littleEndian(bytes, at + 4, to);
      this.low = littleEndian(bytes, at, to);
      if (at + BLOCK_BYTES <= to) {
        this.#setProduct(this.high, this.low);
        this.#setProduct(this.high, this.low ^ (this.high >>> HIGH_SHIFT));
      }
      this.#setProduct(high ^ this.high, low ^ this.low);
    }
  }

  finish(): void {
    this.#setProduct(this.high, this.low ^ (this.high >>> HIGH_SHIFT));
    this.low ^= this.high >>> HIGH_SHIFT;
  }

  /** Sets the state to these 64 bits times the multiplier. */
  #setProduct(high: number, low: number): void {
    // Each product has under 48 bits, so doubles hold them exactly.
    const lowest = Math.floor(((low & 0xffff) * MULTIPLIER_LOW) / 0x10000);
    const carry = Math.floor(((low >>> 16) * MULTIPLIER_LOW + lowest) / 0x10000);
    this.high = (carry + Math.imul(high, MULTIPLIER_LOW) + Math.imul(low, MULTIPLIER_HIGH)) | 0;
    this.low = Math.imul(low, MULTIPLIER_LOW);
  }
}

/** The four bytes from `at` on. Those from `end` on count as 0. */
function littleEndian(bytes: Uint8Array, at: number, end: number): number {
  let word = 0;
  for (let byte = Math.min(at + 4, end) - 1; byte >= at; byte--) word = (word << 8) | bytes[byte];
  return word;
}
