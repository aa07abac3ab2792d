/**
 * The records of a search index, which are members of one collection. Each document has an **id**, a number that it gets when it is
 * first indexed. A record's **name** is the rest of its key, as text with one character for each byte.
 *
 * | name               | value                                                                                   |
 * | `b` place          | a record of the buffer: see `postings/runs.ts`                                          |
 * | `c`                | the counts                                                                              |
 * | `e` key            | why the document was skipped                                                            |
 * | `f` field id       | a vector that is in no graph                                                            |
 * | `g` field id       | a shape: see `define/shape.ts`                                                          |
 * | `h` list           | the head of a posting list: see `postings/posting_lists.ts`                             |
 * | `i` field          | how often the field has made indexing fail: see `write/failures.ts`                     |
 * | `k` key            | the document's id, its length, and all its entries, so that a write can take them back  |
 * | `n` id             | the document's row: see `row.ts`                                                        |
 * | `p` length list id | a block of a posting list                                                               |
 * | `r`                | the list of runs. With a run's number, its directory; with a page's too, that page      |
 * | `s`                | the definition, as JSON                                                                 |
 * | `v` field value id | empty: a number, or a place as its geohash                                              |
 * | `w` key            | the time in the record `x` of a key that is skipped or filtered out                     |
 * | `x` time id        | the key of a document that expires then, or of which a field does                       |
 * | `x` time ff n id   | the same if the whole document expires then; `n` is its length, in six bytes            |
 * | `x` time 0 key     | the same for a key that is skipped or filtered out, and so has no id                    |
 * | `y` ...            | synonyms: see `define/synonyms.ts`                                                      |
 *
 * A field is its ordinal in two bytes. An id and a time have six, big-endian.
 */

import { assert } from '../../base/assert.ts';
import { type ByteText, byteTextOf, writeText } from '../../codec/byte_text.ts';
import { slabBytes } from '../../codec/slab.ts';
import { VarintReader } from '../../codec/varint.ts';
import { blankMemberKey, pack } from '../../kv/records/collections.ts';
import type { Cells, KeyRange } from '../../kv/records/key_value_store.ts';
import { scoreKey } from '../sorted_set/score.ts';

export const Part = {
  Buffer: 'b',
  Counts: 'c',
  Skipped: 'e',
  Vector: 'f',
  Shape: 'g',
  Head: 'h',
  Failures: 'i',
  Document: 'k',
  Row: 'n',
  Block: 'p',
  Runs: 'r',
  Definition: 's',
  Number: 'v',
  LeftOut: 'w',
  Due: 'x',
} as const;

/** A list's name begins with one of these. A word, a stem, a sound, a field, or a field and a tag follow. */
export const List = {
  All: 'a',
  Empty: 'e',
  Missing: 'm',
  Sound: 'p',
  Stem: 's',
  Tag: 't',
  Word: 'w',
} as const;

export const ID_BYTES = 6;
/** In the name of a record `x`. No id begins with it. */
export const ENDING = '\xff';
const HALF = 2 ** 24;

export interface Counts {
  lastId: number;
  documents: number;
  /** The sum of the documents' lengths, in weighted words. */
  length: number;
  /** The lists that have a head, and the postings in all lists. */
  lists: number;
  postings: number;
  /** The records `x` and `e`. */
  timed: number;
  skipped: number;
  /** The records of the buffer and their bytes, the runs, and the highest number of a run. */
  buffered: number;
  bufferedBytes: number;
  runs: number;
  lastRun: number;
}

const EMPTY = new Uint8Array(0);
/** The memory of a record in a memtable, without its key and value. */
const RECORD_BYTES = 48;

export class Records {
  readonly cells: Cells;
  /** About the memory that its writes take. */
  writtenBytes = 0;
  readonly #start: Uint8Array;

  constructor(cells: Cells, collection: number) {
    this.cells = cells;
    this.#start = blankMemberKey(collection, 0);
  }

  key(name: ByteText): Uint8Array {
    const start = this.#start;
    const key = slabBytes(start.length + name.length);
    for (let at = 0; at < start.length; at++) key[at] = start[at];
    writeText(key, start.length, name);
    return key;
  }

  /** What follows the prefix in the name of the record with that key. */
  nameAfter(prefix: ByteText, key: Uint8Array): ByteText {
    return byteTextOf(key, this.#start.length + prefix.length);
  }

  /** The records whose names begin with the prefix. */
  range(prefix: ByteText): Required<KeyRange> {
    const gte = this.key(prefix);
    const lt = gte.slice(0, gte.findLastIndex((byte) => byte !== 0xff) + 1);
    lt[lt.length - 1]++;
    return { gte, lt };
  }

  /** A view, which a pause invalidates. */
  get(name: ByteText): Uint8Array | null {
    return this.cells.get(this.key(name));
  }

  /** Like `get`, for a record that another one refers to. */
  need(name: ByteText): Uint8Array {
    const value = this.get(name);
    if (value === null) assert(false, 'a search index has the records that it refers to', { name });
    return value;
  }

  put(name: ByteText, value: Uint8Array): void {
    this.writtenBytes += RECORD_BYTES + name.length + value.length;
    this.cells.put(this.key(name), value);
  }

  delete(name: ByteText): void {
    this.writtenBytes += RECORD_BYTES + name.length;
    this.cells.delete(this.key(name));
  }

  loadCounts(): Counts {
    const bytes = this.get(Part.Counts) ?? EMPTY;
    const reader = new VarintReader(bytes);
    const next = (): number => (reader.offset < bytes.length ? reader.read() : 0);
    return {
      lastId: next(),
      documents: next(),
      length: next(),
      lists: next(),
      postings: next(),
      timed: next(),
      skipped: next(),
      buffered: next(),
      bufferedBytes: next(),
      runs: next(),
      lastRun: next(),
    };
  }

  saveCounts(counts: Counts): void {
    const { lastId, documents, length, lists, postings, timed, skipped, buffered, runs } = counts;
    const numbers = [lastId, documents, length, lists, postings, timed, skipped];
    if (hasUnmerged(counts)) numbers.push(buffered, counts.bufferedBytes, runs, counts.lastRun);
    this.put(Part.Counts, pack(numbers));
  }
}

/** Whether some changes have not reached the heads and blocks of their lists. */
export function hasUnmerged({ buffered, runs }: Counts): boolean {
  return buffered + runs > 0;
}

/** Also for a time. */
export function idText(id: number): ByteText {
  const [high, low] = [Math.floor(id / HALF), id % HALF];
  return String.fromCharCode(
    high >> 16,
    (high >> 8) & 0xff,
    high & 0xff,
    low >> 16,
    (low >> 8) & 0xff,
    low & 0xff,
  );
}

/** The id with which the bytes end. */
export function lastIdIn(bytes: Uint8Array): number {
  let id = 0;
  for (let at = bytes.length - ID_BYTES; at < bytes.length; at++) id = 256 * id + bytes[at];
  return id;
}

export function fieldText(ordinal: number): ByteText {
  return String.fromCharCode(ordinal >> 8, ordinal & 0xff);
}

/** It sorts as the numbers do. */
export function numberText(value: number): ByteText {
  return byteTextOf(scoreKey(value));
}

export function varintText(value: number): ByteText {
  if (value < 0x80) return String.fromCharCode(value);
  return String.fromCharCode((value % 0x80) | 0x80) + varintText(Math.floor(value / 0x80));
}

/** The text after its length. */
export function sizedText(text: ByteText): ByteText {
  return varintText(text.length) + text;
}
