/**
 * A **change** adds, replaces or removes one posting:
 *
 *     id | 4 * the payload's length + 1 + (1 added, 0 replaced, -1 removed) | payload
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import { ByteWriter } from '../../../codec/byte_writer.ts';
import { VarintReader, varintSize } from '../../../codec/varint.ts';
import type { FragmentCursor } from './fragments.ts';
import { hasPayloads, PostingReader } from './posting_lists.ts';

export type Added = 1 | 0 | -1;

/** Writes a fragment with one change. @param entry Has the name of the list's head, and the payload. */
export function writeChange(to: ByteWriter, entry: FragmentCursor, id: number, added: Added): void {
  const { bytes, nameStart, nameEnd, start } = entry;
  const length = added < 0 ? 0 : entry.end - start;
  const mark = 4 * length + 1 + added;
  to.varint(nameEnd - nameStart - 1);
  to.range(bytes, nameStart + 1, nameEnd);
  to.varint(varintSize(id) + varintSize(mark) + length);
  to.varint(id);
  to.varint(mark);
  to.range(bytes, start, start + length);
}

/** What some changes of one list come to: the last one for each id. */
export class Changes {
  /** By how much the list grows. */
  readonly added: number = 0;
  /** The last id of the postings that `applyTo` has made, or 0. */
  lastId = 0;
  /** Ascending. */
  readonly ids: readonly number[];
  /** Where the mark of each id's change is. */
  readonly #marks: readonly number[];
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    const ids: number[] = [];
    const marks: number[] = [];
    let isAscending = true;
    for (const reader = new VarintReader(bytes); reader.offset < bytes.length;) {
      const id = reader.read();
      isAscending &&= ids.length === 0 || id > ids[ids.length - 1];
      ids.push(id);
      marks.push(reader.offset);
      const mark = reader.read();
      this.added += (mark & 3) - 1;
      reader.offset += mark >>> 2;
    }
    this.#bytes = bytes;
    const order = isAscending ? null : lastOfEach(ids);
    this.ids = order === null ? ids : inOrder(ids, order);
    this.#marks = order === null ? marks : inOrder(marks, order);
  }

  /** The place of the first change whose id is above this one. */
  after(id: number): number {
    let [low, high] = [0, this.ids.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.ids[middle] <= id) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * The postings of a block or a head, after the changes at the places `[first, end)`.
   * @param oldLastId That of the postings, if it is known. It spares reading them to append.
   */
  applyTo(postings: Uint8Array, list: ByteText, first: number, end: number, oldLastId = 0): Uint8Array {
    this.lastId = oldLastId;
    if (first >= end) return postings;
    const merged = new ByteWriter(postings.length + 16 * (end - first));
    const old = new PostingReader(postings, list);
    const change = new VarintReader(this.#bytes);
    const isAppended = oldLastId > 0 && this.ids[first] > oldLastId;
    if (isAppended) merged.range(postings, 0, postings.length);
    let lastId = isAppended ? oldLastId : 0;
    let hasOld = !isAppended && old.advance(1);
    for (let at = first; at <= end; at++) {
      const id = at < end ? this.ids[at] : Number.POSITIVE_INFINITY;
      // A change alters only the gap of the next posting, so the rest up to the next change are copied whole.
      if (hasOld && old.id < id) {
        const start = old.payloadStart;
        merged.varint(old.id - lastId);
        hasOld = old.advance(id);
        merged.range(postings, start, hasOld ? old.start : postings.length);
        lastId = hasOld ? old.idBefore : old.id;
      }
      if (at === end) break;
      if (hasOld && old.id === id) hasOld = old.advance(id + 1);
      change.offset = this.#marks[at];
      const mark = change.read();
      if ((mark & 3) === 0) continue;
      merged.varint(id - lastId);
      lastId = id;
      if (!hasPayloads(list)) continue;
      merged.varint(mark >>> 2);
      merged.range(this.#bytes, change.offset, change.offset + (mark >>> 2));
    }
    this.lastId = lastId;
    return merged.view();
  }
}

export const NO_CHANGES = new Changes(new Uint8Array(0));

function inOrder(numbers: readonly number[], order: readonly number[]): number[] {
  return order.map((at) => numbers[at]);
}

/** The place at which each id occurs last, by ascending id. */
function lastOfEach(ids: readonly number[]): number[] {
  const order = ids.map((_id, at) => at).sort((one, other) => ids[one] - ids[other]);
  return order.filter((place, at) => at + 1 === order.length || ids[order[at + 1]] !== ids[place]);
}
