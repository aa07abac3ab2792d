/** The updates of search indexes within one log entry. It writes only so much, and leaves the other keys to ticks (`stale_keys.ts`). */

import { assert } from '../../../base/assert.ts';
import { sometimes } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { equalBytes } from '../../../codec/bytes.ts';
import { keyAfter } from '../../../kv/records/collections.ts';
import { covers, type Update } from '../../../kv/records/followed_index.ts';
import { keyInStoreKey } from '../../../kv/records/key_space.ts';
import type { Cells } from '../../../kv/records/key_value_store.ts';
import type { FollowerHost } from '../../../kv/records/kind.ts';
import { LiveKeys } from '../../../kv/records/live_keys.ts';
import type { Work } from '../../../kv/work.ts';
import { Collection } from '../../vector_set/collection.ts';
import { ftIndexes, type SearchIndex, searchIndexes } from '../define/definition.ts';
import { asVectorIndex } from '../define/vector_index.ts';
import { BufferedLists, type ListWriter } from '../postings/list_writer.ts';
import { type Counts, hasUnmerged, idText, Records } from '../records.ts';
import { IndexWriter } from './index_writer.ts';
import {
  dropFirstBatch,
  indexedKeysIn,
  putRange,
  queueKeys,
  readBatch,
  type StaleKeys,
  type StaleRange,
} from './stale_keys.ts';
import { updateVectors } from './vector_writer.ts';

/** How a store without `Catalogue.searchLayout` writes posting lists. `src/migrate` sets it. */
export const unmigrated = {
  listWriter(_records: Records, _counts: Counts): ListWriter {
    return assert(false, 'the program has imported src/migrate') as never;
  },
};

/** These decide what an entry writes, so all replicas must have the same values. An entry may pass the first by one document. */
const WRITTEN_BYTES = size('search-entry-bytes', 8 * 1024 * 1024, 512);
/** An entry with more keys has held other writes up for long enough, and leaves all of them. */
const KEYS_MAX = 16_384;
const MERGE_STEPS = 2;
/** A deleted document is not read, so its postings tell how much it changes. */
const CHANGE_BYTES = 8;
const NO_ATTRIBUTES = new Uint8Array(0);

export class IndexUpdates {
  readonly #store: FollowerHost;
  readonly #isMigrated: boolean;
  readonly #bytesMax: number;
  readonly #onBuffered: (bytes: number) => void;
  #writtenBytes = 0;

  /** @param bound `unbounded` is for an entry whose result needs complete indexes. */
  constructor(store: FollowerHost, bound: 'bounded' | 'unbounded', onBuffered: (bytes: number) => void) {
    this.#onBuffered = onBuffered;
    this.#store = store;
    this.#isMigrated = store.state.catalogue.searchLayout !== undefined;
    this.#bytesMax = this.#isMigrated && bound === 'bounded' ? WRITTEN_BYTES.value : Number.POSITIVE_INFINITY;
  }

  get hasRoom(): boolean {
    return this.#writtenBytes < this.#bytesMax;
  }

  /** Reads at least one key, and stops when the entry has no more room. */
  readonly update: Update<SearchIndex> = (index, keys, bytesMax) => {
    const vectors = asVectorIndex(index);
    return vectors === null
      ? this.#updateIndex(index, keys, bytesMax)
      : updateVectors(this.#store, vectors, keys, bytesMax);
  };

  /** Call it at the end of an entry. */
  *follow(writtenKeys: readonly Uint8Array[]): Work<void> {
    const store = this.#store;
    const indexes = searchIndexes(store.state.catalogue);
    // Mostly one index leaves keys, and they need no set.
    let first: Uint8Array[] | null = null;
    let left: Set<Uint8Array> | null = null;
    for (const index of indexes) {
      const keys = writtenKeys.filter((key) => covers(index, key));
      yield writtenKeys.length / 16;
      // A vector index writes no more than the key holds, and VSEARCH knows no stale keys.
      const isLeft =
        index.vectorPath === undefined && this.#isMigrated && (!this.hasRoom || keys.length > KEYS_MAX);
      const isUpdated = keys.length > 0 && !isLeft;
      const read = isUpdated ? yield* this.update(index, keys, Number.POSITIVE_INFINITY) : 0;
      if (read === keys.length) continue;
      if (first === null) first = keys.slice(read);
      else left = yield* withAll(left ?? (yield* withAll(new Set(), first)), keys.slice(read));
    }
    if (first === null) return;
    sometimes('an entry leaves stale keys to the ticks');
    const batch = {
      lastIndex: Math.max(...indexes.map(({ id }) => id)),
      keys: left === null ? first : [...left],
    };
    const staleKeys = yield* queueKeys(store.unwatched, store.state.catalogue.staleKeys ?? null, batch);
    store.updateCatalogue({ staleKeys });
  }

  /** Indexes the first batch of stale keys, or as much of it as there is room for. */
  *followStale(): Work<void> {
    const store = this.#store;
    const { staleKeys: queue = null } = store.state.catalogue;
    if (queue === null) return;
    const batch = readBatch(store.unwatched, queue, queue.first);
    if ('gte' in batch) return yield* this.#followRange(queue, batch);
    const { lastIndex, keys } = batch;
    for (const index of ftIndexes(store.state.catalogue).sort((one, other) => one.id - other.id)) {
      if (index.id < queue.index || index.id > lastIndex) continue;
      const covered = keys.filter((key) => covers(index, key));
      let doneKeys = index.id === queue.index ? queue.doneKeys : 0;
      yield keys.length / 16;
      if (this.hasRoom && doneKeys < covered.length)
        doneKeys += yield* this.update(index, covered.slice(doneKeys), Number.POSITIVE_INFINITY);
      if (doneKeys < covered.length)
        return store.updateCatalogue({ staleKeys: { ...queue, index: index.id, doneKeys } });
    }
    store.updateCatalogue({ staleKeys: dropFirstBatch(store.unwatched, queue) });
  }

  *#followRange(queue: StaleKeys, range: StaleRange): Work<void> {
    const store = this.#store;
    const index = ftIndexes(store.state.catalogue).find(({ id }) => id === range.index);
    const keys = index === undefined ? [] : indexedKeysIn(store.unwatched, index, range);
    if (index === undefined || keys.length === 0)
      return store.updateCatalogue({ staleKeys: dropFirstBatch(store.unwatched, queue) });
    const read = yield* this.update(index, keys, Number.POSITIVE_INFINITY);
    putRange(store.unwatched, queue, queue.first, { ...range, gte: keyAfter(keys[read - 1]) });
  }

  /** Merges a part of the unmerged changes into the lists. Returns whether some are left. */
  *mergeSome(): Work<boolean> {
    for (const index of ftIndexes(this.#store.state.catalogue)) {
      const records = new Records(this.#store.unwatched, index.id);
      const counts = records.loadCounts();
      yield 2;
      if (!hasUnmerged(counts)) continue;
      if (!this.hasRoom) return true;
      yield* this.#bufferedLists(records, counts).mergeSome(MERGE_STEPS);
      records.saveCounts(counts);
      this.#writtenBytes += records.writtenBytes;
      if (hasUnmerged(counts)) return true;
    }
    return false;
  }

  *#updateIndex(index: SearchIndex, keys: readonly Uint8Array[], bytesMax: number): Work<number> {
    const store = this.#store;
    const records = new Records(store.unwatched, index.id);
    const counts = records.loadCounts();
    const { postings } = counts;
    const writer = new IndexWriter(index, new LiveKeys(store, store.state), {
      records,
      counts,
      lists: this.#isMigrated ? this.#bufferedLists(records, counts) : unmigrated.listWriter(records, counts),
      writeGraph: (graph, id, vector) => {
        this.#writtenBytes += writeGraph(store, graph, id, vector);
        return vector !== null;
      },
    });
    // A transaction may have written one key many times.
    const seen = new Set<string>();
    let [read, bytes] = [0, 0];
    do {
      const isRepeated = keys.length > 1 && seen.size === seen.add(byteTextOf(keys[read])).size;
      if (read < keys.length && !isRepeated) bytes += yield* writer.update(keyInStoreKey(keys[read]));
    } while (++read < keys.length && bytes < bytesMax && this.#hasRoomBeside(records));
    yield* writer.save();
    if (hasUnmerged(counts)) this.#onBuffered(bytes + CHANGE_BYTES * Math.abs(counts.postings - postings));
    this.#writtenBytes += records.writtenBytes;
    return Math.min(read, keys.length);
  }

  #bufferedLists(records: Records, counts: Counts): BufferedLists {
    return new BufferedLists(records, counts, () => this.#hasRoomBeside(records));
  }

  #hasRoomBeside({ writtenBytes }: Records): boolean {
    return this.#writtenBytes + writtenBytes < this.#bytesMax;
  }
}

function* withAll(all: Set<Uint8Array>, keys: readonly Uint8Array[]): Work<Set<Uint8Array>> {
  for (let at = 0; at < keys.length; at++) {
    all.add(keys[at]);
    if (at % 4096 === 4095) yield 500;
  }
  return all;
}

/** Returns about how many bytes it has written. */
function writeGraph(cells: Cells, graph: number, id: number, vector: Uint8Array | null): number {
  const collection = Collection.get(cells, graph);
  const name = bytesOfText(idText(id));
  const old = collection.element(cells, name);
  if (vector === null ? old === null : old !== null && equalBytes(old.vector, vector)) return 0;
  const bytes = 256 + (old?.vector.length ?? 0) + (vector?.length ?? 0);
  if (vector === null) collection.remove(cells, name);
  else collection.put(cells, { name, vector, attributes: NO_ATTRIBUTES });
  collection.save(cells);
  return bytes;
}
