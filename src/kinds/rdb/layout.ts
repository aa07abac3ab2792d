/**
 * The numbers of Redis' RDB format, which the readers and the writer share.
 *
 *     file     "REDIS" and 4 digits, or "VALKEY" and 3 | entry... | 0xff | CRC-64 of all before, or 0
 *     entry    opcode and its data, or: type | key | value
 *     payload  type | value | version (2 bytes) | CRC-64; this is what DUMP answers
 *
 * Lengths are big-endian, and nearly everything else is little-endian.
 */

export const Opcode = {
  /** The next key is never evicted. */
  noEviction: 241,
  hashTemplate: 242,
  /** In Valkey's own files: a slot that is being imported. */
  keyMetadata: 243,
  slotInfo: 244,
  library: 245,
  moduleData: 247,
  idle: 248,
  frequency: 249,
  auxiliary: 250,
  sizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;

export const ValueType = {
  string: 0,
  list: 1,
  set: 2,
  sortedSetWithText: 3,
  hash: 4,
  sortedSet: 5,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  intset: 11,
  sortedSetZiplist: 12,
  hashZiplist: 13,
  quicklistOfZiplists: 14,
  stream1: 15,
  hashListpack: 16,
  sortedSetListpack: 17,
  quicklist: 18,
  stream2: 19,
  setListpack: 20,
  stream3: 21,
  /** Only release candidates of Redis 7.4 wrote this number, with another meaning. */
  valkeyExpiringHash: 22,
  /** Likewise. */
  valkeyPathHash: 23,
  expiringHash: 24,
  expiringHashListpack: 25,
  stream4: 26,
  stream5: 27,
  array: 28,
  /** Hashes whose fields are those of a template. A payload holds the template, and a file refers to it by its id. */
  templateListpack: 29,
  templateListpackById: 30,
  templateArray: 31,
  templateArrayById: 32,
  bitmap: 33,
  expiringSetListpack: 34,
  expiringSet: 35,
} as const;

export const LENGTH_32 = 0x80;
export const LENGTH_64 = 0x81;
export const CHECKSUM_BYTES = 8;
export const STREAM_ID_BYTES = 16;
/** Valkey numbers its own versions of the format from here. */
export const FIRST_VALKEY_VERSION = 80;

/** The polynomial of CRC-64/Jones with its bits reversed, in halves. */
const [POLYNOMIAL_LOW, POLYNOMIAL_HIGH] = [0xac4bc9b5, 0x95ac9329];
/** The low and the high half of each byte's remainder. It is built at the first use. */
let remainders: Int32Array | undefined;

function remainderTable(): Int32Array {
  const table = new Int32Array(512);
  for (let byte = 0; byte < 256; byte++) {
    let [low, high] = [byte, 0];
    for (let bit = 0; bit < 8; bit++) {
      const mask = -(low & 1);
      low = ((low >>> 1) | (high << 31)) ^ (POLYNOMIAL_LOW & mask);
      high = (high >>> 1) ^ (POLYNOMIAL_HIGH & mask);
    }
    table.set([low, high], 2 * byte);
  }
  return table;
}

/** RESTORE sums a whole payload in one turn of the event loop. The library `js-crc` takes 100 ms for 4 MiB. */
export class Checksum {
  #low = 0;
  #high = 0;

  add(bytes: Uint8Array): this {
    remainders ??= remainderTable();
    const table = remainders;
    let low = this.#low;
    let high = this.#high;
    for (let at = 0; at < bytes.length; at++) {
      const row = 2 * ((low ^ bytes[at]) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ table[row];
      high = (high >>> 8) ^ table[row + 1];
    }
    this.#low = low;
    this.#high = high;
    return this;
  }

  /** As a file stores it. */
  finish(): Buffer {
    const bytes = Buffer.alloc(CHECKSUM_BYTES);
    bytes.writeInt32LE(this.#low);
    bytes.writeInt32LE(this.#high, 4);
    return bytes;
  }
}
