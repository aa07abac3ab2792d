/** Numbers in a row without gaps, little-endian, as in the heads of Redis' filters. */

const scratch = new DataView(new ArrayBuffer(8));

export class PackedNumbers {
  readonly bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** It is rounded if it is no safe integer. */
  read(width: number): number {
    let number = 0;
    for (let at = this.#at + width - 1; at >= this.#at; at--) number = 256 * number + this.bytes[at];
    this.#at += width;
    return number;
  }

  readDouble(): number {
    for (let at = 0; at < 8; at++) scratch.setUint8(at, this.bytes[this.#at++]);
    return scratch.getFloat64(0, true);
  }

  write(width: number, number: number): this {
    const high = Math.floor(number / 2 ** 32);
    for (let at = 0; at < width; at++) this.bytes[this.#at++] = (at < 4 ? number : high) >>> (8 * (at & 3));
    return this;
  }

  writeDouble(number: number): this {
    scratch.setFloat64(0, number, true);
    for (let at = 0; at < 8; at++) this.bytes[this.#at++] = scratch.getUint8(at);
    return this;
  }
}
