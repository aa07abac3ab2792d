/** Merges changes into the head and the blocks of one posting list. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { pack } from '../../../kv/records/collections.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { type Counts, idText, lastIdIn, Part, type Records } from '../records.ts';
import type { Changes } from './changes.ts';
import { BLOCK_BYTES, blockPrefix, decodeHead, type Head, PostingReader } from './posting_lists.ts';

const EMPTY = new Uint8Array(0);
/** In microseconds: seeking, changing and writing a block. */
const BLOCK_COST = 12;
/** A seek costs as much as passing about this many blocks. */
const PASSED_BLOCKS_MAX = 4;

/** Changes the list's head. Returns the work that is left for its blocks, if any. */
export function mergeList(
  records: Records,
  counts: Counts,
  list: ByteText,
  changes: Changes,
): Work<void> | null {
  const name = Part.Head + list;
  const head = decodeHead(records.get(name));
  const count = head.count + changes.added;
  const inHead = changes.after(head.sealedId);
  const merged = changes.applyTo(head.postings, list, inHead, changes.ids.length, head.lastId);
  const { sealedId, postings } = sealBlocks(records, list, merged, BLOCK_BYTES.value);
  const lastId = postings.length === 0 ? 0 : changes.lastId;
  if (count > 0) records.put(name, pack([count, sealedId || head.sealedId, lastId], postings));
  else if (head.count > 0) records.delete(name);
  counts.lists += Math.sign(count) - Math.sign(head.count);
  return inHead > 0 ? mergeBlocks(records, list, head.sealedId, changes) : null;
}

function* mergeBlocks(records: Records, list: ByteText, sealedId: number, changes: Changes): Work<void> {
  const prefix = blockPrefix(list);
  const keyOf = (id: number): Uint8Array => records.key(prefix + idText(id));
  using blocks = records.cells.iterator({ gte: keyOf(changes.ids[0]), lt: keyOf(sealedId + 1) });
  for (let first = 0; changes.ids[first] <= sealedId;) {
    const id = changes.ids[first];
    let hasBlock = blocks.next();
    for (let passed = 1; hasBlock && lastIdIn(blocks.key()) < id; passed++) {
      if (passed === PASSED_BLOCKS_MAX) blocks.seek(keyOf(id));
      hasBlock = blocks.next();
    }
    // An emptied block is deleted, so the last ids below `sealedId` may have none.
    const bound = hasBlock ? lastIdIn(blocks.key()) : sealedId;
    const end = changes.after(bound);
    const merged = changes.applyTo(hasBlock ? blocks.value() : EMPTY, list, first, end);
    const { postings } = sealBlocks(records, list, merged, 2 * BLOCK_BYTES.value);
    if (postings.length > 0) records.put(prefix + idText(bound), postings);
    else if (hasBlock && changes.lastId !== bound) records.delete(prefix + idText(bound));
    first = end;
    yield BLOCK_COST + recordCost(0, 4 * merged.length);
  }
}

/** Cuts blocks off the front of the postings while they have `bytesMax`. Returns the rest, and the last new bound or 0. */
function sealBlocks(
  records: Records,
  list: ByteText,
  postings: Uint8Array,
  bytesMax: number,
): Pick<Head, 'sealedId' | 'postings'> {
  if (postings.length < bytesMax) return { sealedId: 0, postings };
  const reader = new PostingReader(postings, list);
  let sealedId = 0;
  while (postings.length - reader.end >= bytesMax) {
    const block = postingsFrom(reader, reader.end + BLOCK_BYTES.value);
    sealedId = reader.id;
    records.put(blockPrefix(list) + idText(sealedId), block);
  }
  return {
    sealedId,
    postings: reader.end === postings.length ? EMPTY : postingsFrom(reader, postings.length),
  };
}

/** The reader's next postings, at least up to that offset, as a block of their own. */
function postingsFrom(reader: PostingReader, end: number): Uint8Array {
  reader.advance(reader.id + 1);
  const { id, payloadStart } = reader;
  while (reader.end < end) reader.advance(reader.id + 1);
  return pack([id], reader.bytes.subarray(payloadStart, reader.end));
}
