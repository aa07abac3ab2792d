/**
 * The embedded store's public API. Reads are synchronous. A write returns a promise that resolves when the write is durable.
 * Only one process at a time can open a directory.
 */

import { checkDirectory, checkSignalAndProgress } from '../base/arguments.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import {
  type BucketOptions,
  encodingsOf,
  type JsonOptions,
  type KeysOrValues,
  type TypeOf,
  type ValueEncoding,
} from '../codec/encoding.ts';
import { assertComplete, shardOfPath } from '../directory/paths.ts';
import type { Timer } from '../io/clock.ts';
import type { Disk } from '../io/disk.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { NodeLogger } from '../io/node/logger.ts';
import type { PageCacheStatistics } from '../io/node/page_cache.ts';
import { takesStrings } from '../kinds/search/write/only_documents.ts';
import { DEFAULT_BUCKET } from '../kv/requests/request.ts';
import type { ReadSnapshot } from '../lsm/read_snapshot.ts';
import { Batch } from './batch.ts';
import { Bucket, type BucketReader, type WriteOptions, written } from './bucket.ts';
import { bucketNames } from './bucket_names.ts';
import { type Backup, type BackupOptions, type Checkpoint, Copies } from './checkpoint.ts';
import { checkBucketName, checkOptions } from './checks.ts';
import type { CollectionKey } from './collection_key.ts';
import type { DatabaseStatistics } from './database_statistics.ts';
import { Engine } from './engine.ts';
import type { EngineOptions } from './engine_options.ts';
import { idleClock } from './idle_clock.ts';
import type { Moment } from './moment.ts';
import { checkOpenOptions, type OpenOptions } from './open_options.ts';
import { type SearchHost, SearchIndex } from './search_index.ts';
import { SearchTicks } from './search_ticks.ts';
import { type Held, type Site, siteOf } from './site.ts';
import { Bitmap } from './sketches/bitmap.ts';
import { BloomFilter, CuckooFilter } from './sketches/filters.ts';
import { CountMinSketch, TDigest, TopK } from './sketches/summaries.ts';
import { TimeSeries } from './sketches/time_series.ts';
import { Suggestions } from './suggestions.ts';
import { type Synchronous, type Transaction, transact } from './transaction.ts';
import { Turns } from './turns.ts';
import { VectorReads } from './vector_reads.ts';
import { Vectors, type VectorsOptions } from './vectors.ts';

const BUFFERED_MS = 100;
const PROGRESS_MS = 100;

export interface CompactOptions {
  /** Aborts the compaction. */
  readonly signal?: Signal;
  /** Called every 100 ms with the compaction's input size and approximate progress. */
  readonly onProgress?: (progress: { readonly inputBytes: number; readonly doneBytes: number }) => void;
}

/**
 * Opens the store in a directory, which is created if it is missing. A relative path is resolved once, at this call.
 * @throws EnvelopeError `LOCKED` (names the holding process), `MISSING`, `EXISTS`, `NODE` (the directory belongs to a
 * cluster node) or `INVALID` (names the wrong option); CorruptionError; DiskError
 */
export async function open(path: string, options: OpenOptions = {}): Promise<Database> {
  checkDirectory(path);
  checkOpenOptions(options);
  const site = siteOf(options.seams);
  const { disk } = site;
  const directory = site.pathOf(path);
  const { createIfMissing = true, errorIfExists = false } = options;
  if (!createIfMissing && !holdsStore(disk, directory)) {
    throw new EnvelopeError('MISSING', `a store in ${directory} does not exist, and none is to be made`);
  }
  assertNoNode(disk, directory);
  disk.makeDirectory(directory);
  const held = site.hold(directory, options);
  let engine: Engine;
  try {
    assertComplete(disk, directory);
    if (errorIfExists && holdsStore(disk, directory)) {
      throw new EnvelopeError('EXISTS', `a store in ${directory} exists, and a new one is wanted`);
    }
    engine = await openEngine(engineOptionsOf(site, held, directory, options));
  } catch (error) {
    held.release();
    throw error;
  }
  const database = new Database(engine, site, held);
  // The indexes of a store that was a server's take only documents, and no value that is put here is one.
  if (!takesStrings(engine.machine.state.catalogue))
    await written(engine, { type: 'tick', indexedJson: 'strings' }, 'buffered').catch(
      async (error: unknown) => {
        await database.close().catch(() => {});
        throw error;
      },
    );
  return database;
}

function engineOptionsOf(
  { disk, clock }: Site,
  held: Held,
  directory: string,
  options: OpenOptions,
): EngineOptions {
  const { segmentBytes, whenFull, diskReserveBytes } = options;
  const { bufferedMs = BUFFERED_MS, tuning = {}, logLevel = 'silent' } = options;
  return {
    disk: held.disk,
    directory,
    clock,
    idleClock: clock instanceof NodeClock ? idleClock : clock,
    logger: new NodeLogger({ level: logLevel, wallMs: () => clock.wallMs() }),
    bufferedMs,
    diskSpace: () => disk.space?.(directory) ?? null,
    diskReserveBytes,
    whenFull,
    ...(segmentBytes === undefined ? {} : { segmentBytes }),
    store: { runBuilder: held.runBuilder, ...tuning },
    vectors: { workers: held.workers },
    compressions: nodeCompressions,
  };
}

/** Whether the directory holds a store, even one whose creation was interrupted. */
function holdsStore(disk: Disk, directory: string): boolean {
  return ['log', 'tables'].some((part) => disk.exists(`${directory}/${part}`));
}

/**
 * Rejects a directory with shards, whose keys would be missing, and a cluster node's: entries appended locally would be
 * mistaken for the replicated ones of the same index and term.
 * @throws EnvelopeError `NODE`
 */
function assertNoNode(disk: Disk, directory: string): void {
  const names = holdsStore(disk, directory) ? disk.list(directory) : [];
  if (names.some((name) => shardOfPath(name) !== null && disk.exists(`${directory}/${name}/tables`))) {
    const advice = 'only a server opens them; envelopedb restore --as server makes one of a backup';
    throw new EnvelopeError('NODE', `${directory} has shards: ${advice}`);
  }
  if (!['vote-a', 'vote-b'].some((name) => disk.exists(`${directory}/${name}`))) return;
  throw new EnvelopeError(
    'NODE',
    `${directory} is that of a node, with a term and a vote: envelopedb repair --as store makes a store of it`,
  );
}

function openEngine(options: EngineOptions): Promise<Engine> {
  return new Promise((resolve, reject) => {
    Engine.open(options, (outcome) => {
      if (outcome.ok) resolve(outcome.value);
      else reject(outcome.error);
    });
  });
}

export class Database {
  readonly #engine: Engine;
  readonly #site: Site;
  readonly #held: Held;
  readonly #copies: Copies;
  readonly #vectorReads: VectorReads;
  readonly #search: SearchHost;
  #closing: Promise<void> | null = null;

  /** Use `open`. */
  constructor(engine: Engine, site: Site, held: Held) {
    this.#engine = engine;
    this.#copies = new Copies(engine, site);
    this.#vectorReads = new VectorReads(engine);
    this.#search = { engine, reads: this.#vectorReads, ticks: new SearchTicks(engine) };
    engine.onLogWrite = () => this.#search.ticks.review();
    this.#site = site;
    this.#held = held;
  }

  /** For the Level adapter, whose loops yield by the store's clock. */
  static turnsOf(database: Database): Turns {
    return new Turns(database.#engine.clock);
  }

  /** A handle to a bucket with JSON values of type `T`. The type is not checked at run time. */
  bucket<T extends KeysOrValues = 'utf8', _V extends ValueEncoding = 'utf8'>(
    name: string,
    options: JsonOptions<T>,
  ): Bucket<string, T>;
  /** A handle to a bucket, which need not exist. Keys and values are strings by default. */
  bucket<K extends KeysOrValues = 'utf8', V extends ValueEncoding = 'utf8'>(
    name?: string,
    options?: BucketOptions<K, V>,
  ): Bucket<TypeOf<K>, TypeOf<V>>;
  bucket(name: string = DEFAULT_BUCKET, options: BucketOptions<unknown, ValueEncoding> = {}): unknown {
    return bucketOf(this.#engine, name, options, null);
  }

  /**
   * The names of the non-empty buckets, in byte order. Costs one seek per bucket, plus skipping its leading expired keys.
   * @throws CorruptionError, DiskError; EnvelopeError `CLOSED`
   */
  bucketNames(): string[] {
    const snapshot = this.snapshot();
    try {
      return snapshot.bucketNames();
    } finally {
      snapshot.release();
    }
  }

  /**
   * A handle to a vector set, which need not exist, with attributes of the type `A`; see docs/vectors.md.
   * @throws EnvelopeError `INVALID` when the set exists with other settings.
   */
  vectors<A = unknown>(name: string, options: VectorsOptions): Vectors<A> {
    return new Vectors(this.#engine, this.#vectorReads, name, options);
  }

  /** A handle to a search index over the bucket's JSON values, which need not exist. */
  searchIndex<K, V>(
    bucket: Bucket<K, V>,
    name: string,
    options?: { readonly on?: 'json' },
  ): SearchIndex<K, V>;
  /** A handle to a search index over the bucket's hashes, which need not exist. */
  searchIndex<K, V>(
    bucket: Bucket<K, V>,
    name: string,
    options: { readonly on: 'hash' },
  ): SearchIndex<K, Map<K, V>>;
  searchIndex<K>(bucket: Bucket<K, unknown>, name: string, options = {}): SearchIndex<K> {
    return new SearchIndex(this.#search, bucket, name, options);
  }

  /** The names of the bucket's search indexes, sorted. */
  searchIndexNames<K, V>(bucket: Bucket<K, V>): string[] {
    return SearchIndex.namesIn(this.#search, bucket);
  }

  /** A handle to the dictionary of suggestions under a key, which need not exist. */
  suggestions<K, V>(bucket: Bucket<K, V>, key: K): Suggestions<V> {
    return new Suggestions(this.#keyIn(bucket, key) as CollectionKey<unknown, V>);
  }

  /** A handle to the Bloom filter under a key, which need not exist. */
  bloomFilter<K, V>(bucket: Bucket<K, V>, key: K): BloomFilter<V> {
    return new BloomFilter(this.#keyIn(bucket, key) as CollectionKey<unknown, V>);
  }

  /** A handle to the cuckoo filter under a key, which need not exist. */
  cuckooFilter<K, V>(bucket: Bucket<K, V>, key: K): CuckooFilter<V> {
    return new CuckooFilter(this.#keyIn(bucket, key) as CollectionKey<unknown, V>);
  }

  /** A handle to the count-min sketch under a key, which need not exist. */
  countMinSketch<K, V>(bucket: Bucket<K, V>, key: K): CountMinSketch<K, V> {
    return new CountMinSketch(this.#keyIn(bucket, key));
  }

  /** A handle to the top-k list under a key, which need not exist. */
  topK<K, V>(bucket: Bucket<K, V>, key: K): TopK<V> {
    return new TopK(this.#keyIn(bucket, key) as CollectionKey<unknown, V>);
  }

  /** A handle to the t-digest under a key, which need not exist. */
  tDigest<K, V>(bucket: Bucket<K, V>, key: K): TDigest<K> {
    return new TDigest(this.#keyIn(bucket, key) as CollectionKey<K, unknown>);
  }

  /** A handle to the time series under a key, which need not exist. */
  timeSeries<K, V>(bucket: Bucket<K, V>, key: K): TimeSeries<K> {
    return new TimeSeries(this.#keyIn(bucket, key) as CollectionKey<K, unknown>);
  }

  /** A handle to the bitmap under a key, which need not exist. */
  bitmap<K, V>(bucket: Bucket<K, V>, key: K): Bitmap<K> {
    return new Bitmap(this.#keyIn(bucket, key) as CollectionKey<K, unknown>);
  }

  #keyIn<K, V>(bucket: Bucket<K, V>, key: K): CollectionKey<K, V> {
    Bucket.checkWritable(bucket, this.#engine);
    return Bucket.collectionKeyOf(bucket, key);
  }

  /** Creates a batch of writes that are applied atomically. */
  batch(): Batch {
    return new Batch(this.#engine);
  }

  /**
   * Runs a serializable transaction. `work` is called exactly once, after all earlier writes, and no other write intervenes.
   * Its writes are atomic. It must be synchronous, and may write only through `txn`.
   * @returns the result of `work`, once the transaction is durable.
   * @throws any error of `work`, in which case nothing is written.
   */
  transact<T>(work: (txn: Transaction) => Synchronous<T>, options: WriteOptions = {}): Promise<T> {
    return transact(this.#engine, work, options);
  }

  /** Takes a snapshot for consistent reads. Release it, or compaction keeps the old versions that it sees. */
  snapshot(): Snapshot {
    const moment = this.#engine.moment();
    if (this.#site.isReal) forgotten.register(moment, moment.view, moment);
    return new Snapshot(this.#engine, moment);
  }

  /** True until `close` is called. */
  get isOpen(): boolean {
    return this.#closing === null;
  }

  /** The write or sync error that made the store refuse all writes, or null. */
  get failure(): Error | null {
    return this.#engine.failure;
  }

  /**
   * The error that currently blocks writing (full disk, quota, or no file descriptors), or null. The store retries every
   * second, and reads keep working. Writes wait if the log is blocked or the memtables are full. Beyond 64 MiB of waiting
   * writes, they fail with `NO_SPACE`. While the disk's reserve lasts, deletions pass: see `OpenOptions.whenFull`.
   */
  get outOfSpace(): Error | null {
    return this.#engine.outOfSpace;
  }

  /** Counts, sizes and rates: see `DatabaseStatistics`. Costs some microseconds for each table. */
  stats(): DatabaseStatistics {
    return this.#engine.statistics();
  }

  /** Statistics of the page cache, or null unless `pageCacheBytes` was set. */
  pageCacheStatistics(): PageCacheStatistics | null {
    return this.#held.pageCache?.statistics() ?? null;
  }

  /** Flushes all earlier writes to tables, including writes whose promises are still pending. */
  flush(): Promise<void> {
    return settled((done) => this.#engine.flush(done));
  }

  /**
   * Compacts all tables, dropping deleted, overwritten and expired data. The store keeps serving meanwhile.
   * @throws The signal's reason or an error of `onProgress`, after discarding the partial output; CorruptionError; DiskError;
   * EnvelopeError `NO_SPACE` if the output would not fit
   */
  async compact(options: CompactOptions = {}): Promise<void> {
    checkOptions('compact', options);
    checkSignalAndProgress(options);
    const { signal, onProgress } = options;
    if (this.#search.ticks.hasIndexes) await this.#search.ticks.sweep(signal);
    signal?.throwIfAborted();
    let stop: (error: Error) => void = () => {};
    const { clock } = this.#engine;
    const tell = (): void => {
      timer = clock.after(PROGRESS_MS, tell);
      try {
        this.#reportProgress(onProgress);
      } catch (error) {
        stop(toError(error));
      }
    };
    const onAbort = (): void => stop(new EnvelopeError('ABORTED', 'the merge was given up'));
    let timer: Timer | null = onProgress === undefined ? null : clock.after(PROGRESS_MS, tell);
    try {
      await settled((done) => {
        stop = this.#engine.compact(done);
        signal?.addEventListener('abort', onAbort);
      });
    } catch (error) {
      if (error instanceof EnvelopeError && error.code === 'ABORTED') signal?.throwIfAborted();
      throw error;
    } finally {
      signal?.removeEventListener('abort', onAbort);
      timer?.cancel();
    }
  }

  #reportProgress(onProgress: CompactOptions['onProgress']): void {
    const { compaction } = this.#engine.store;
    if (compaction?.isOfAll === true) onProgress?.(compaction);
  }

  /**
   * Creates a copy of the current state, including buffered writes, while writes continue. Tables are hard-linked, so this
   * takes milliseconds. They are copied where linking fails, as on another file system. `directory` must be missing or
   * empty. After a crash the copy is either complete or absent.
   * @throws EnvelopeError `EXISTS`, `INVALID` (`directory` is inside the store), `LOCKED` (the same copy is already
   * running), `CLOSED`, `FAILED`; DiskError
   */
  checkpoint(directory: string): Promise<Checkpoint> {
    return this.#copies.checkpoint(directory);
  }

  /**
   * Like `checkpoint`, but copies every byte and verifies every checksum of the copy. Tables that compaction replaces stay
   * on disk until it ends.
   * @throws also the signal's reason, or a CorruptionError that names the damaged file. No backup is left then.
   */
  backup(directory: string, options: BackupOptions = {}): Promise<Backup> {
    return this.#copies.backup(directory, options);
  }

  /**
   * Syncs all earlier writes, including buffered and queued ones, flushes for up to 5 s, and unlocks the directory. Writes
   * that wait for disk space fail with `CLOSED`. Running checkpoints and backups fail. Idempotent.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const copies = this.#copies.end();
    try {
      await settled((done) => this.#engine.close(done));
    } finally {
      this.#vectorReads.end();
      await copies;
      this.#held.release();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Releases snapshots that were garbage-collected without `release`. They would otherwise pin old versions for ever. */
const forgotten = new FinalizationRegistry<ReadSnapshot>((view) => view.release());

/** A consistent read-only view of the store. Without `release`, it lasts until it is garbage-collected. */
export class Snapshot {
  readonly #engine: Engine;
  readonly #moment: Moment;

  constructor(engine: Engine, moment: Moment) {
    this.#engine = engine;
    this.#moment = moment;
  }

  // The type parameters match `Database.bucket`, so that code can call `bucket` on a `Database | Snapshot`.
  bucket<K extends KeysOrValues = 'utf8', V extends ValueEncoding = 'utf8'>(
    name: string = DEFAULT_BUCKET,
    options: BucketOptions<K, V> = {},
  ): BucketReader<TypeOf<K>, TypeOf<V>> {
    return bucketOf(this.#engine, name, options, this.#moment);
  }

  /** Like `Database.bucketNames`, at the time of the snapshot. */
  bucketNames(): string[] {
    return bucketNames(this.#engine, this.#moment);
  }

  /** Releases the snapshot. Idempotent. */
  release(): void {
    forgotten.unregister(this.#moment);
    this.#moment.view.release();
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

function bucketOf<K, V extends ValueEncoding>(
  engine: Engine,
  name: string,
  options: BucketOptions<K, V>,
  moment: Moment | null,
): Bucket<TypeOf<K>, TypeOf<V>> {
  checkBucketName(name);
  const { keys, values } = encodingsOf(options);
  return new Bucket(engine, name, keys, values, moment);
}

function settled(task: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    task((error) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
}
