/**
 * A posting list has the ids of the documents with one word or tag, ascending. A **posting** is the gap to the id before it, as a
 * varint. In the lists of words and stems a payload follows, after its length: see `write/entries.ts`.
 *
 * Postings lie in blocks of about 1 KiB, so that a search reads a record for every 150 to 1,000 documents. A block's name ends with
 * its **bound**: no id in it is higher, and all are above the bound before. The newest postings stay in the list's head:
 *
 *     head: the number of all postings | the last block's bound | the head's last id, or 0 | postings
 *
 * So a rare word is one record. Writes reach these records late, and many at once: see `list_writer.ts`.
 */

import { size } from '../../../base/sizes.ts';
import type { ByteText } from '../../../codec/byte_text.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { List, Part, sizedText } from '../records.ts';

/** It decides what an entry writes, so all replicas must have the same value. */
export const BLOCK_BYTES = size('search-block-bytes', 1024, 2);
const EMPTY = new Uint8Array(0);

export interface Head {
  readonly count: number;
  readonly sealedId: number;
  readonly lastId: number;
  readonly postings: Uint8Array;
}

const NO_HEAD: Head = { count: 0, sealedId: 0, lastId: 0, postings: EMPTY };

export function hasPayloads(list: ByteText): boolean {
  return list[0] === List.Word || list[0] === List.Stem || list[0] === List.Sound;
}

export function blockPrefix(list: ByteText): ByteText {
  return Part.Block + sizedText(list);
}

export function decodeHead(bytes: Uint8Array | null): Head {
  if (bytes === null) return NO_HEAD;
  const reader = new VarintReader(bytes);
  const [count, sealedId, lastId] = [reader.read(), reader.read(), reader.read()];
  return { count, sealedId, lastId, postings: bytes.subarray(reader.offset) };
}

/** Walks the postings of one block. */
export class PostingReader {
  id = 0;
  /** The offsets of the current posting: its gap, what follows that, and its end. */
  start = 0;
  payloadStart = 0;
  end = 0;
  readonly bytes: Uint8Array;
  readonly #hasPayloads: boolean;

  constructor(bytes: Uint8Array, list: ByteText) {
    this.bytes = bytes;
    this.#hasPayloads = hasPayloads(list);
  }

  /** The id of the posting before the current one, or 0. */
  get idBefore(): number {
    const gap = this.bytes[this.start];
    return this.id - (gap < 0x80 ? gap : longVarintAt(this.bytes, this.start)[0]);
  }

  /** Moves to the first posting at or above `target`. Returns false, and stays at the last one, if there is none. */
  advance(target: number): boolean {
    const { bytes } = this;
    let { id, start, payloadStart, end } = this;
    while (id < target && end < bytes.length) {
      start = end;
      let gap = bytes[end++];
      if (gap >= 0x80 && bytes[end] < 0x80) gap = (gap & 0x7f) | (bytes[end++] << 7);
      else if (gap >= 0x80) [gap, end] = longVarintAt(bytes, start);
      id += gap;
      payloadStart = end;
      if (!this.#hasPayloads) continue;
      let length = bytes[end++];
      if (length >= 0x80) [length, end] = longVarintAt(bytes, payloadStart);
      end += length;
    }
    this.id = id;
    this.start = start;
    this.payloadStart = payloadStart;
    this.end = end;
    return id >= target;
  }
}

function longVarintAt(bytes: Uint8Array, start: number): [value: number, end: number] {
  const reader = new VarintReader(bytes, start);
  return [reader.read(), reader.offset];
}
