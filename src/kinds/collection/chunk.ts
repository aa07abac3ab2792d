/**
 * A chunk of a collection's array (`chunk_array.ts`), and the key of its record. The record is one byte with the place of the
 * chunk's first byte that is not 0, and then the bytes from there to the last such byte. A chunk of zeros has no record.
 *
 * Its key is that of a tree's record with the chunk's number, but with `CHUNK_MARK` added to the number's length byte.
 */

import { size } from '../../base/sizes.ts';
import { type ByteText, byteTextOf, lendTextBytes, writeText } from '../../codec/byte_text.ts';
import { copyRange } from '../../codec/bytes.ts';
import { lentRecordKey, memberRange, numberBytes } from '../../kv/records/collections.ts';
import type { KeyRange } from '../../kv/records/key_value_store.ts';
import { DecodedRecord, type Handle } from '../../lsm/decoded_record.ts';

/** It decides what a log entry writes, so its normal value must never change. */
export const ARRAY_CHUNK_BYTES = size('array-chunk-bytes', 256, 8);
export const CHUNK_MARK = 0x80;
const OBJECT_BYTES = 64;
/** A change of a chunk takes about a third of the time of one of a tree's node, so more of them fit between two flushes. */
const CHANGE_COST = 3 / 8;

export class Chunk extends DecodedRecord {
  handle: Handle | null = null;
  /** Its record. */
  readonly text: ByteText;

  constructor(text: ByteText) {
    super();
    this.text = text;
  }

  get length(): number {
    return this.text.length;
  }

  get heldBytes(): number {
    return OBJECT_BYTES + this.length;
  }

  override get changeCost(): number {
    return CHANGE_COST;
  }

  lendBytes(): Uint8Array {
    const bytes = lendTextBytes(this.length);
    return bytes.subarray(0, writeText(bytes, 0, this.text));
  }
}

/** Stands for the record of a chunk that has none. */
export const ZEROS: ByteText = '\0';

export function byteIn(record: ByteText, place: number): number {
  const at = place - record.charCodeAt(0) + 1;
  return at > 0 && at < record.length ? record.charCodeAt(at) : 0;
}

/** The record with other bytes from the place on. */
export function withBytes(record: ByteText, place: number, bytes: Uint8Array): ByteText {
  const kept = bytes.length < ARRAY_CHUNK_BYTES.value ? record : ZEROS;
  const first = kept.charCodeAt(0);
  // Each byte lies 1 after its place, which leaves room for the record's first byte.
  const whole = lendTextBytes(1 + ARRAY_CHUNK_BYTES.value);
  const end = writeText(whole, first, kept);
  let from = 1 + Math.min(first, place);
  let to = Math.max(end, 1 + place + bytes.length);
  if (from <= first) whole.fill(0, from, first + 1);
  if (end <= place) whole.fill(0, end, 1 + place);
  copyRange(whole, 1 + place, bytes, 0, bytes.length);
  while (from < to && whole[from] === 0) from++;
  while (from < to && whole[to - 1] === 0) to--;
  if (from === to) return ZEROS;
  whole[from - 1] = from - 1;
  return byteTextOf(whole, from - 1, to);
}

/** In memory that the next call may write over. */
export function lentChunkKey(id: number, number: number): Uint8Array {
  const key = lentRecordKey(id, number);
  key[key.length - numberBytes(number)] += CHUNK_MARK;
  return key;
}

/** The keys of all chunks of a collection. */
export function chunkRange(id: number): Required<KeyRange> {
  return { gte: lentChunkKey(id, 0).slice(), lt: memberRange(id).lt };
}
