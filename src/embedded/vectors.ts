/** A vector set of an embedded store. As on a server, the set is the value of one key. */
import { checkObject, checkSignalAndProgress, describeValue } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { parseJson } from '../kinds/vector_set/attributes.ts';
import { type Collection, specOf } from '../kinds/vector_set/collection.ts';
import type { IndexStatus } from '../kinds/vector_set/indexes.ts';
import type { Element, Settings, VectorWrite } from '../kinds/vector_set/requests.ts';
import { type Accepts, type Hit, LOOKUP_WORK, Search } from '../kinds/vector_set/search.ts';
import { findSet, settingsProblem } from '../kinds/vector_set/set_points.ts';
import { attributeFilter } from '../kinds/vector_set/set_scans.ts';
import type { Reading } from '../kv/records/reading.ts';
import { bytesOfFields, type OfKey } from '../kv/requests/request.ts';
import { bytesOf, floatsOf, scoreOf } from '../vector/floats.ts';
import {
  COUNT_MAX,
  DEFAULT_COUNT,
  DEFAULT_EFFORT,
  EFFORT_MAX,
  type Metric,
  type Quantization,
  rangeProblem,
  specProblem,
} from '../vector/spec.ts';
import type { Steps } from '../vector/structure.ts';
import { type WriteOptions, written } from './bucket.ts';
import { checkBucketName, checkedDurability, checkOptions } from './checks.ts';
import type { Engine } from './engine.ts';
import { sleep } from './turns.ts';
import { attributeBytes, checkedVector, idBytes, refuse } from './vector_checks.ts';
import type { VectorReads } from './vector_reads.ts';

export interface VectorsOptions {
  readonly dimensions: number;
  /** Default `cosine`. */
  readonly metric?: Metric;
  /** How the index holds vectors in memory. Default `int8`. */
  readonly quantization?: Quantization;
  /** HNSW's M. Default 16. */
  readonly links?: number;
  /** HNSW's efConstruction. Default 200. */
  readonly buildEffort?: number;
  /** The set is a key of this bucket. Default `vectors`. */
  readonly bucket?: string;
}

/** Attributes are stored as JSON. They may be left out if their type allows undefined. */
export type VectorItem<A> = { readonly id: string; readonly vector: ArrayLike<number> } & (undefined extends A
  ? { readonly attributes?: A }
  : { readonly attributes: A });

export interface VectorMatch<A> {
  readonly id: string;
  /** The exact cosine, Euclidean distance or inner product, depending on the set's metric. */
  readonly score: number;
  readonly attributes: A;
}

export interface VectorSearchOptions<A> {
  /** Default 10. */
  readonly count?: number;
  /** HNSW's ef. A higher value finds more of the true neighbours, but takes longer. Default 100. */
  readonly effort?: number;
  /** An expression as for `VSIM`, or a function. */
  readonly filter?: string | ((attributes: A, id: string) => boolean);
  /** Compares every vector. */
  readonly exact?: boolean;
  readonly signal?: Signal;
}

export interface VectorStatistics {
  readonly size: number;
  /** Changes that are not indexed yet. Searches include them, but run slower. */
  readonly pending: number;
  readonly memoryBytes: number;
  /** The part of `memoryBytes` that holds vectors. */
  readonly codeBytes: number;
}

export interface VectorWorkOptions {
  readonly signal?: Signal;
  readonly onProgress?: (progress: VectorStatistics) => void;
}

/** The approximate size of one write of `addMany`. Each item counts as its own bytes plus `ELEMENT_BYTES`. */
const PART_BYTES = 96 * 1024;
const ELEMENT_BYTES = 1024;
const POLL_MS = 10;
const POLLS_PER_PROGRESS = 10;

type Method = 'index' | 'estimate';

export class Vectors<A = unknown> {
  readonly name: string;
  readonly dimensions: number;
  readonly #engine: Engine;
  readonly #reads: VectorReads;
  readonly #place: OfKey;
  readonly #settings: Settings;

  /** Use `Database.vectors`. */
  constructor(engine: Engine, reads: VectorReads, name: string, options: VectorsOptions) {
    checkOptions('vectors', options);
    const { dimensions, bucket = 'vectors', ...settings } = options;
    checkBucketName(bucket);
    refuse(specProblem(specOf(dimensions, settings)));
    this.name = name;
    this.dimensions = dimensions;
    this.#engine = engine;
    this.#reads = reads;
    this.#place = { bucket, key: idBytes(name) };
    this.#settings = settings;
    // Remember the stored settings, so that a set that is emptied and refilled keeps them.
    const { dimensions: _stored, ...found } =
      reads.now((reading) => this.#find(reading)?.spec) ?? specOf(dimensions, settings);
    this.#settings = found;
  }

  /** Builds the write that adds an item or removes an id. `Batch` uses it. */
  static writeOf<A>(
    set: Vectors<A>,
    engine: Engine,
    change: { readonly item: VectorItem<A> } | { readonly id: string },
  ): VectorWrite {
    if (!(set instanceof Vectors) || set.#engine !== engine)
      refuse('a vector set must come from `vectors` of the same store');
    return 'item' in change
      ? set.#adding([set.#elementOf(change.item)])
      : { type: 'vector-remove', ...set.#place, name: idBytes(change.id) };
  }

  get size(): number {
    return this.stats().size;
  }

  /**
   * Adds an item, or replaces the item with the same id. Returns true if the id is new. While replacements and deletions
   * outrun the index's builder, the set's writes resolve up to a second later.
   */
  async add(item: VectorItem<A>, options: WriteOptions = {}): Promise<boolean> {
    checkOptions('add', options);
    return this.#write(Vectors.writeOf(this, this.#engine, { item }), options);
  }

  /** Adds any number of items in order, in several writes. After an error or an abort, a prefix of them has been added. */
  async addMany(
    items: Iterable<VectorItem<A>> | AsyncIterable<VectorItem<A>>,
    options: WriteOptions & VectorWorkOptions = {},
  ): Promise<void> {
    checkOptions('addMany', options);
    checkSignalAndProgress(options);
    checkedDurability(options.durability ?? 'sync');
    const part: Element[] = [];
    let bytes = 0;
    for await (const item of items) {
      options.signal?.throwIfAborted();
      // Copy before awaiting, because the caller may reuse its array.
      const element = this.#elementOf(item);
      if (bytes >= PART_BYTES) {
        await this.#write(this.#adding(part.splice(0)), { durability: 'buffered' });
        await this.#reads.giveWay();
        options.onProgress?.(this.stats());
        bytes = 0;
      }
      part.push(element);
      bytes += ELEMENT_BYTES + bytesOfFields(element);
    }
    if (part.length > 0) await this.#write(this.#adding(part), options);
    options.onProgress?.(this.stats());
  }

  /** Deletes an item, and returns whether it existed. */
  async delete(id: string, options: WriteOptions = {}): Promise<boolean> {
    checkOptions('delete', options);
    return this.#write(Vectors.writeOf(this, this.#engine, { id }), options);
  }

  /** Deletes all items, and the settings, at once. */
  async clear(options: WriteOptions = {}): Promise<void> {
    checkOptions('delete', options);
    const { bucket, key } = this.#place;
    await written(
      this.#engine,
      { type: 'delete', bucket, keys: [key] },
      checkedDurability(options.durability ?? 'sync'),
    );
  }

  get(
    id: string,
  ): { readonly id: string; readonly vector: Float32Array; readonly attributes: A } | undefined {
    return this.#reads.now((reading) => {
      const found = this.#find(reading)?.element(reading.view, idBytes(id));
      return found
        ? { id, vector: floatsOf(found.vector), attributes: parseJson(found.attributes) as A }
        : undefined;
    });
  }

  /** The nearest items, nearest first, from a snapshot taken during the call. */
  async search(vector: ArrayLike<number>, options: VectorSearchOptions<A> = {}): Promise<VectorMatch<A>[]> {
    checkOptions('search', options);
    const hits = await this.#hits(vector, options, 'index');
    const { metric } = specOf(this.dimensions, this.#settings);
    return hits.map(({ name, distance, attributes }) => ({
      id: fromUtf8(name),
      score: scoreOf(metric, distance),
      attributes: parseJson(attributes) as A,
    }));
  }

  /** Like `search`, but uses only the index where possible. It returns no attributes, and scores and order are estimates. */
  async searchIds(
    vector: ArrayLike<number>,
    options: Pick<VectorSearchOptions<A>, 'count' | 'effort' | 'signal'> = {},
  ): Promise<{ readonly id: string; readonly score: number }[]> {
    checkOptions('searchIds', options);
    const hits = await this.#hits(vector, options, 'estimate');
    const { metric } = specOf(this.dimensions, this.#settings);
    return hits.map(({ name, distance }) => ({ id: fromUtf8(name), score: scoreOf(metric, distance) }));
  }

  stats(): VectorStatistics {
    const { size = 0, pending = 0, memoryBytes = 0, codeBytes = 0 } = this.#status() ?? {};
    return { size, pending, memoryBytes, codeBytes };
  }

  /** Waits until the index has caught up and is saved, so that searches are at full speed, also after the next `open`. */
  async indexed(options: VectorWorkOptions = {}): Promise<void> {
    checkOptions('indexed', options);
    checkSignalAndProgress(options);
    for (let polls = 0; ; polls++) {
      options.signal?.throwIfAborted();
      const status = this.#status();
      if (status?.failure) throw status.failure;
      const isDone = status === null || (status.pending === 0 && !status.isBusy);
      if (isDone || polls % POLLS_PER_PROGRESS === 0) options.onProgress?.(this.stats());
      if (isDone) return;
      await sleep(this.#engine.clock, POLL_MS);
    }
  }

  #hits(vector: ArrayLike<number>, options: VectorSearchOptions<A>, method: Method): Promise<readonly Hit[]> {
    checkSignalAndProgress(options);
    const query = checkedVector(vector, this.dimensions);
    return this.#reads.run((reading) => this.#search(reading, query, options, method), options.signal);
  }

  *#search(
    reading: Reading,
    query: Float32Array,
    options: VectorSearchOptions<A>,
    method: Method,
  ): Steps<readonly Hit[]> {
    const { count = DEFAULT_COUNT, effort = DEFAULT_EFFORT, filter = null, exact = false } = options;
    refuse(rangeProblem('count', count, 1, COUNT_MAX) ?? rangeProblem('effort', effort, 1, EFFORT_MAX));
    if (typeof exact !== 'boolean') refuse(`exact must be true or false, got ${describeValue(exact)}`);
    if (filter !== null && typeof filter !== 'string' && typeof filter !== 'function')
      refuse(`filter must be an expression or a function, got ${describeValue(filter)}`);
    const accepts: Accepts =
      typeof filter === 'function'
        ? ({ name, attributes }) => {
            reading.spend(LOOKUP_WORK + 8 * attributes.length);
            return Boolean(filter(parseJson(attributes) as A, fromUtf8(name)));
          }
        : attributeFilter(reading, filter);
    const set = this.#find(reading);
    const terms = {
      count,
      effort,
      method: exact ? 'exact' : method,
      filter: typeof filter === 'string' ? filter : null,
      filterEffort: 0,
      answer: method === 'index' ? 'both' : 'scores',
    } as const;
    return set === null ? [] : yield* new Search(reading, set, query, terms, accepts).run();
  }

  #status(): (IndexStatus & { readonly size: number }) | null {
    const set = this.#reads.now((reading) => this.#find(reading));
    if (set === null) return null;
    this.#engine.vectors.best(set);
    return { size: set.size, ...this.#engine.vectors.statusOf(set) };
  }

  #find({ keys }: Reading): Collection | null {
    const set = findSet(keys, this.#place);
    if (set === null) return null;
    const { spec } = set;
    if (
      spec.dimensions === this.dimensions &&
      set.inputDimensions === 0 &&
      settingsProblem(spec, this.#settings) === null
    )
      return set;
    const stored = set.inputDimensions === 0 ? JSON.stringify(spec) : 'REDUCE, which only a server has';
    throw new EnvelopeError(
      'INVALID',
      `the vector set '${this.name}' was created with other settings: ${stored}`,
    );
  }

  #elementOf(item: VectorItem<A>): Element {
    checkObject('an item is', item);
    checkOptions('an item', item);
    return {
      name: idBytes(item.id),
      vector: bytesOf(checkedVector(item.vector, this.dimensions)),
      attributes: attributeBytes(item.attributes),
    };
  }

  #adding(elements: readonly Element[]): VectorWrite {
    return { type: 'vector-add', ...this.#place, ...this.#settings, elements };
  }

  async #write(write: VectorWrite, { durability = 'sync' }: WriteOptions): Promise<boolean> {
    const result = await written(this.#engine, write, checkedDurability(durability));
    return result.type === 'flag' && result.value;
  }
}
