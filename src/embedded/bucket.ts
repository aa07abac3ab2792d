/** A bucket of an embedded store: a named key space with one encoding for keys and one for values. */

import { checkSignalAndProgress, describeValue } from '../base/arguments.ts';
import { checkCondition, type If } from '../base/condition.ts';
import { EnvelopeError, LimitError, type Outcome } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { concatBytes } from '../codec/bytes.ts';
import { decodeRange, type Encoding, withKeyInError } from '../codec/encoding.ts';
import {
  type Bounds,
  copySpan,
  isEmpty,
  type KeySpan,
  keyAfter,
  limitOf,
  type Range,
  spanOf,
} from '../codec/range.ts';
import { bucketPrefix, bucketRange } from '../kv/records/key_space.ts';
import { NEVER, type StoredValue } from '../kv/records/stored_value.ts';
import { type Condition, type PointWrite, VALUE_BYTES_MAX, type Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { StoreIterator } from '../lsm/store_iterator.ts';
import {
  checkBounds,
  checkDeletedRange,
  checkedDurability,
  checkedTtlMs,
  checkOptions,
  checkScan,
} from './checks.ts';
import { CollectionKey } from './collection_key.ts';
import { type CollectionReaders, Collections } from './collections_generated.ts';
import { Cursor } from './cursor.ts';
import type { Decide, Engine } from './engine.ts';
import type { Durability } from './engine_options.ts';
import { live, type Moment } from './moment.ts';
import { Scan } from './scan.ts';
import { isServerType, refuseServerType } from './server_types.ts';

export const KEY_BYTES_MAX = 64 * 1024;
/** How many keys `clear` deletes in one atomic write. */
const CLEAR_KEYS = 1000;

export interface WriteOptions {
  /** With `sync`, the default, the promise resolves once the write would survive a power failure. */
  readonly durability?: Durability;
}

export interface PutOptions extends WriteOptions {
  /** The key expires after this many milliseconds: a positive integer. */
  readonly ttlMs?: number;
}

/** A condition on one store key. */
export interface Check {
  readonly key: Uint8Array;
  readonly condition: Condition;
}

export interface ScanOptions<K> extends Range<K> {
  /** Aborts the scan, which then throws the signal's reason. */
  readonly signal?: Signal;
}

export interface ClearOptions extends WriteOptions {
  readonly signal?: Signal;
  /** Called after every thousand keys. */
  readonly onProgress?: (progress: { readonly keys: number }) => void;
}

export interface Entry<V> {
  readonly value: V;
  /** Revision of the last write to this key. Later writes have higher revisions. */
  readonly revision: number;
  /** Milliseconds since the Unix epoch, or null if the key never expires. */
  readonly expiresAtMs: number | null;
}

/** The read-only part of a bucket, as a snapshot provides it. */
export type BucketReader<K, V> = Pick<
  Bucket<K, V>,
  'name' | 'get' | 'view' | 'entry' | 'has' | 'getMany' | 'entries' | 'keys' | 'values' | 'cursor' | 'count'
> &
  CollectionReaders<K, V>;

export class Bucket<K, V> extends Collections<K, V> {
  readonly name: string;
  readonly #engine: Engine;
  readonly #keys: Encoding<K>;
  readonly #values: Encoding<V>;
  readonly #moment: Moment | null;
  /** The prefix of this bucket's store keys, and the first store key after them. */
  readonly #prefix: Uint8Array;
  readonly #end: Uint8Array;
  /** Buffer of the last lookup's store key, reused for the next key of the same length. */
  #lookupKey: Uint8Array;

  /** Use `Database.bucket` or `Snapshot.bucket`. @param moment The snapshot to read, or null for the current state. */
  constructor(engine: Engine, name: string, keys: Encoding<K>, values: Encoding<V>, moment: Moment | null) {
    super();
    this.#engine = engine;
    this.name = name;
    this.#keys = keys;
    this.#values = values;
    this.#moment = moment;
    this.#prefix = bucketPrefix(name);
    this.#end = bucketRange(name).lt;
    this.#lookupKey = this.#prefix;
  }

  /**
   * Returns the value, or undefined if the key does not exist. Reads are synchronous.
   * @throws CorruptionError, DiskError when the value is unreadable; EnvelopeError `CLOSED`, or `ENCODING` for invalid JSON.
   */
  get(key: K): V | undefined {
    const found = this.#findValue(key);
    return found === null ? undefined : this.#decode(key, found);
  }

  #decode(key: K, { bytes, start, end }: StoredValue): V {
    try {
      return decodeRange(this.#values, bytes, start, end);
    } catch (error) {
      throw withKeyInError(error, this.name, this.keyBytes(key));
    }
  }

  /**
   * Like `get`, but returns the raw bytes without a copy. They are read-only, and valid until control returns to the event
   * loop.
   */
  view(key: K): Uint8Array | undefined {
    return this.#findValue(key)?.value;
  }

  /** Like `get`, with the value's revision and expiry time. */
  entry(key: K): Entry<V> | undefined {
    const found = this.#findValue(key);
    if (found === null) return undefined;
    const { revision, expiresAtMs } = found;
    return {
      value: this.#decode(key, found),
      revision,
      expiresAtMs: expiresAtMs === NEVER ? null : this.#engine.toWallMs(expiresAtMs),
    };
  }

  has(key: K): boolean {
    return this.#find(key) !== null;
  }

  /** Calls `get` for each key, in order. */
  getMany(keys: readonly K[]): (V | undefined)[] {
    if (!Array.isArray(keys))
      throw new EnvelopeError('INVALID', `keys are an array, not ${describeValue(keys)}`);
    return keys.map((key) => this.get(key));
  }

  /** Iterates over keys and values in byte order of the keys. Later writes are not visible. See `Scan`. */
  entries(options: ScanOptions<K> = {}): Scan<K, [key: K, value: V]> {
    const cursor = this.cursor(options);
    return new Scan<K, [K, V]>(cursor, this.#engine.clock, () => [cursor.key, cursor.value]);
  }

  /** Like `entries`, for keys only. Values are not decoded. */
  keys(options: ScanOptions<K> = {}): Scan<K, K> {
    const cursor = this.cursor(options);
    return new Scan<K, K>(cursor, this.#engine.clock, () => cursor.key);
  }

  values(options: ScanOptions<K> = {}): Scan<K, V> {
    const cursor = this.cursor(options);
    return new Scan<K, V>(cursor, this.#engine.clock, () => cursor.value);
  }

  /** Opens a cursor over the range, which can read without copying. The caller must close it. */
  cursor(options: ScanOptions<K> = {}): Cursor<K, V> {
    checkScan(options);
    checkSignalAndProgress(options);
    const limit = limitOf(options);
    const place = {
      engine: this.#engine,
      bucket: this.name,
      keys: this.#keys,
      values: this.#values,
      prefix: this.#prefix,
      timeMs: this.#moment?.timeMs ?? this.#engine.timeMs,
      snapshot: this.#moment,
    };
    const iterator = this.#iterator(spanOf(options, this.#keys), options.reverse === true);
    return new Cursor(place, iterator, limit, options.signal);
  }

  /** Counts the keys in the range as of this call, by scanning all of them. */
  async count(options: ScanOptions<K> = {}): Promise<number> {
    let count = 0;
    for await (const _none of new Scan(this.cursor(options), this.#engine.clock, () => null)) count++;
    return count;
  }

  /**
   * Estimates the table bytes of a key range from the tables' indexes, in whole blocks of 4 KiB. Memtables do not count.
   * Deleted and overwritten keys count until they are compacted.
   */
  approximateBytes(bounds: Bounds<K> = {}): number {
    this.#engine.assertOpen();
    checkBounds(bounds);
    const { gte, lt } = this.#storeRange(spanOf(bounds, this.#keys));
    return this.#engine.store.approximateBytes(gte, lt);
  }

  /** Sets a key. @throws LimitError when the key or the value is too long. */
  put(key: K, value: V, options: PutOptions = {}): Promise<void> {
    return new Promise((resolve, reject) => {
      checkOptions('put', options);
      const { ttlMs, durability = 'sync' } = options;
      const request: PointWrite =
        ttlMs === undefined
          ? { type: 'set', bucket: this.name, key: this.keyBytes(key), value: this.valueBytes(value) }
          : this.#conditional(key, value, ttlMs, { type: 'always' });
      this.#engine.write(request, this.#writable(durability), (outcome) => {
        const refusal = refusalOf(outcome);
        if (refusal === null) resolve();
        else reject(refusal);
      });
    });
  }

  /** Writes if the condition holds, and returns whether it did. */
  async putIf(key: K, value: V, condition: If<V>, options: PutOptions = {}): Promise<boolean> {
    checkOptions('putIf', options);
    const request = this.#conditional(key, value, options.ttlMs, this.#conditionOf(condition));
    const result = await this.#write({ ...request, answer: 'flag' }, options);
    return result.type === 'count' && result.count === 1;
  }

  /** Deletes a key, and returns whether it existed. */
  async delete(key: K, options: WriteOptions = {}): Promise<boolean> {
    checkOptions('delete', options);
    const request: PointWrite = { type: 'delete', bucket: this.name, keys: [this.keyBytes(key)] };
    const result = await this.#write(request, options);
    return result.type === 'count' && result.count === 1;
  }

  /** Atomically deletes all keys within the bounds. It writes one range tombstone, however many keys there are. */
  async deleteRange(bounds: Bounds<K> = {}, options: WriteOptions = {}): Promise<void> {
    checkOptions('deleteRange', options);
    checkDeletedRange(bounds);
    const { limit, reverse } = bounds as Range<K>;
    if (limit !== undefined || reverse !== undefined) {
      throw new EnvelopeError('INVALID', 'deleteRange takes neither limit nor reverse: clear does');
    }
    await this.#deleteSpan(spanOf(bounds, this.#keys), options);
  }

  /**
   * Like `deleteRange`, but takes a limit and counts the keys. It deletes a thousand keys per atomic write, so a crash or an
   * abort may leave some. Keys written into the range meanwhile may be deleted too.
   * @returns the number of deleted keys.
   */
  async clear(range: Range<K> = {}, options: ClearOptions = {}): Promise<number> {
    checkOptions('clear', options);
    checkDeletedRange(range);
    checkSignalAndProgress(options);
    const { signal, onProgress, durability = 'sync' } = options;
    const limit = limitOf(range);
    this.#writable(durability);
    let span = copySpan(spanOf(range, this.#keys));
    // Wait for queued earlier writes, whose keys the scan would otherwise miss.
    await new Promise<void>((resolve, reject) => {
      this.#engine.afterWrites((error) => (error === null ? resolve() : reject(error)));
    });
    let keys = 0;
    while (keys < limit) {
      signal?.throwIfAborted();
      const found = this.#extent(span, range.reverse === true, Math.min(limit - keys, CLEAR_KEYS));
      if (found === null) {
        // The range may be empty only through deletions that are still in flight.
        await new Promise<Result>((resolve, reject) => {
          this.#engine.awaitLog(durability, (outcome) => settle(outcome, resolve, reject));
        });
        break;
      }
      await this.#deleteSpan(found.span, options);
      keys += found.count;
      onProgress?.({ keys });
      const { from, to } = found.span;
      span = range.reverse === true ? { from: span.from, to: from } : { from: to, to: span.to };
    }
    return keys;
  }

  #findValue(key: K): StoredValue | null {
    const found = this.#find(key);
    if (found === null || !isServerType(found)) return found;
    return this.#engine.joined(found, this.#moment) ?? refuseServerType(found, this.name, this.keyBytes(key));
  }

  #find(key: K): StoredValue | null {
    const prefixBytes = this.#prefix.length;
    const bytes = this.keyBytes(key);
    const { length } = bytes;
    let name = this.#lookupKey;
    if (name.length !== prefixBytes + length) {
      name = new Uint8Array(prefixBytes + length);
      name.set(this.#prefix);
      this.#lookupKey = name;
    }
    // For short keys, a loop is faster than `set`.
    for (let at = 0; at < length; at++) name[prefixBytes + at] = bytes[at];
    return this.#engine.find(name, this.#moment);
  }

  #iterator(span: KeySpan, reverse: boolean): StoreIterator {
    const { gte, lt } = this.#storeRange(span);
    return this.#engine.iterator({ gte, lt, reverse, values: 'live' }, this.#moment);
  }

  #storeRange({ from, to }: KeySpan): { readonly gte: Uint8Array; readonly lt: Uint8Array } {
    return {
      gte: concatBytes([this.#prefix, from]),
      lt: to === null ? this.#end : concatBytes([this.#prefix, to]),
    };
  }

  /** Counts up to `keysMax` live keys of the span, and returns the range that they cover. Null if there are none. */
  #extent(
    span: KeySpan,
    reverse: boolean,
    keysMax: number,
  ): {
    readonly count: number;
    readonly span: { readonly from: Uint8Array; readonly to: Uint8Array };
  } | null {
    const { timeMs } = this.#engine;
    const prefixBytes = this.#prefix.length;
    const iterator = this.#iterator(span, reverse);
    let count = 0;
    let first: Uint8Array | null = null;
    let last: Uint8Array | null = null;
    try {
      while (count < keysMax && iterator.next()) {
        if (live(iterator.peek(), timeMs) === null) {
          iterator.leaveOut();
          continue;
        }
        count++;
        last = iterator.key().slice(prefixBytes);
        first ??= last;
      }
    } finally {
      iterator.close();
    }
    if (first === null || last === null) return null;
    const [low, high] = reverse ? [last, first] : [first, last];
    return { count, span: { from: low, to: keyAfter(high) } };
  }

  async #deleteSpan(span: KeySpan, options: WriteOptions): Promise<void> {
    if (isEmpty(span)) return;
    const { durability = 'sync' } = options;
    const request = { type: 'delete-range', bucket: this.name, ...span } as const;
    await written(this.#engine, request, this.#writable(durability));
  }

  #conditional(
    key: K,
    value: V,
    ttlMs: number | undefined,
    condition: Condition,
  ): PointWrite & { type: 'set-if' } {
    return {
      type: 'set-if',
      bucket: this.name,
      key: this.keyBytes(key),
      value: this.valueBytes(value),
      condition,
      expiry: ttlMs === undefined ? { type: 'never' } : { type: 'after', ms: checkedTtlMs(ttlMs) },
      answer: 'status',
    };
  }

  #conditionOf(condition: If<V>): Condition {
    checkCondition(condition);
    return condition.type === 'value'
      ? { type: 'value', value: this.valueBytes(condition.value) }
      : condition;
  }

  /** @throws EnvelopeError `INVALID` unless `bucket` is a writable bucket of this engine. */
  static checkWritable(bucket: unknown, engine: Engine): void {
    if (!(bucket instanceof Bucket)) {
      throw new EnvelopeError(
        'INVALID',
        `a bucket is what \`Database.bucket\` gives, not ${describeValue(bucket)}`,
      );
    }
    if (bucket.#moment !== null) throw snapshotError();
    if (bucket.#engine === engine) return;
    throw new EnvelopeError('INVALID', `the bucket '${bucket.name}' is of another store`);
  }

  /** Encodes and copies a condition for `Batch.check`. @throws as `putIf` */
  static checkOf<K, V>(bucket: Bucket<K, V>, key: K, condition: If<V>): Check {
    const own = bucket.#conditionOf(condition);
    return {
      key: concatBytes([bucket.#prefix, bucket.keyBytes(key)]),
      condition: own.type === 'value' ? { type: 'value', value: new Uint8Array(own.value) } : { ...own },
    };
  }

  static collectionKeyOf<K, V>(bucket: Bucket<K, V>, key: K): CollectionKey<K, V> {
    return bucket.collectionKey(key);
  }

  static encodingsOf<K, V>(
    bucket: Bucket<K, V>,
  ): { readonly keys: Encoding<K>; readonly values: Encoding<V> } {
    return { keys: bucket.#keys, values: bucket.#values };
  }

  /** Encodes a key. @throws LimitError */
  keyBytes(key: K): Uint8Array {
    const bytes = this.#keys.encode(key);
    if (bytes.length <= KEY_BYTES_MAX) return bytes;
    throw new LimitError(
      'keyBytes',
      `a key has ${KEY_BYTES_MAX} bytes at most; this one has ${bytes.length}`,
    );
  }

  /** Encodes a value. @throws LimitError */
  valueBytes(value: V): Uint8Array {
    const bytes = this.#values.encode(value);
    if (bytes.length <= VALUE_BYTES_MAX) return bytes;
    throw new LimitError(
      'valueBytes',
      `a value has ${VALUE_BYTES_MAX} bytes at most; this one has ${bytes.length}`,
    );
  }

  protected override collectionKey(key: K): CollectionKey<K, V> {
    const place = { engine: this.#engine, bucket: this.name, keys: this.#keys, values: this.#values };
    const write = (request: PointWrite, options: WriteOptions) => this.#write(request, options);
    return new CollectionKey({ ...place, moment: this.#moment, write }, this.keyBytes(key));
  }

  async #write(request: PointWrite, { durability = 'sync' }: WriteOptions): Promise<Result> {
    return await written(this.#engine, request, this.#writable(durability));
  }

  /** @throws EnvelopeError `INVALID` for a snapshot's bucket or an unknown durability. */
  #writable(durability: Durability): Durability {
    if (this.#moment !== null) throw snapshotError();
    return checkedDurability(durability);
  }
}

function snapshotError(): EnvelopeError {
  return new EnvelopeError('INVALID', 'a snapshot is not written to');
}

/** `Engine.write` as a promise. @throws EnvelopeError when the write is refused. */
export function written(engine: Engine, request: Write, durability: Durability): Promise<Result> {
  return new Promise((resolve, reject) => {
    engine.write(request, durability, (outcome) => settle(outcome, resolve, reject));
  });
}

/** Runs `decide` after all earlier writes, executes the write that it returns, and resolves with the result. */
export function decided(
  engine: Engine,
  decide: Decide,
  durability: Durability,
  heldBytes = 0,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    engine.writeDecided(decide, durability, (outcome) => settle(outcome, resolve, reject), heldBytes);
  });
}

function settle(
  outcome: Outcome<Result>,
  resolve: (result: Result) => void,
  reject: (error: Error) => void,
): void {
  const refusal = refusalOf(outcome);
  if (refusal !== null) reject(refusal);
  else if (outcome.ok) resolve(outcome.value);
}

/** The error of a failed or refused write; null on success. */
function refusalOf(outcome: Outcome<Result>): Error | null {
  if (!outcome.ok) return outcome.error;
  return outcome.value.type === 'error' ? new EnvelopeError('REFUSED', outcome.value.message) : null;
}
