/**
 * A posting list has the ids of the documents with one word or tag, ascending. A **posting** is the gap to the id before it, as a
 * varint. In the lists of words and stems a payload follows, after its length: see `entries.ts`.
 *
 * Postings lie in blocks of about 1 KiB, so that a search reads a record for every 150 to 1,000 documents. A block's name ends with
 * its **bound**: no id in it is higher, and all are above the bound before. The newest postings stay in the list's head:
 *
 *     head: the number of all postings | the last block's bound | the head's last id, or 0 | postings
 *
 * So a new document costs one lookup and one write for each word, and a rare word is one record.
 */

import { size } from '../../../base/sizes.ts';
import { type ByteText, bytesOfText } from '../../../codec/byte_text.ts';
import { joinInSlab, slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { pack } from '../../../kv/records/collections.ts';
import { idText, List, lastIdIn, Part, type Records, sizedText, varintText } from '../records.ts';

/** It decides what an entry writes, so all replicas must have the same value. */
const BLOCK_BYTES = size('search-block-bytes', 1024, 2);
const EMPTY = new Uint8Array(0);

export interface Head {
  readonly count: number;
  readonly sealedId: number;
  readonly lastId: number;
  readonly postings: Uint8Array;
}

const NO_HEAD: Head = { count: 0, sealedId: 0, lastId: 0, postings: EMPTY };

function hasPayloads(list: ByteText): boolean {
  return list[0] === List.Word || list[0] === List.Stem;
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

  /** Moves to the first posting at or above `target`. Returns false, and stays at the last one, if there is none. */
  advance(target: number): boolean {
    const { bytes } = this;
    let { id, start, payloadStart, end } = this;
    while (id < target && end < bytes.length) {
      start = end;
      let gap = bytes[end++];
      if (gap >= 0x80) [gap, end] = longVarintAt(bytes, start);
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

/**
 * Adds, replaces or removes a posting. Returns the list's number of postings.
 * @param added 1 for a new posting, 0 for another payload, and -1 to remove it.
 */
export function changePosting(
  records: Records,
  list: ByteText,
  id: number,
  payload: ByteText,
  added: 1 | 0 | -1,
): number {
  const headKey = records.key(Part.Head + list);
  const head = decodeHead(records.cells.get(headKey));
  const count = head.count + added;
  const rest = added < 0 ? null : hasPayloads(list) ? sizedText(payload) : '';
  let { sealedId, lastId, postings } = head;
  if (id <= sealedId) {
    postings = slabCopy(postings);
    changeBlock(records, list, sealedId, id, rest);
  } else if (id > lastId && rest !== null) {
    postings = joinInSlab([postings, bytesOfText(varintText(id - lastId) + rest)]);
    lastId = id;
  } else {
    postings = changed(postings, list, id, rest);
    lastId = lastIdOf(postings, list);
  }
  if (postings.length >= BLOCK_BYTES.value) {
    records.put(blockPrefix(list) + idText(lastId), postings);
    [sealedId, lastId, postings] = [lastId, 0, EMPTY];
  }
  if (count === 0) records.cells.delete(headKey);
  else records.cells.put(headKey, pack([count, sealedId, lastId], postings));
  return count;
}

/** @param rest What follows the gap, or null to remove the posting. */
function changeBlock(
  records: Records,
  list: ByteText,
  sealedId: number,
  id: number,
  rest: ByteText | null,
): void {
  const prefix = blockPrefix(list);
  const iterator = records.cells.iterator({
    gte: records.key(prefix + idText(id)),
    lt: records.range(prefix).lt,
  });
  let [bound, postings]: [number, Uint8Array] = [sealedId, EMPTY];
  try {
    if (iterator.next()) [bound, postings] = [lastIdIn(iterator.key()), iterator.value()];
    postings = changed(postings, list, id, rest);
  } finally {
    iterator.close();
  }
  if (postings.length > 2 * BLOCK_BYTES.value) {
    const reader = new PostingReader(postings, list);
    while (2 * reader.end < postings.length) reader.advance(reader.id + 1);
    const [middleId, middle] = [reader.id, reader.end];
    if (reader.advance(middleId + 1)) {
      records.put(prefix + idText(middleId), postings.subarray(0, middle));
      postings = pack([reader.id], postings.subarray(reader.payloadStart));
    }
  }
  if (postings.length === 0) records.delete(prefix + idText(bound));
  else records.put(prefix + idText(bound), postings);
}

/** A copy of the postings with that of `id` set or removed. */
function changed(postings: Uint8Array, list: ByteText, id: number, rest: ByteText | null): Uint8Array {
  const reader = new PostingReader(postings, list);
  const hasLater = reader.advance(id);
  const beforeId = hasLater ? reader.id - new VarintReader(postings, reader.start).read() : reader.id;
  const before = postings.subarray(0, hasLater ? reader.start : postings.length);
  const own = bytesOfText(rest === null ? '' : varintText(id - beforeId) + rest);
  if (!reader.advance(id + 1)) return joinInSlab([before, own]);
  const gap = reader.id - (rest === null ? beforeId : id);
  return joinInSlab([before, own, pack([gap], postings.subarray(reader.payloadStart))]);
}

function lastIdOf(postings: Uint8Array, list: ByteText): number {
  const reader = new PostingReader(postings, list);
  reader.advance(Number.POSITIVE_INFINITY);
  return reader.id;
}
