/**
 * The numbers of Redis' RDB format, which the readers and the writer share.
 *
 *     file     "REDIS" and 4 digits, or "VALKEY" and 3 | entry... | 0xff | CRC-64 of all before, or 0
 *     entry    opcode and its data, or: type | key | value
 *     payload  type | value | version (2 bytes) | CRC-64; this is what DUMP answers
 *
 * Lengths are big-endian, and nearly everything else is little-endian.
 */

import crc from 'js-crc';

export const Opcode = {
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
  expiringHash: 24,
  expiringHashListpack: 25,
  stream4: 26,
  stream5: 27,
  array: 28,
} as const;

export const LENGTH_32 = 0x80;
export const LENGTH_64 = 0x81;
export const CHECKSUM_BYTES = 8;
export const STREAM_ID_BYTES = 16;
/** Valkey numbers its own versions of the format from here. */
export const FIRST_VALKEY_VERSION = 80;

const CRC_64 = {
  width: 64,
  poly: [0xad93d235, 0x94c935a9],
  init: [0, 0],
  refin: true,
  refout: true,
  xorout: [0, 0],
};
/** Its table is built at the first use. */
let model: ReturnType<typeof crc.createModel> | undefined;

export class Checksum {
  readonly #crc: ReturnType<typeof crc.crc32.create>;

  constructor() {
    model ??= crc.createModel(CRC_64);
    this.#crc = model.create();
  }

  add(bytes: Uint8Array): this {
    this.#crc.update(bytes);
    return this;
  }

  /** As a file stores it. Nothing can be added afterwards. */
  finish(): Buffer {
    return Buffer.from(this.#crc.array()).reverse();
  }
}
