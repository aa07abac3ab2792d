/**
 * Estimates what the parts of an index take on disk, before compression, for FT.INFO. A document's record `k` has all its entries, so
 * this measures a sample of those records and scales it. Writes pay nothing for it.
 */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import { FragmentCursor } from '../postings/fragments.ts';
import { ID_BYTES, idText, Part } from '../records.ts';
import { Row } from '../write/row.ts';

export const SIZES = ['keyBytes', 'documentBytes', 'postingBytes', 'shapeBytes'] as const;
type Sizes = Record<(typeof SIZES)[number], number>;

const SAMPLED_DOCUMENTS = 16;
const SAMPLED_BYTES = 256 * 1024;
/** What a table stores beside a record's name and value: its collection, lengths and sequence number. */
const RECORD_BYTES = 12;
/** The gap to the id before, and the payload's length. */
const POSTING_BYTES = 2;
/** In nanoseconds. */
const BYTE_WORK = 5;

export function* estimateSizes(view: IndexView): Steps<Sizes> {
  const sizes: Sizes = { keyBytes: 0, documentBytes: 0, postingBytes: 0, shapeBytes: 0 };
  let sampled = 0;
  for (const key of yield* sampleKeys(view)) {
    const record = view.records.get(Part.Document + byteTextOf(key));
    if (record === null) continue;
    sampled++;
    measure(sizes, key, record);
    if (view.reading.spend(LOOKUP_WORK + BYTE_WORK * record.length)) yield;
    if (sizes.documentBytes > SAMPLED_BYTES) break;
  }
  for (const name of SIZES) sizes[name] = Math.round((sizes[name] * view.counts.documents) / sampled) || 0;
  return sizes;
}

/** Of ids at even distances, or the first keys if all those documents are deleted. */
function* sampleKeys(view: IndexView): Steps<Uint8Array[]> {
  const { lastId, documents } = view.counts;
  const keys: Uint8Array[] = [];
  if (documents === 0) return keys;
  for (let id = lastId; id > 0; id -= Math.ceil(lastId / SAMPLED_DOCUMENTS)) {
    const row = view.records.get(Part.Row + idText(id));
    if (row !== null) keys.push(new Row(row).key);
    if (view.reading.spend(LOOKUP_WORK)) yield;
  }
  if (keys.length === 0)
    yield* view.eachShown(Part.Document, (key) =>
      keys.push(slabCopy(key)) < SAMPLED_DOCUMENTS ? 'more' : 'end',
    );
  return keys;
}

function measure(sizes: Sizes, key: Uint8Array, record: Uint8Array): void {
  const header = new VarintReader(record);
  header.read();
  header.read();
  const entries = record.subarray(header.offset);
  sizes.keyBytes += RECORD_BYTES + 1 + key.length + header.offset;
  sizes.documentBytes += entries.length;
  for (const at = FragmentCursor.of(entries); at.advance();) {
    const part = String.fromCharCode(entries[at.nameStart]);
    const recordBytes = RECORD_BYTES + at.end - at.nameStart + ID_BYTES;
    if (part === Part.Head) sizes.postingBytes += POSTING_BYTES + at.end - at.start;
    else if (part === Part.Number) sizes.postingBytes += recordBytes;
    else if (part === Part.Shape) sizes.shapeBytes += recordBytes;
    else sizes.documentBytes += recordBytes;
  }
}
