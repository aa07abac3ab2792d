/** Tells whether two keys hold the same value, from the records of their exports. It ignores their names, expiries and idle times. */

import { utf8 } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import type { ExportRecord } from '../../protocol/kind_exchange.ts';

export interface Digest {
  /** Of 52 bits. */
  readonly hash: number;
  /** For a string that GET can read, its length. */
  readonly bytes: number;
}

export function isSameDigest(one: Digest, other: Digest): boolean {
  return one.hash === other.hash && one.bytes === other.bytes;
}

export class ValueDigest implements Digest {
  bytes = 0;
  #low = 0;
  #high = 0;

  get hash(): number {
    return (this.#high >>> 12) * 2 ** 32 + this.#low;
  }

  /** @param key The exporter has got this very object. */
  addRecords(records: readonly ExportRecord[], key: Uint8Array): void {
    for (const { words, compared } of records) {
      if (words[0] === 'PEXPIREAT') continue;
      for (const word of compared ?? words)
        if (word !== key) this.add(typeof word === 'string' ? utf8(word) : word);
    }
  }

  add(word: Uint8Array): void {
    this.bytes += word.length;
    this.#low = crc32(word, (this.#low ^ word.length) >>> 0);
    // A second checksum of a long word would cost far more than the first.
    this.#high = Math.imul(this.#high + 1, 0x9e3779b1) ^ (word.length <= 1024 ? hashKey(word) : this.#low);
  }
}
