/** A bucket of a cluster. It has the names and encodings of the embedded API, but its reads are asynchronous too. */

import { onAbort } from '../../base/abort.ts';
import { describeValue } from '../../base/arguments.ts';
import { checkCondition, type If } from '../../base/condition.ts';
import { json } from '../../codec/encoding.ts';
import { isEmpty, limitOf, type Range, spanOf } from '../../codec/range.ts';
import { ChangeType, type Result, type Entry as WireEntry } from '../../wire/envelopedb_pb.ts';
import type { Caller } from './caller.ts';
import { CollectionKey } from './collection_key.ts';
import { HashHandle, ListHandle, SetHandle, SortedSetHandle, StreamHandle } from './collections_generated.ts';
import { errorAfterWrite } from './driver_error.ts';
import { type FeedItem, FeedStream } from './engine/feed_stream.ts';
import { UINT32_MAX } from './engine/requests.ts';
import { ScanStream } from './engine/scan_stream.ts';
import { DELETE, GET, type KeySpace, type OperationKind } from './key_space.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  fieldsOf,
  invalid,
  NO_OPTIONS,
  PUT_FIELDS,
  type PutOptions,
  READ_FIELDS,
  type ReadOptions,
  wholeMs,
  wholeNumber,
} from './options.ts';
import { type Change, Feed, Scan } from './streams.ts';

export interface Entry<V> {
  readonly value: V;
  /** Revision of the last write to this key. Later writes have higher revisions. */
  readonly revision: number;
}

/** The timeout applies to each wait for a page. */
export interface ScanOptions<K> extends Range<K>, ReadOptions {}

/** The timeout applies until the feed runs. The signal also ends it later. */
export interface FeedOptions<K> extends CallOptions {
  readonly prefix?: K | undefined;
  /** From a change or an earlier feed. The default is now. */
  readonly position?: string | undefined;
}

export interface VectorItem<K> {
  readonly id: K;
  readonly vector: ArrayLike<number>;
  /** A JSON object, for filters. */
  readonly attributes?: object | undefined;
}

export interface VectorSearchOptions extends ReadOptions {
  /** 10 by default. */
  readonly count?: number | undefined;
  /** An expression such as `.year > 1990`. */
  readonly filter?: string | undefined;
  /** The number of candidates. */
  readonly effort?: number | undefined;
  /** Compares the query with every vector. */
  readonly exact?: boolean | undefined;
}

export interface VectorMatch<K, V> {
  /** The element of a set, or the key in an index. */
  readonly id: K;
  readonly score: number;
  /** The element's attributes or the key's value, in the bucket's encoding. */
  readonly value: V | undefined;
}

const SCAN_FIELDS = fieldsOf(READ_FIELDS, 'gt', 'gte', 'lt', 'lte', 'prefix', 'limit', 'reverse');
const FEED_FIELDS = fieldsOf(CALL_FIELDS, 'prefix', 'position');
const SEARCH_FIELDS = fieldsOf(READ_FIELDS, 'count', 'filter', 'effort', 'exact');
const JSON_TEXT = json<unknown>();

export class Bucket<K, V> {
  readonly name: string;
  readonly #caller: Caller;
  readonly #space: KeySpace<K, V>;

  /** Use `Cluster.bucket`. */
  constructor(caller: Caller, space: KeySpace<K, V>) {
    this.name = space.bucket;
    this.#caller = caller;
    this.#space = space;
  }

  /** For batches and transactions. It refuses another client's bucket, which may belong to another cluster. */
  static spaceOf<K, V>(bucket: Bucket<K, V>, caller: Caller): KeySpace<K, V> {
    if (bucket instanceof Bucket && bucket.#caller === caller) return bucket.#space;
    throw invalid('a bucket of this client is wanted, as `bucket()` returns it');
  }

  /** Returns undefined if the key does not exist. */
  async get(key: K, options: ReadOptions = NO_OPTIONS): Promise<V | undefined> {
    checkOptions('get', options, READ_FIELDS);
    const operation = this.#space.operation(key, GET);
    const { ok, value } = await this.#caller.call({ case: 'operation', value: operation }, options);
    return ok ? this.#space.decode(operation.key, value) : undefined;
  }

  /** Like `get`, with the value's revision. */
  async entry(key: K, options: ReadOptions = NO_OPTIONS): Promise<Entry<V> | undefined> {
    checkOptions('entry', options, READ_FIELDS);
    const operation = this.#space.operation(key, GET);
    const { ok, value, revision } = await this.#caller.call({ case: 'operation', value: operation }, options);
    return ok ? { value: this.#space.decode(operation.key, value), revision: Number(revision) } : undefined;
  }

  async has(key: K, options: ReadOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('has', options, READ_FIELDS);
    return (await this.#run(key, { case: 'exists', value: {} }, options)).ok;
  }

  /** Reads all keys at one moment. */
  async getMany(keys: readonly K[], options: ReadOptions = NO_OPTIONS): Promise<(V | undefined)[]> {
    checkOptions('getMany', options, READ_FIELDS);
    if (!Array.isArray(keys)) throw invalid(`keys are an array, not ${describeValue(keys)}`);
    if (keys.length === 0) return [];
    const request = { bucket: this.name, keys: keys.map((key) => this.#space.keys.encode(key)) };
    const { entries } = await this.#caller.call({ case: 'getMany', value: request }, options);
    return entries.map(({ value }, at) => value && this.#space.decode(request.keys[at], value));
  }

  /** Returns the key's new revision. */
  async put(key: K, value: V, options: PutOptions = NO_OPTIONS): Promise<number> {
    checkOptions('put', options, PUT_FIELDS);
    return Number((await this.#run(key, this.#space.put(value, options), options)).revision);
  }

  /** Writes if the condition holds, and returns whether it did. */
  async putIf(key: K, value: V, condition: If<V>, options: PutOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('putIf', options, PUT_FIELDS);
    checkCondition(condition);
    return (await this.#run(key, this.#space.put(value, options, condition), options)).ok;
  }

  /** Returns whether the key existed. */
  async delete(key: K, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('delete', options, CALL_FIELDS);
    return (await this.#run(key, DELETE, options)).ok;
  }

  /** Adds to a decimal integer of 64 bits, and returns the sum. A missing key counts as 0. */
  increment(key: K, by?: number, options?: CallOptions): Promise<number>;
  increment(key: K, by: bigint, options?: CallOptions): Promise<bigint>;
  async increment(
    key: K,
    by: number | bigint = 1,
    options: CallOptions = NO_OPTIONS,
  ): Promise<number | bigint> {
    checkOptions('increment', options, CALL_FIELDS);
    const isValid = typeof by === 'bigint' ? BigInt.asIntN(64, by) === by : Number.isSafeInteger(by);
    if (!isValid)
      throw invalid(`an increment is a whole number, or a bigint of 64 bits, not ${describeValue(by)}`);
    const { number: sum } = await this.#run(key, { case: 'increment', value: { by: BigInt(by) } }, options);
    if (typeof by === 'bigint') return sum;
    if (Number.isSafeInteger(Number(sum))) return Number(sum);
    const message = `the key now holds ${sum}, which a number cannot represent: increment by a bigint`;
    throw errorAfterWrite({ code: 'INVALID', message, undecoded: sum });
  }

  /** Sets the key's time to live. Returns whether the key exists. */
  async expire(key: K, ttlMs: number, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('expire', options, CALL_FIELDS);
    return (
      await this.#run(key, { case: 'expire', value: { ttlMs: BigInt(wholeMs('ttlMs', ttlMs)) } }, options)
    ).ok;
  }

  /** Removes the key's expiry. Returns whether it had one. */
  async persist(key: K, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('persist', options, CALL_FIELDS);
    return (await this.#run(key, { case: 'expire', value: { ttlMs: 0n } }, options)).ok;
  }

  /** The milliseconds until the key expires: Infinity if it never does, undefined if it does not exist. */
  async ttl(key: K, options: ReadOptions = NO_OPTIONS): Promise<number | undefined> {
    checkOptions('ttl', options, READ_FIELDS);
    const { ok, number } = await this.#run(key, { case: 'timeToLive', value: {} }, options);
    if (!ok) return undefined;
    return number < 0n ? Number.POSITIVE_INFINITY : Number(number);
  }

  /** The hash at this key. In all collections, fields have the encoding of keys, and members that of values. */
  hash(key: K): HashHandle<K, V> {
    return new HashHandle(new CollectionKey(this.#caller, this.#space, key));
  }

  list(key: K): ListHandle<K, V> {
    return new ListHandle(new CollectionKey(this.#caller, this.#space, key));
  }

  set(key: K): SetHandle<K, V> {
    return new SetHandle(new CollectionKey(this.#caller, this.#space, key));
  }

  sortedSet(key: K): SortedSetHandle<K, V> {
    return new SortedSetHandle(new CollectionKey(this.#caller, this.#space, key));
  }

  stream(key: K): StreamHandle<K, V> {
    return new StreamHandle(new CollectionKey(this.#caller, this.#space, key));
  }

  /** Reads a part of a JSON value, such as `items[0].price`. Returns undefined if the key does not exist. */
  async jsonGet<T = unknown>(
    key: K,
    path: string,
    options: ReadOptions = NO_OPTIONS,
  ): Promise<T | undefined> {
    checkOptions('jsonGet', options, READ_FIELDS);
    const { ok, value } = await this.#run(key, { case: 'jsonGet', value: { path } }, options);
    return ok ? (JSON_TEXT.decode(value) as T) : undefined;
  }

  async jsonSet(key: K, path: string, part: unknown, options: CallOptions = NO_OPTIONS): Promise<void> {
    checkOptions('jsonSet', options, CALL_FIELDS);
    await this.#run(key, { case: 'jsonSet', value: { path, json: JSON_TEXT.encode(part) } }, options);
  }

  /** Returns whether the part existed. */
  async jsonDelete(key: K, path: string, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('jsonDelete', options, CALL_FIELDS);
    return (await this.#run(key, { case: 'jsonDelete', value: { path } }, options)).ok;
  }

  /** Adds an element to the vector set at the key. Its id has the encoding of keys. Returns whether it is new. */
  async vectorAdd(key: K, item: VectorItem<K>, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('vectorAdd', options, CALL_FIELDS);
    const value = {
      element: this.#space.keys.encode(item.id),
      vector: Array.from(item.vector),
      ...(item.attributes !== undefined && { attributes: JSON_TEXT.encode(item.attributes) }),
    };
    return (await this.#run(key, { case: 'vectorAdd', value }, options)).ok;
  }

  /** Returns whether the element existed. */
  async vectorRemove(key: K, id: K, options: CallOptions = NO_OPTIONS): Promise<boolean> {
    checkOptions('vectorRemove', options, CALL_FIELDS);
    const value = { element: this.#space.keys.encode(id) };
    return (await this.#run(key, { case: 'vectorRemove', value }, options)).ok;
  }

  /** Searches the vector set at a key, or an index that `VINDEX CREATE` made. The nearest come first. */
  async vectorSearch(
    source: { readonly key: K } | { readonly index: string },
    vector: ArrayLike<number>,
    options: VectorSearchOptions = NO_OPTIONS,
  ): Promise<VectorMatch<K, V>[]> {
    checkOptions('vectorSearch', options, SEARCH_FIELDS);
    const { keys } = this.#space;
    const { count, effort, filter = '', exact = false } = options;
    const search = {
      bucket: this.name,
      source:
        'index' in source
          ? ({ case: 'index', value: source.index } as const)
          : ({ case: 'key', value: keys.encode(source.key) } as const),
      vector: Array.from(vector),
      count: count === undefined ? 0 : wholeNumber('count', count, 1),
      effort: effort === undefined ? 0 : wholeNumber('effort', effort, 1),
      filter,
      exact,
    };
    const { hits } = await this.#caller.call({ case: 'vectorSearch', value: search }, options);
    return hits.map(({ name, score, value }) => ({
      id: keys.decode(name),
      score,
      value: value.length === 0 ? undefined : this.#space.decode(name, value),
    }));
  }

  /**
   * Iterates over keys and values in byte order of the keys. It reads page by page, so it is not a snapshot. A key that
   * holds a collection, such as a vector set, comes with the value undefined.
   */
  entries(options: ScanOptions<K> = NO_OPTIONS): Scan<[key: K, value: V]> {
    return this.#scan(options, 'entries', (entry) => [
      this.#space.keys.decode(entry.key),
      this.#valueOf(entry),
    ]);
  }

  keys(options: ScanOptions<K> = NO_OPTIONS): Scan<K> {
    return this.#scan(options, 'keys', ({ key }) => this.#space.keys.decode(key));
  }

  values(options: ScanOptions<K> = NO_OPTIONS): Scan<V> {
    return this.#scan(options, 'values', (entry) => this.#valueOf(entry));
  }

  /** Resolves once the feed runs, so that it reports every later write. */
  feed(options: FeedOptions<K> = NO_OPTIONS): Promise<Feed<K, V>> {
    return new Promise((resolve, reject) => {
      checkOptions('feed', options, FEED_FIELDS);
      const { prefix, position = '', signal, timeoutMs = this.#caller.timeoutMs } = options;
      signal?.throwIfAborted();
      const request = {
        bucket: this.name,
        position,
        ...(prefix !== undefined && { prefix: this.#space.keys.encode(prefix) }),
      };
      const stopListening =
        signal &&
        onAbort(signal, () => {
          stopListening?.();
          stream.close();
          reject(signal.reason);
        });
      const stream: FeedStream = new FeedStream(this.#caller.engine, request, timeoutMs, (error) => {
        stopListening?.();
        if (error === null) resolve(new Feed(stream, (item) => this.#changeOf(item), signal));
        else reject(error);
      });
    });
  }

  #run(key: K, kind: OperationKind, options: ReadOptions): Promise<Result> {
    return this.#caller.call({ case: 'operation', value: this.#space.operation(key, kind) }, options);
  }

  #scan<T>(
    options: ScanOptions<K>,
    call: 'entries' | 'keys' | 'values',
    decode: (entry: WireEntry) => T,
  ): Scan<T> {
    checkOptions(call, options, SCAN_FIELDS);
    const { reverse = false } = options;
    if (typeof reverse !== 'boolean')
      throw invalid(`reverse is true or false, not ${describeValue(reverse)}`);
    const span = spanOf(options, this.#space.keys);
    const limit = limitOf(options);
    const scan = {
      bucket: this.name,
      start: span.from,
      end: span.to ?? undefined,
      reverse,
      keysOnly: call === 'keys',
      limit: limit > UINT32_MAX ? 0 : limit,
    };
    const stream = new ScanStream(this.#caller.engine, scan, this.#caller.termsOf(options));
    if (limit === 0 || isEmpty(span)) stream.close();
    return new Scan(stream, decode, options.signal);
  }

  #valueOf({ key, value }: WireEntry): V {
    return (value && this.#space.decode(key, value)) as V;
  }

  #changeOf({ change, position }: FeedItem): Change<K, V> {
    const revision = Number(change.revision);
    if (change.type === ChangeType.DROP) return { type: 'drop', revision, position };
    const key = this.#space.keys.decode(change.key);
    if (change.type === ChangeType.DELETE) return { type: 'delete', key, revision, position };
    const { collection } = change;
    if (collection !== '') return { type: 'put', key, value: undefined as V, collection, revision, position };
    return { type: 'put', key, value: this.#space.decode(change.key, change.value), revision, position };
  }
}
