/**
 * An index can be behind its keys: some have expired but are not swept yet, and some are stale (`write/stale_keys.ts`). A search
 * updates those documents in a draft of its own, by the code that will update them for good.
 *
 * That is too dear after a mass expiry or deletion. So beyond the first few, the documents of keys that are gone are only hidden.
 */

import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { byteTextOf } from '../../../codec/byte_text.ts';
import { slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { Draft } from '../../../kv/drafts/draft.ts';
import { keyAfter } from '../../../kv/records/collections.ts';
import { covers } from '../../../kv/records/followed_index.ts';
import { keyInStoreKey } from '../../../kv/records/key_space.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { SearchIndex } from '../define/definition.ts';
import { BufferedLists } from '../postings/list_writer.ts';
import { type Counts, ENDING, ID_BYTES, idText, lastIdIn, Part, Records } from '../records.ts';
import { IndexWriter } from '../write/index_writer.ts';
import { indexedKeysIn, readBatch, type StaleRange } from '../write/stale_keys.ts';

/** Hiding makes a search walk lists to count them, so it removes this many documents first. */
const REMOVED_KEYS = size('search-removed-keys', 128, 1);
/** If more keys that exist are behind, or larger ones, a search waits for the ticks. */
const DRAFTED_KEYS_MAX = size('search-drafted-keys', 1024, 64);
const DRAFTED_BYTES_MAX = 4 * 1024 * 1024;
/** A draft's records are objects, which take more memory than those of a memtable. */
const DRAFT_GROWTH = 3;
/** In nanoseconds: looking up a key and its document. */
const KEY_WORK = 5000;
const RECORD_WORK = 400;
const SKIPPED_AT_ONCE = 256;
const PAGE_IDS = 1024;
const PAGE_BYTES = 400;

/** A bitmap in pages. */
export class GoneIds {
  size = 0;
  readonly #pages = new Map<number, Uint8Array>();

  get heldBytes(): number {
    return PAGE_BYTES * this.#pages.size;
  }

  has(id: number): boolean {
    const page = this.#pages.get(Math.floor(id / PAGE_IDS));
    return page !== undefined && (page[(id % PAGE_IDS) >> 3] & (1 << (id & 7))) !== 0;
  }

  add(id: number): void {
    const page = this.#pages.get(Math.floor(id / PAGE_IDS)) ?? new Uint8Array(PAGE_IDS / 8);
    this.#pages.set(Math.floor(id / PAGE_IDS), page);
    page[(id % PAGE_IDS) >> 3] |= 1 << (id & 7);
    this.size++;
  }
}

export class IndexDraft {
  records: Records;
  readonly gone = new GoneIds();
  /** By graph, the documents whose vectors in it must be ignored. */
  readonly oldVectors = new Map<number, Set<number>>();
  readonly #reading: Reading;
  readonly #index: SearchIndex;
  readonly #stored: Records;
  readonly #counts: Counts;
  #writer: IndexWriter | null = null;
  #draftedKeys = 0;
  #heldBytes = 0;

  /** It changes the counts in place. */
  constructor(reading: Reading, index: SearchIndex, stored: Records, counts: Counts) {
    this.#reading = reading;
    this.#index = index;
    this.#stored = stored;
    this.records = stored;
    this.#counts = counts;
  }

  get isBehind(): boolean {
    return this.#counts.timed > 0 || Boolean(this.#reading.keys.state.catalogue.staleKeys);
  }

  /** Returns false if too many keys are behind. */
  *catchUp(): Steps<boolean> {
    const isComplete = (yield* this.#updateStale()) && (yield* this.#updateDue());
    if (this.#writer !== null) yield* this.#reading.run(this.#writer.save());
    this.#countMemory();
    return isComplete;
  }

  #countMemory(): void {
    const heldBytes = DRAFT_GROWTH * this.records.writtenBytes + this.gone.heldBytes;
    this.#reading.memory.holdBounded(heldBytes - this.#heldBytes);
    this.#heldBytes = heldBytes;
  }

  *#updateStale(): Steps<boolean> {
    const { cells, state } = this.#reading.keys;
    const queue = state.catalogue.staleKeys;
    for (let number = queue?.first ?? 0; queue && number < queue.end; number++) {
      const batch = readBatch(cells, queue, number);
      if ('gte' in batch) {
        if (batch.index === this.#index.id && !(yield* this.#updateRange(batch))) return false;
        continue;
      }
      const { lastIndex, keys } = batch;
      for (const key of this.#index.id > lastIndex ? [] : keys)
        if (covers(this.#index, key) && !(yield* this.#update(keyInStoreKey(key)))) return false;
      if (this.#reading.spend(200 * keys.length)) yield;
    }
    return true;
  }

  *#updateRange({ gte, lt }: StaleRange): Steps<boolean> {
    for (let from = gte; ;) {
      const keys = indexedKeysIn(this.#stored.cells, this.#index, { gte: from, lt });
      if (keys.length === 0) return true;
      for (const key of keys) if (!(yield* this.#update(keyInStoreKey(key)))) return false;
      from = keyAfter(keys[keys.length - 1]);
    }
  }

  *#updateDue(): Steps<boolean> {
    const [stored, { nowMs }] = [this.#stored, this.#reading.keys.state];
    const due = stored.cells.iterator({
      gte: stored.key(Part.Due),
      lt: stored.key(Part.Due + idText(nowMs + 1)),
    });
    const markAt = stored.key(Part.Due).length + ID_BYTES;
    try {
      for (
        let next = due.nextWithin(SKIPPED_AT_ONCE);
        next !== 'end';
        next = due.nextWithin(SKIPPED_AT_ONCE)
      ) {
        const needsLookup = next === 'key' && !this.#hideEnding(due.key(), markAt);
        if (needsLookup && !(yield* this.#update(slabCopy(due.value())))) return false;
        if (this.#reading.spend(RECORD_WORK * (next === 'key' ? 1 : SKIPPED_AT_ONCE))) yield;
      }
    } finally {
      due.close();
    }
    return true;
  }

  /** Returns false if the draft is full. */
  *#update(key: Uint8Array): Steps<boolean> {
    const reading = this.#reading;
    const isFull =
      this.#draftedKeys >= DRAFTED_KEYS_MAX.value || this.records.writtenBytes >= DRAFTED_BYTES_MAX;
    const mayHide = isFull || (this.#draftedKeys >= REMOVED_KEYS.value && !this.#isSkipped(key));
    if (mayHide && reading.keys.find(this.#index.bucket, key) === null) this.#hide(key);
    else if (isFull) return false;
    else {
      this.#writer ??= this.#newWriter();
      this.#draftedKeys++;
      yield* reading.run(this.#writer.update(key));
    }
    this.#countMemory();
    if (reading.spend(KEY_WORK)) yield;
    return true;
  }

  /** Such a key has no id to hide, so FT.INFO would go on counting it. */
  #isSkipped(key: Uint8Array): boolean {
    return this.#counts.skipped > 0 && this.records.get(Part.Skipped + byteTextOf(key)) !== null;
  }

  #hide(key: Uint8Array): void {
    const document = this.records.get(Part.Document + byteTextOf(key));
    if (document === null) return;
    const reader = new VarintReader(document);
    this.#hideId(reader.read(), reader.read());
  }

  /** Hides a document by its record `x` alone, if that says that it has ended. A stale key may have an outdated one. */
  #hideEnding(name: Uint8Array, markAt: number): boolean {
    if (name[markAt] !== ENDING.charCodeAt(0) || this.#draftedKeys < REMOVED_KEYS.value) return false;
    if (this.#reading.keys.state.catalogue.staleKeys) return false;
    this.#hideId(lastIdIn(name), lastIdIn(name.subarray(0, -ID_BYTES)));
    return true;
  }

  #hideId(id: number, length: number): void {
    if (this.gone.has(id)) return;
    sometimes('a search hides the document of a key that is gone');
    this.gone.add(id);
    this.#counts.documents--;
    this.#counts.length -= length;
  }

  #newWriter(): IndexWriter {
    const { keys } = this.#reading;
    const [records, counts] = [new Records(new Draft(keys.cells), this.#index.id), this.#counts];
    this.records = records;
    return new IndexWriter(this.#index, keys, {
      records,
      counts,
      lists: new BufferedLists(records, counts, () => false),
      // A draft cannot change a graph, so the document gets a flat vector.
      writeGraph: (graph, id) => {
        this.oldVectors.set(graph, (this.oldVectors.get(graph) ?? new Set()).add(id));
        return false;
      },
    });
  }
}
