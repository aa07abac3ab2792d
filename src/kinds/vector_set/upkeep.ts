/**
 * Keeps collections in step with the keys, within the entry that changes those. It wraps the store and notes what is written, so
 * no command has to know of vectors: a set goes with its key, whether that is deleted, overwritten, expired or dropped, and an
 * index over JSON values follows every write. A store without vectors pays two comparisons for a write.
 */
import { assert } from '../../base/assert.ts';
import { sharedBytes } from '../../codec/bytes.ts';
import { bucketPrefix, isUserKey, prefixRange, storeKey } from '../../kv/key_space.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore } from '../../kv/key_value_store.ts';
import type { MachineState } from '../../kv/live_keys.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import { recordCost } from '../../kv/slices.ts';
import { decodeStored, holdsSet } from '../../kv/stored_value.ts';
import type { Work } from '../../kv/work.ts';
import type { Index } from '../../log/entry.ts';
import { specProblem } from '../../vector/spec.ts';
import { type Catalogue, type IndexDefinition, saveCatalogue } from './catalogue.ts';
import { Collection, keysIn, specOf } from './collection.ts';
import { stepsOf, vectorIn } from './document.ts';
import { isHeaderKey, keyAfter, lastNumberOf, numberIn, ownerKey, pack } from './records.ts';
import { INDEXES_MAX, type IndexWrite } from './requests.ts';

/** A tick indexes so many older keys, or ends after so many bytes: other writes queue behind it. */
const BACKLOG_KEYS_MAX = 32;
const BACKLOG_BYTES = 16 * 1024;
/** Indexing a value reads and writes about so many. */
const RECORDS_PER_ELEMENT = 8;
const OK: Result = { type: 'ok' };

export class VectorUpkeep implements KeyValueStore {
  /** Called while an entry is applied. */
  onChange: (id: number) => void = () => {};
  /** The state machine's. */
  state: MachineState;
  readonly #store: KeyValueStore;
  /** The user keys and collections that this entry has written. */
  #keys: Uint8Array[] = [];
  readonly #changed = new Set<number>();

  constructor(store: KeyValueStore, state: MachineState) {
    this.#store = store;
    this.state = state;
  }

  get appliedIndex(): Index {
    return this.#store.appliedIndex;
  }

  get hasBacklog(): boolean {
    return this.state.vectors.indexes.some(hasBacklog);
  }

  beginEntry(index: Index): void {
    if (this.hasNotes) {
      this.#keys = [];
      this.#changed.clear();
    }
    this.#store.beginEntry(index);
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#store.put(key, value);
    if (isUserKey(key)) {
      if (holdsSet(value) || this.#matters(key)) this.#keys.push(new Uint8Array(key));
    } else if (isHeaderKey(key)) this.#changed.add(lastNumberOf(key));
  }

  delete(key: Uint8Array): void {
    this.#store.delete(key);
    if (isUserKey(key) && this.#matters(key)) this.#keys.push(new Uint8Array(key));
  }

  /** Only embedded stores delete ranges of user keys this way, and they make no index over JSON values. */
  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    const owners =
      this.state.vectors.sets === 0 ? [] : keysIn(this, { gte: ownerKey(gte), lt: ownerKey(lt) });
    for (const owner of owners) this.#keys.push(owner.subarray(2));
    this.#store.deleteRange(gte, lt);
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#store.get(key);
  }

  has(key: Uint8Array): boolean {
    return this.#store.has(key);
  }

  iterator(range?: KeyRange & { readonly reverse?: boolean }): KeyValueIterator {
    return this.#store.iterator(range);
  }

  /** The store underneath. A caller that writes user keys there keeps the collections in step itself. */
  get unwatched(): KeyValueStore {
    return this.#store;
  }

  /** The first keys of a range that hold a set, with the numbers of their collections. */
  setsIn({ gte, lt }: Required<KeyRange>, countMax: number): { key: Uint8Array; id: number }[] {
    if (this.state.vectors.sets === 0) return [];
    const owners = keysIn(this, { gte: ownerKey(gte), lt: ownerKey(lt) }, countMax);
    return owners.map((owner) => ({ key: owner.subarray(2), id: numberIn(this.get(owner)) }));
  }

  /** Gives each index of the bucket (null: of any) a new, empty collection. `settle` destroys the old one. */
  emptyIndexes(bucket: string | null): void {
    const isEmptied = (index: IndexDefinition): boolean => bucket === null || index.bucket === bucket;
    const { indexes } = this.state.vectors;
    if (!indexes.some(isEmptied)) return;
    const emptied = (index: IndexDefinition): IndexDefinition => {
      const collection = Collection.create(this, this.#collection(index.id).spec);
      collection.save(this);
      this.#changed.add(index.id);
      return { ...index, id: collection.id, backlog: null };
    };
    this.#record({ indexes: indexes.map((index) => (isEmptied(index) ? emptied(index) : index)) });
  }

  /** Ends an entry that `hasNotes`. @throws CorruptionError, DiskError */
  *settle(): Work<void> {
    const owned = yield* this.#settleOwners();
    for (const index of this.state.vectors.indexes) {
      owned.add(index.id);
      const covered = this.#keys.filter((key) => covers(index, key));
      yield this.#keys.length / 16;
      if (covered.length > 0) yield* this.#index(index, covered, Number.POSITIVE_INFINITY);
    }
    const orphans: Collection[] = [];
    for (const id of this.#changed) {
      if (owned.has(id)) yield* this.#collection(id).renew(this);
      else orphans.push(this.#collection(id));
      yield recordCost(0, 0);
    }
    yield* Collection.destroy(this, orphans);
    // After the last pause: an index that woke earlier would not see the entry yet.
    for (const id of this.#changed) this.onChange(id);
  }

  /** For a tick: indexes some keys that are older than an index. */
  *catchUp(): Work<void> {
    const { indexes } = this.state.vectors;
    const index = indexes.find(hasBacklog);
    if (index === undefined || index.backlog === null) return;
    const keys = keysIn(this, index.backlog, BACKLOG_KEYS_MAX);
    const read = yield* this.#index(index, keys, BACKLOG_BYTES);
    const backlog = read === 0 ? null : { ...index.backlog, gte: keyAfter(keys[read - 1]) };
    this.#record({
      indexes: indexes.with(indexes.indexOf(index), { ...index, backlog, scanned: index.scanned + read }),
    });
  }

  define(write: IndexWrite): Result {
    const { indexes } = this.state.vectors;
    const existing = indexes.find(({ name }) => name === write.index);
    if (write.type === 'index-drop') {
      if (existing === undefined) return noSuchIndex(write.index);
      this.#changed.add(existing.id);
      this.#record({ indexes: indexes.filter((index) => index !== existing) });
      return OK;
    }
    const { index: name, bucket, path } = write;
    if (existing !== undefined) return errorResult('invalid', `vector index '${name}' exists already`);
    if (indexes.length >= INDEXES_MAX)
      return errorResult('invalid', `there are ${INDEXES_MAX} vector indexes already (max vector indexes)`);
    const spec = specOf(write.dimensions, write);
    const problem = stepsOf(path) === null ? `invalid path '${path.slice(0, 64)}'` : specProblem(spec);
    if (problem !== null) return errorResult('invalid', problem);
    const range = prefixRange(bucket, write.prefix);
    const [last] = keysIn(this, { ...range, reverse: true }, 1);
    const backlog = last === undefined ? null : { gte: range.gte, lt: keyAfter(last) };
    const collection = Collection.create(this, spec);
    collection.save(this);
    const prefix = new Uint8Array(write.prefix);
    this.#record({
      indexes: [...indexes, { name, id: collection.id, bucket, prefix, path, backlog, scanned: 0 }],
    });
    return OK;
  }

  /** The entry has written something that `settle` must look at. */
  get hasNotes(): boolean {
    return this.#keys.length > 0 || this.#changed.size > 0;
  }

  #matters(key: Uint8Array): boolean {
    const { sets, indexes } = this.state.vectors;
    for (let at = 0; at < indexes.length; at++) if (covers(indexes[at], key)) return true;
    return sets > 0 && this.#store.has(ownerKey(key));
  }

  /** Returns the sets that the written keys hold now. Those that they held before count as changed. */
  *#settleOwners(): Work<Set<number>> {
    const store = this.#store;
    const owned = new Set<number>();
    let { sets } = this.state.vectors;
    for (const key of this.#keys) {
      const bytes = store.get(key);
      const now = bytes === null ? 0 : decodeStored(bytes).vectorSet;
      const before = sets === 0 ? 0 : numberIn(store.get(ownerKey(key)));
      owned.add(now);
      yield 2 * recordCost(key.length, bytes?.length ?? 0);
      if (now === before) continue;
      sets += Math.sign(now) - Math.sign(before);
      if (before !== 0) this.#changed.add(before);
      if (now === 0) store.delete(ownerKey(key));
      else store.put(ownerKey(key), pack([now]));
    }
    if (sets !== this.state.vectors.sets) this.#record({ sets });
    return owned;
  }

  /** Makes the collection agree with what is stored at the keys. Returns how many of them it has read. */
  *#index(
    { id, bucket, path }: IndexDefinition,
    keys: readonly Uint8Array[],
    bytesMax: number,
  ): Work<number> {
    const collection = this.#collection(id);
    let read = 0;
    for (let bytes = 0; read < keys.length && bytes < bytesMax; read++) {
      const name = keys[read].subarray(bucketPrefix(bucket).length);
      const stored = this.get(keys[read]);
      const length = stored?.length ?? 0;
      const found =
        stored && (yield* vectorIn(decodeStored(stored).copy(), path, collection.spec.dimensions));
      bytes += length;
      if (stored !== null && found === null) collection.skipped++;
      if (found === null) collection.remove(this, name);
      else collection.put(this, { name, ...found });
      yield RECORDS_PER_ELEMENT * recordCost(name.length, length);
    }
    collection.save(this);
    return read;
  }

  #collection(id: number): Collection {
    const collection = Collection.find(this, id);
    assert(collection !== null, 'a collection in use has a header', { id });
    return collection;
  }

  #record(change: Partial<Catalogue>): void {
    this.state.vectors = { ...this.state.vectors, ...change };
    saveCatalogue(this.#store, this.state.vectors);
  }
}

export function noSuchIndex(name: string): Result {
  return errorResult('invalid', `no such vector index '${name}'`);
}

function hasBacklog({ backlog }: IndexDefinition): boolean {
  return backlog !== null;
}

const starts = new WeakMap<IndexDefinition, Uint8Array>();

function covers(index: IndexDefinition, key: Uint8Array): boolean {
  let start = starts.get(index);
  if (start === undefined) {
    start = storeKey(index.bucket, index.prefix);
    starts.set(index, start);
  }
  return sharedBytes(start, key) === start.length;
}
