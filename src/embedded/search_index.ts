/**
 * A search index over the JSON values or the hashes of a bucket. Each call makes the request of its `FT.*` command, so the index is
 * stored, kept true and searched as on a server.
 */
import { checkSignalAndProgress, describeValue } from '../base/arguments.ts';
import { assert } from '../base/assert.ts';
import { EnvelopeError, LimitError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import type { Encoding } from '../codec/encoding.ts';
import { infoOf } from '../kinds/search/answer/inspect.ts';
import { parseRead } from '../kinds/search/answer/reads.ts';
import { rowsIn } from '../kinds/search/answer/rows.ts';
import { Hit } from '../kinds/search/answer/search.ts';
import {
  DEFINITION_BYTES_MAX,
  type Definition,
  type FieldDefinition,
  findIndex,
  ftIndexes,
  type SearchIndex as StoredIndex,
} from '../kinds/search/define/definition.ts';
import { parseFields } from '../kinds/search/define/definition_parser.ts';
import { Schema, schemaOf } from '../kinds/search/define/schema.ts';
import { KEY_COLUMN } from '../kinds/search/parse/pipeline.ts';
import { distanceNames } from '../kinds/search/parse/query.ts';
import { Records } from '../kinds/search/records.ts';
import {
  bytesIn,
  isList,
  listIn,
  numberIn,
  textIn,
  type Value,
  valueOfResult,
} from '../kinds/search/values.ts';
import { Words } from '../kinds/search/words.ts';
import { Collection } from '../kinds/vector_set/collection.ts';
import { scanCollection } from '../kv/reads/stepped_reads.ts';
import { Refused } from '../kv/records/live_keys.ts';
import type { Reading } from '../kv/records/reading.ts';
import type { RequestOf } from '../kv/requests/request.ts';
import { hasReason } from '../kv/requests/result.ts';
import { Bucket, decided, type WriteOptions } from './bucket.ts';
import { checkedDurability, checkOptions } from './checks.ts';
import { requestOf } from './collection_key.ts';
import type { Engine } from './engine.ts';
import type { SearchTicks } from './search_ticks.ts';
import type {
  AggregateStep,
  AggregateValue,
  QueryOptions,
  SearchField,
  SearchFields,
  SearchHit,
  SearchIndexInfo,
  SearchOptions,
  SearchResult,
  SearchSchema,
  SearchWorkOptions,
} from './search_types.ts';
import {
  aggregateWords,
  bytesOfWords,
  type DocumentKind,
  fieldWords,
  schemaWords,
  searchWords,
  synonymWords,
  text,
  type Word,
} from './search_words.ts';
import { sleep } from './turns.ts';
import type { VectorReads } from './vector_reads.ts';

/** What all indexes of a store share. */
export interface SearchHost {
  readonly engine: Engine;
  readonly reads: VectorReads;
  readonly ticks: SearchTicks;
}

type Change = RequestOf<'search-define'>;
type Read = RequestOf<'search'>;
type Pair = readonly [name: Uint8Array, value: Value];

const POLL_MS = 10;
const PROGRESS_MS = 100;

/** `K` is the type of the bucket's keys, and `D` that of a document. */
export class SearchIndex<K = string, D = unknown> {
  readonly name: string;
  readonly #host: SearchHost;
  readonly #bucket: string;
  readonly #keys: Encoding<K>;
  readonly #values: Encoding<unknown>;
  readonly #on: DocumentKind;

  /** Use `Database.searchIndex`. */
  constructor(
    host: SearchHost,
    bucket: Bucket<K, unknown>,
    name: string,
    options: { readonly on?: DocumentKind },
  ) {
    Bucket.checkWritable(bucket, host.engine);
    checkOptions('searchIndex', options);
    const { on = 'json' } = options;
    if (on !== 'json' && on !== 'hash')
      throw new EnvelopeError('INVALID', `on is json or hash, not ${describeValue(on)}`);
    this.name = text('the name of an index', name);
    this.#host = host;
    this.#bucket = bucket.name;
    ({ keys: this.#keys, values: this.#values } = Bucket.encodingsOf(bucket));
    this.#on = on;
  }

  /** See `Database.searchIndexNames`. */
  static namesIn({ engine }: SearchHost, bucket: Bucket<unknown, unknown>): string[] {
    Bucket.checkWritable(bucket, engine);
    engine.assertOpen();
    const indexes = ftIndexes(engine.machine.state.catalogue);
    return indexes.flatMap((index) => (index.bucket === bucket.name ? index.name : [])).sort();
  }

  /**
   * Creates the index, and resolves when it has the keys that exist already. The store keeps serving meanwhile. After an abort or a
   * crash, the next `create`, `indexed` or search continues.
   * @returns false if it exists with this schema, so a program can call this at each start.
   * @throws EnvelopeError `EXISTS` if it has another schema.
   */
  async create(schema: SearchSchema<K>, options: WriteOptions & SearchWorkOptions<K> = {}): Promise<boolean> {
    checkOptions('create', options);
    const head = schemaWords(schema, this.#on, (key) => this.#keys.encode(key));
    const change = this.#changeOf('FT.CREATE', [...head, 'SCHEMA', '$', 'TAG']);
    const definition: Definition = { ...JSON.parse(change.text), fields: this.#parseFields(schema.fields) };
    const wanted = textOf(parsing(() => new Schema(definition)).definition);
    let isNew = false;
    await this.#define(options, (reading) => {
      isNew = this.#find(reading) === undefined;
      if (isNew) return { ...change, text: wanted, indexedJson: undefined };
      if (JSON.stringify(this.#schema(reading).definition) === wanted) return null;
      throw new EnvelopeError('EXISTS', `${this.#title} has another schema: drop it first, or alter it`);
    });
    return isNew;
  }

  /** Adds fields, and resolves when they are indexed. Searches in the other fields go on meanwhile. */
  async alter(fields: SearchFields, options: WriteOptions & SearchWorkOptions<K> = {}): Promise<void> {
    checkOptions('alter', options);
    const added = textOf(this.#parseFields(fields));
    await this.#define(options, (reading) => {
      this.#schema(reading);
      return { type: 'search-define', bucket: this.#bucket, index: this.name, action: 'alter', text: added };
    });
  }

  /** Adds words to a group. A word of a query then also finds the others, in all documents. */
  async addSynonyms(group: string, words: readonly string[], options: WriteOptions = {}): Promise<void> {
    checkOptions('addSynonyms', options);
    const change = this.#changeOf('FT.SYNUPDATE', synonymWords(group, words));
    await this.#write(options, (reading) => {
      this.#schema(reading);
      return change;
    });
  }

  /** By each word that has synonyms, in lower case, its groups. */
  async synonyms(): Promise<Map<string, string[]>> {
    const [dump] = await this.#read(this.#readOf('FT.SYNDUMP', []), {});
    return new Map(pairsIn(dump).map(([word, groups]) => [fromUtf8(word), listIn(groups).map(textIn)]));
  }

  /** Drops the index, and keeps its documents. Returns whether it existed. */
  async drop(options: WriteOptions = {}): Promise<boolean> {
    checkOptions('drop', options);
    const change = this.#changeOf('FT.DROPINDEX', []);
    let existed = false;
    await this.#write(options, (reading) => {
      existed = this.#find(reading) !== undefined;
      return existed ? change : null;
    });
    return existed;
  }

  /**
   * Like the other form, but each hit has only these fields, JSONPaths or distances. Those that its document lacks are left out. A path
   * that selects several values gives an array.
   */
  search<Name extends string>(
    query: string,
    options: SearchOptions & { readonly fields: readonly Name[] },
  ): Promise<SearchResult<SearchHit<K> & { readonly fields: Partial<Record<Name, unknown>> }>>;
  /** The documents that match a query, from a snapshot taken during the call. */
  search(
    query: string,
    options?: SearchOptions,
  ): Promise<SearchResult<SearchHit<K> & { readonly document: D }>>;
  async search(
    query: string,
    options: SearchOptions & { readonly fields?: readonly string[] } = {},
  ): Promise<SearchResult<SearchHit<K>>> {
    checkOptions('SearchIndex.search', options);
    const read = this.#readOf('FT.SEARCH', searchWords(query, options));
    const parsed = parseRead(read);
    assert(parsed.is === 'search', 'FT.SEARCH is a search');
    const { selection, sortBy, columns } = parsed.options;
    const distances = distanceNames(selection.query);
    const [page, schema] = await this.#read(read, options);
    // The answer begins with the distances, and with the sort key under its field's name, which the hash itself may not have.
    const sorted = sortBy === null ? undefined : schema.field(sortBy.name);
    const added = [
      ...distances,
      ...(sorted === undefined || sorted.path === sorted.name ? [] : [sorted.name]),
    ];
    const [total, hits] = listIn(page);
    return {
      total: numberIn(total),
      hits: [...rowsIn(hits)].map(listIn).map((hit) => {
        const pairs = pairsIn(hit[Hit.Fields]);
        const distance = hit[Hit.Distance] ?? pairs.find(([, value]) => typeof value === 'number')?.[1];
        return {
          key: this.#keys.decode(bytesIn(hit[Hit.Key])),
          score: numberIn(hit[Hit.Score]),
          distance: typeof distance === 'number' ? distance : null,
          ...(columns === null
            ? { document: this.#documentOf(pairs, added) }
            : { fields: this.#fieldsOf(pairs) }),
        };
      }),
    };
  }

  /** Passes the matches through the steps, and returns the rows. The type `Row` is not checked at run time. */
  async aggregate<Row = Record<string, AggregateValue>>(
    query: string,
    steps: readonly AggregateStep[],
    options: QueryOptions = {},
  ): Promise<Row[]> {
    checkOptions('aggregate', options);
    const [answer] = await this.#read(
      this.#readOf('FT.AGGREGATE', aggregateWords(query, steps, options)),
      options,
    );
    return [...rowsIn(listIn(answer)[0])].map(
      (line) =>
        Object.fromEntries(pairsIn(line).map(([name, value]) => [fromUtf8(name), cellOf(value)])) as Row,
    );
  }

  /** The different tags in a field, in byte order. They are in lower case unless the field is `caseSensitive`. */
  async tagValues(field: string, options: { readonly signal?: Signal } = {}): Promise<string[]> {
    checkOptions('tagValues', options);
    const [tags] = await this.#read(this.#readOf('FT.TAGVALS', [text('the field', field)]), options);
    return listIn(tags).map(textIn);
  }

  async info(): Promise<SearchIndexInfo<K>> {
    const [described] = await this.#read(this.#readOf('FT.INFO', []), {});
    const { definition, documents, building, scanned, pendingVectors, vectorBytes, skipped, skippedKeys } =
      infoOf(described);
    return {
      fields: definition.fields.map(({ name, path, type }) => ({
        name,
        path,
        type: type.toLowerCase() as SearchField['type'],
      })),
      documents,
      isBuilding: building > 0,
      scannedKeys: scanned,
      pendingVectors,
      vectorBytes,
      skipped,
      skippedKeys: skippedKeys.map(({ key, why }) => ({ key: this.#keys.decode(key), why })),
    };
  }

  /** Waits until all keys are indexed and the graphs are built and saved, so that searches are at full speed, also after the next `open`. */
  async indexed(options: SearchWorkOptions<K> = {}): Promise<void> {
    checkOptions('indexed', options);
    checkSignalAndProgress(options);
    await this.#catchUp(options, 'keys-and-graphs');
  }

  get #title(): string {
    return `the search index ${describeValue(this.name)} of bucket '${this.#bucket}'`;
  }

  #find({ keys }: Reading): StoredIndex | undefined {
    return findIndex(keys.state.catalogue, this.#bucket, this.name);
  }

  #existing(reading: Reading): StoredIndex {
    const index = this.#find(reading);
    if (index === undefined)
      throw new EnvelopeError('MISSING', `${this.#title} does not exist: create it first`);
    return index;
  }

  #schema(reading: Reading): Schema {
    const index = this.#existing(reading);
    const schema = schemaOf(index, new Records(reading.keys.cells, index.id));
    const on = schema.definition.on.toLowerCase();
    if (on === this.#on) return schema;
    throw new EnvelopeError('INVALID', `${this.#title} was created with { on: '${on}' }`);
  }

  #parseFields(fields: SearchFields): FieldDefinition[] {
    const words = fieldWords(fields, this.#on);
    return parsing(() => parseFields(new Words(bytesOfWords(words))));
  }

  #changeOf(verb: string, words: readonly Word[]): Change {
    const request = requestOf({ list: bytesOfWords([verb, this.name, ...words]) }, this.#bucket);
    assert(request.type === 'search-define', 'the command changes an index', { verb });
    return request;
  }

  #readOf(verb: string, words: readonly Word[]): Read {
    const request = requestOf({ list: bytesOfWords([verb, this.name, ...words]) }, this.#bucket);
    assert(request.type === 'search', 'the command reads an index', { verb });
    return request;
  }

  /** Only a store with an index has its mark, so `decide` writes nothing while the index is missing. */
  async #write(
    { durability = 'sync' }: WriteOptions,
    decide: (reading: Reading) => Change | null,
  ): Promise<void> {
    const { engine, reads } = this.#host;
    await decided(engine, () => reads.now(decide), checkedDurability(durability));
  }

  async #define(
    options: WriteOptions & SearchWorkOptions<K>,
    decide: (reading: Reading) => Change | null,
  ): Promise<void> {
    checkSignalAndProgress(options);
    options.signal?.throwIfAborted();
    await this.#write(options, decide);
    await this.#catchUp(options, 'keys');
  }

  async #catchUp(
    { signal, onProgress }: SearchWorkOptions<K>,
    goal: 'keys' | 'keys-and-graphs',
  ): Promise<void> {
    const { engine, reads, ticks } = this.#host;
    for (let reportAtMs = 0; ;) {
      signal?.throwIfAborted();
      const isBuilding = reads.now((reading) => this.#existing(reading).backlog !== null);
      const isDone =
        !isBuilding && (goal === 'keys' || reads.now((reading) => this.#hasBuiltGraphs(reading)));
      if (onProgress !== undefined && (isDone || engine.clock.monotonicMs() >= reportAtMs)) {
        onProgress(await this.info());
        reportAtMs = engine.clock.monotonicMs() + PROGRESS_MS;
      }
      if (isDone) return;
      await (isBuilding ? ticks.tick() : sleep(engine.clock, POLL_MS));
    }
  }

  /** @throws The error that has stopped a graph's builder. */
  #hasBuiltGraphs(reading: Reading): boolean {
    const { vectors } = this.#host.engine;
    const graphs = this.#existing(reading).graphs.flatMap((id) =>
      id === 0 ? [] : (Collection.find(reading.view, id) ?? []),
    );
    return graphs.every((graph) => {
      vectors.best(graph);
      const { failure, pending, isBusy } = vectors.statusOf(graph);
      if (failure !== null) throw failure;
      return pending === 0 && !isBusy;
    });
  }

  /** Returns the answer, and the schema under which it was found. */
  async #read(read: Read, options: { readonly signal?: Signal }): Promise<[Value, Schema]> {
    const { engine, reads, ticks } = this.#host;
    checkSignalAndProgress(options);
    const schemaIn = (reading: Reading): Schema => this.#schema(reading);
    for (;;) {
      const [schema, result] = await reads.run(function* (reading) {
        // The state machine's time stands still between writes.
        reading.keys.state.nowMs = engine.timeMs;
        return [schemaIn(reading), yield* scanCollection(reading, read)] as const;
      }, options.signal);
      ticks.review();
      if (hasReason(result, 'index-behind')) await ticks.tick();
      else if (result.type === 'error') throw new EnvelopeError('REFUSED', result.message);
      else return [valueOfResult(result), schema];
    }
  }

  /** @param added The names of the pairs that are not part of a hash. */
  #documentOf(pairs: readonly Pair[], added: readonly string[]): unknown {
    const decode = (value: Value): unknown => this.#values.decode(bytesIn(value));
    if (this.#on === 'json') return decode(pairs[pairs.length - 1][1]);
    const own = pairs.filter(([name]) => !added.includes(fromUtf8(name)));
    return new Map(own.map(([name, value]) => [this.#keys.decode(name), decode(value)]));
  }

  #fieldsOf(pairs: readonly Pair[]): Record<string, unknown> {
    const decode = (name: string, value: Value): unknown => {
      if (!(value instanceof Uint8Array)) return value;
      if (name === KEY_COLUMN) return this.#keys.decode(value);
      if (this.#on === 'hash') return this.#values.decode(value);
      const parsed: unknown[] = JSON.parse(fromUtf8(value));
      return parsed.length === 1 ? parsed[0] : parsed;
    };
    return Object.fromEntries(pairs.map(([name, value]) => [fromUtf8(name), decode(fromUtf8(name), value)]));
  }
}

function pairsIn(alternating: Value): Pair[] {
  const items = listIn(alternating);
  return Array.from({ length: items.length / 2 }, (_none, at) => [bytesIn(items[2 * at]), items[2 * at + 1]]);
}

function cellOf(value: Value): AggregateValue {
  if (isList(value)) return value.map(cellOf);
  return value instanceof Uint8Array ? fromUtf8(value) : value;
}

/** @throws LimitError */
function textOf(definition: Definition | readonly FieldDefinition[]): string {
  const json = JSON.stringify(definition);
  if (json.length <= DEFINITION_BYTES_MAX) return json;
  throw new LimitError('definitionBytes', `a schema has ${DEFINITION_BYTES_MAX} bytes at most`);
}

/** @throws EnvelopeError `INVALID` for what the parser refuses. */
function parsing<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof Refused) || error.result.type !== 'error') throw error;
    throw new EnvelopeError('INVALID', error.result.message);
  }
}
