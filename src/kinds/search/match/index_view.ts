/**
 * One search's view of an index: the pinned records, and which of their documents count.
 *
 * It hides documents that the user may not read, and those that a split has given to another shard. Where the index is behind its
 * keys, the view reads a draft that is not (`index_draft.ts`).
 */

import { assert } from '../../../base/assert.ts';
import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { commonPrefixLength } from '../../../codec/bytes.ts';
import { hasKey } from '../../../codec/slots.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { matchesAnything, splitGlob } from '../../../kv/reads/glob.ts';
import { Visibility } from '../../../kv/reads/visibility.ts';
import type { IteratorRange, KeyValueIterator } from '../../../kv/records/key_value_store.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import { failure } from '../../../kv/requests/result.ts';
import type { SearchIndex } from '../define/definition.ts';
import { type Field, type Schema, schemaOf } from '../define/schema.ts';
import { type Counts, idText, Part, Records } from '../records.ts';
import { Row } from '../write/row.ts';
import { type GoneIds, IndexDraft } from './index_draft.ts';
import { StoredLists } from './stored_lists.ts';

/** In nanoseconds: finding a record by its key, and passing one in order. */
export const LOOKUP_WORK = 2500;
const RECORD_WORK = 500;
/** Reading a row costs as much as passing so many entries of a numeric field. */
export const ENTRIES_PER_ROW = LOOKUP_WORK / RECORD_WORK;
const SKIPPED_AT_ONCE = 256;

export class IndexView {
  readonly reading: Reading;
  readonly index: SearchIndex;
  readonly schema: Schema;
  records: Records;
  readonly counts: Counts;
  lists: StoredLists;
  /** Some documents may be hidden: ask `shows`. */
  hides: boolean;
  /** Some keys may be hidden, and `counts` includes their documents. */
  readonly hidesKeys: boolean;
  /** The user may not read some keys that the index covers. */
  readonly isRestricted: boolean;
  /** By graph, the documents whose vectors in it are outdated. */
  expiredVectors = new Map<number, Set<number>>();
  readonly #visibility: Visibility;
  #gone: GoneIds | null = null;
  readonly #iterators = new Set<KeyValueIterator>();

  /** @param visible The patterns of the keys that the user may read. */
  constructor(reading: Reading, index: SearchIndex, visible: readonly Uint8Array[] | undefined) {
    const { cells, state } = reading.keys;
    this.reading = reading;
    this.index = index;
    this.records = new Records(cells, index.id);
    this.schema = schemaOf(index, this.records);
    this.counts = this.records.loadCounts();
    const seesAll = index.prefixes.every((prefix) => visible?.some((one) => showsAllOf(one, prefix)) ?? true);
    this.#visibility = new Visibility(seesAll ? undefined : visible);
    this.isRestricted = !seesAll;
    this.hidesKeys = !seesAll || (state.shard !== null && state.shard.sweepFrom !== null);
    this.hides = this.hidesKeys;
    this.lists = new StoredLists(reading, this.records, this.counts);
  }

  /**
   * Allows for the keys that the index is behind on. Call it before anything is read.
   * @param whenMany With `wait`, it throws `Refused` if too many of them still exist.
   */
  *removeExpired(whenMany: 'wait' | 'go-on'): Steps<void> {
    const draft = new IndexDraft(this.reading, this.index, this.records, this.counts);
    if (!draft.isBehind) return;
    if (!(yield* draft.catchUp()) && whenMany === 'wait') throw new Refused(failure('index-behind'));
    this.records = draft.records;
    this.expiredVectors = draft.oldVectors;
    this.lists = new StoredLists(this.reading, this.records, this.counts);
    this.#gone = draft.gone;
    this.hides ||= draft.gone.size > 0;
  }

  /** Call it before a field's entries are used. @throws Refused while the backlog has keys that may have this field. */
  needs({ ordinal }: Pick<Field, 'ordinal'>): void {
    if (this.index.backlog !== null && ordinal >= this.index.readyFields)
      throw new Refused(failure('index-behind'));
  }

  row(id: number): Row {
    const bytes = this.records.get(Part.Row + idText(id));
    assert(bytes !== null, 'an indexed document has a row', { id });
    this.reading.spend(LOOKUP_WORK + 2 * bytes.length);
    return new Row(bytes);
  }

  /** 0 if the key is not indexed. */
  idOf(key: Uint8Array): number {
    const bytes = this.records.get(Part.Document + byteTextOf(key));
    this.reading.spend(LOOKUP_WORK);
    return bytes === null ? 0 : new VarintReader(bytes).read();
  }

  shows(id: number): boolean {
    return (
      !this.hides || (this.#gone?.has(id) !== true && (!this.hidesKeys || this.showsKey(this.row(id).key)))
    );
  }

  showsKey(key: Uint8Array): boolean {
    return hasKey(this.reading.keys.state.shard, key) && this.#visibility.shows(key);
  }

  /** The number and the length of the documents that it shows. */
  *totals(): Steps<Pick<Counts, 'documents' | 'length'>> {
    if (!this.hidesKeys) return this.counts;
    const totals = { documents: 0, length: 0 };
    yield* this.eachShown(Part.Document, (_key, value) => {
      const reader = new VarintReader(value);
      const id = reader.read();
      if (this.#gone?.has(id) === true) return 'more';
      totals.documents++;
      totals.length += reader.read();
      return 'more';
    });
    return totals;
  }

  /** Visits the records of a part whose names end with the key of a document that it shows. */
  eachShown(part: ByteText, visit: (key: Uint8Array, value: Uint8Array) => 'more' | 'end'): Steps<void> {
    const prefix = byteTextOf(this.#visibility.narrow(new Uint8Array(0)));
    return this.each(this.records.range(part + prefix), (at) => {
      const key = bytesOfText(this.records.nameAfter(part, at.key()));
      return this.showsKey(key) ? visit(key, at.value()) : 'more';
    });
  }

  *each(range: IteratorRange, visit: (at: KeyValueIterator) => 'more' | 'end'): Steps<void> {
    const iterator = this.iterator(range);
    for (;;) {
      const before = iterator.records;
      const next = iterator.nextWithin(SKIPPED_AT_ONCE);
      if ((next === 'key' ? visit(iterator) : next) === 'end') break;
      if (this.reading.spend(RECORD_WORK * (iterator.records - before))) yield;
    }
    this.closeIterator(iterator);
  }

  closeIterator(iterator: KeyValueIterator): void {
    iterator.close();
    this.#iterators.delete(iterator);
  }

  /** It stays open until `close`. */
  iterator(range: IteratorRange): KeyValueIterator {
    const iterator = this.records.cells.iterator(range);
    this.#iterators.add(iterator);
    this.reading.spend(4 * LOOKUP_WORK);
    return iterator;
  }

  close(): void {
    for (const iterator of this.#iterators) iterator.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

function showsAllOf(pattern: Uint8Array, prefix: Uint8Array): boolean {
  const split = splitGlob(pattern);
  return matchesAnything(split.rest) && commonPrefixLength(split.prefix, prefix) === split.prefix.length;
}
