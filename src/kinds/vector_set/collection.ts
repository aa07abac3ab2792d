/**
 * A collection: the vectors of a set, or of a field of a search index, as replicated state.
 *
 * Every addition and removal gets the next sequence number, and the store keeps all changes of the current generation. So an index
 * is a function of the store alone, and a replica builds the same one from its log, from a raft snapshot or from a backup. When
 * removals pile up, a new generation begins with the live vectors only: its history is erased, and its index is built anew.
 */

import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { VarintReader } from '../../codec/varint.ts';
import { eraseRecords, leadingVarint, newCollectionId, pack } from '../../kv/records/collections.ts';
import type { Cells, KeyValueStore, StoreView } from '../../kv/records/key_value_store.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { scramble } from '../../vector/floats.ts';
import { graphCapacity } from '../../vector/graph_layout.ts';
import { DEFAULT_SPEC, METRICS, QUANTIZATIONS, type VectorSpec } from '../../vector/spec.ts';
import {
  collectionRange,
  headerKey,
  historyKey,
  historyRange,
  liveKey,
  nameKey,
  packAddition,
  packRemoval,
  StoredChange,
} from './records.ts';
import type { Element, Settings } from './requests.ts';

type Source = Pick<StoreView, 'get'>;

const EMPTY = new Uint8Array(0);
/** The index is rebuilt (a new generation begins) when removals reach half the live vectors plus this number. */
const SPARE_REMOVALS = 32;
/** Product quantization is first trained at this many vectors, and again whenever they grow by `TRAINED_GROWTH` times. */
const TRAINED_FROM = 64;
const TRAINED_GROWTH = 4;
/** The header stores these counters after the settings, as varints. */
const COUNTERS = [
  'inputDimensions',
  'size',
  'withAttributes',
  'skipped',
  'sequence',
  'chain',
  'base',
  'baseChain',
  'baseSize',
  'removals',
] as const;

export function specOf(dimensions: number, settings: Settings): VectorSpec {
  return {
    dimensions,
    metric: settings.metric ?? DEFAULT_SPEC.metric,
    quantization: settings.quantization ?? DEFAULT_SPEC.quantization,
    links: settings.links ?? DEFAULT_SPEC.links,
    buildEffort: settings.buildEffort ?? DEFAULT_SPEC.buildEffort,
  };
}

export class Collection {
  readonly id: number;
  readonly spec: VectorSpec;
  /** The dimensions before `REDUCE`; 0 if vectors are stored unchanged. */
  inputDimensions = 0;
  size = 0;
  withAttributes = 0;
  /** How often indexing has met a value without a usable vector. */
  skipped = 0;
  /** The sequence number of the last addition or removal, and the checksum of all changes up to it. */
  sequence = 0;
  chain = 0;
  /** The sequence number, checksum and vector count when the current generation (the last index rebuild) began. */
  base = 0;
  baseChain = 0;
  baseSize = 0;
  /** How many vectors were removed since the current generation (the last index rebuild) began. */
  removals = 0;

  constructor(id: number, spec: VectorSpec) {
    this.id = id;
    this.spec = spec;
  }

  /** The caller must `save` the new collection. */
  static create(cells: Cells, spec: VectorSpec): Collection {
    const collection = new Collection(newCollectionId(cells), spec);
    collection.chain = crc32(collection.header());
    return collection;
  }

  /** Stores an empty collection, and returns its id. */
  static add(cells: Cells, spec: VectorSpec): number {
    const collection = Collection.create(cells, spec);
    collection.save(cells);
    return collection.id;
  }

  /** For a collection that a key or an index refers to. */
  static get(source: Source, id: number): Collection {
    const collection = Collection.find(source, id);
    assert(collection !== null, 'a collection in use has a header', { id });
    return collection;
  }

  static find(source: Source, id: number): Collection | null {
    const header = source.get(headerKey(id));
    if (header === null) return null;
    const reader = new VarintReader(header, 0);
    const collection = new Collection(id, {
      dimensions: reader.read(),
      metric: METRICS[reader.read()],
      quantization: QUANTIZATIONS[reader.read()],
      links: reader.read(),
      buildEffort: reader.read(),
    });
    for (const counter of COUNTERS) collection[counter] = reader.read();
    return collection;
  }

  /** The settings of the current index. A collection too large for an HNSW graph switches to product quantization. */
  get indexSpec(): VectorSpec {
    return this.baseSize > graphCapacity(this.spec) ? { ...this.spec, quantization: 'pq' } : this.spec;
  }

  /** How many changes the index must apply: the vectors at its last rebuild, plus all additions and removals since. */
  get changes(): number {
    return this.baseSize + this.sequence - this.base;
  }

  /** The sequence number at which the named element was added, or 0 if there is no such element. */
  sequenceOf(source: Source, name: Uint8Array): number {
    return leadingVarint(source.get(nameKey(this.id, name)));
  }

  /** The element that was added at this sequence number, or null if none was or it has been removed since. */
  liveAt(source: Source, sequence: number): StoredChange | null {
    const bytes = sequence === 0 ? null : source.get(liveKey(this.id, sequence));
    return bytes === null ? null : new StoredChange(bytes);
  }

  element(source: Source, name: Uint8Array): StoredChange | null {
    return this.liveAt(source, this.sequenceOf(source, name));
  }

  /** The checksum of the history up to this sequence number, or null if that change is no longer stored. */
  chainAt(source: Source, sequence: number): number | null {
    const bytes =
      source.get(liveKey(this.id, sequence)) ?? source.get(historyKey(this.id, this.base, sequence));
    return bytes === null ? null : new StoredChange(bytes).chain;
  }

  /** Adds or replaces an element. Returns true if it is new. */
  put(cells: Cells, { name, vector, attributes }: Element): boolean {
    const sequence = this.sequenceOf(cells, name);
    const old = this.liveAt(cells, sequence);
    const kept = attributes ?? (old === null ? EMPTY : new Uint8Array(old.attributes));
    this.withAttributes += Math.sign(kept.length);
    if (old !== null && equalBytes(old.vector, vector)) {
      this.withAttributes -= Math.sign(old.attributes.length);
      cells.put(liveKey(this.id, sequence), packAddition(old.chain, name, kept, vector));
      return false;
    }
    if (old !== null) this.#moveToHistory(cells, sequence, old);
    this.size++;
    this.chain = crc32(vector, crc32(name, this.chain));
    cells.put(liveKey(this.id, ++this.sequence), packAddition(this.chain, name, kept, vector));
    cells.put(nameKey(this.id, name), pack([this.sequence]));
    return old === null;
  }

  /** Returns whether the element existed. */
  remove(cells: Cells, name: Uint8Array): boolean {
    const sequence = this.sequenceOf(cells, name);
    const old = this.liveAt(cells, sequence);
    if (old === null) return false;
    this.#moveToHistory(cells, sequence, old);
    cells.delete(nameKey(this.id, name));
    return true;
  }

  save(cells: Cells): void {
    cells.put(headerKey(this.id), this.header());
  }

  /** Begins a new generation, which rebuilds the index, if the collection has grown or lost enough vectors. */
  *renew(store: KeyValueStore): Work<void> {
    const isOutgrown =
      this.indexSpec.quantization === 'pq'
        ? this.size >= Math.max(TRAINED_FROM, TRAINED_GROWTH * this.baseSize)
        : this.size > graphCapacity(this.spec);
    if (!isOutgrown && this.removals < this.size / 2 + SPARE_REMOVALS) return;
    yield* eraseRecords(store, historyRange(this.id, this.base, 0), 2 * this.removals);
    this.beginGeneration();
    this.save(store);
  }

  beginGeneration(): void {
    this.base = this.sequence;
    this.baseChain = this.chain;
    this.baseSize = this.size;
    this.removals = 0;
  }

  /** Deletes the collections. Those with consecutive ids are erased as one range. */
  static *destroy(store: KeyValueStore, collections: readonly Collection[]): Work<void> {
    const sorted = collections.toSorted((a, b) => a.id - b.id);
    let [first, records] = [0, 0];
    for (const [at, { id, sequence }] of sorted.entries()) {
      store.delete(headerKey(id));
      yield recordCost(0, 0);
      records += 2 * sequence;
      if (sorted[at + 1]?.id === id + 1) continue;
      yield* eraseRecords(
        store,
        { gte: collectionRange(sorted[first].id).gte, lt: collectionRange(id).lt },
        records,
      );
      [first, records] = [at + 1, 0];
    }
  }

  #moveToHistory(cells: Cells, sequence: number, old: StoredChange): void {
    this.size--;
    this.removals++;
    this.withAttributes -= Math.sign(old.attributes.length);
    this.chain = scramble(this.chain ^ sequence);
    cells.put(historyKey(this.id, this.base, sequence), packAddition(old.chain, old.name, EMPTY, old.vector));
    cells.put(historyKey(this.id, this.base, ++this.sequence), packRemoval(this.chain, sequence));
    cells.delete(liveKey(this.id, sequence));
  }

  /** The record under `headerKey`. */
  header(): Uint8Array {
    const { dimensions, metric, quantization, links, buildEffort } = this.spec;
    const settings = [
      dimensions,
      METRICS.indexOf(metric),
      QUANTIZATIONS.indexOf(quantization),
      links,
      buildEffort,
    ];
    return pack([...settings, ...COUNTERS.map((counter) => this[counter])]);
  }
}
