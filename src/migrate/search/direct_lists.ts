/**
 * Up to revision 20, the entry that wrote a document changed each of its posting lists at once, however many there were. A store does
 * so, with the very writes of 1.2.0, until a tick migrates it. Its records need no conversion: they are lists without unmerged changes.
 */

import { type ByteText, bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { joinInSlab, slabCopy } from '../../codec/slab.ts';
import { VarintReader } from '../../codec/varint.ts';
import {
  BLOCK_BYTES,
  blockPrefix,
  decodeHead,
  hasPayloads,
  PostingReader,
} from '../../kinds/search/postings/posting_lists.ts';
import { idText, lastIdIn, Part, type Records, sizedText, varintText } from '../../kinds/search/records.ts';
import { unmigrated } from '../../kinds/search/write/index_updates.ts';
import { pack } from '../../kv/records/collections.ts';
import { installFollower } from '../../kv/records/kind.ts';

const EMPTY = new Uint8Array(0);
/** In microseconds. A posting in the middle of a list needs an iterator. */
const POSTING_COST = 8;

unmigrated.listWriter = (records, counts) => ({
  changeCost: POSTING_COST,
  change({ bytes, nameStart, nameEnd, start, end }, id, added) {
    const list = byteTextOf(bytes, nameStart + 1, nameEnd);
    const count = changePosting(records, list, id, byteTextOf(bytes, start, end), added);
    counts.lists += Math.sign(count) - Math.sign(count - added);
  },
  *flush() {},
});

installFollower((store) => ({
  get hasOldForms() {
    const { searches = [], searchLayout } = store.state.catalogue;
    return searchLayout === undefined && searches.some(({ vectorPath }) => vectorPath === undefined);
  },
  migrate() {
    if (this.hasOldForms) store.updateCatalogue({ searchLayout: 2 });
  },
  *settle() {},
}));

/**
 * Adds, replaces or removes a posting. Returns the list's number of postings.
 * @param added 1 for a new posting, 0 for another payload, and -1 to remove it.
 */
function changePosting(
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
