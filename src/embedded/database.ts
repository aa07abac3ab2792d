/**
 * An embedded store: `open` one in a directory of this process. Reads are synchronous; a write is a promise that is
 * fulfilled when the write is durable. One process at a time opens a directory.
 */

import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { checkDirectory, checkFields, checkLongWork, checkObject } from '../base/arguments.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { type DirectoryLock, lockDirectory } from '../io/node/directory_lock.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { attempt } from '../io/node/disk_error.ts';
import { GuardedDisk } from '../io/node/guarded_disk.ts';
import { localPath } from '../io/node/local_path.ts';
import { NodeLogger } from '../io/node/logger.ts';
import type { PageCache, PageCacheStatistics } from '../io/node/page_cache.ts';
import { clearInterval, setInterval } from '../io/node/timers.ts';
import { DEFAULT_BUCKET } from '../kv/request.ts';
import type { ReadSnapshot } from '../lsm/read_snapshot.ts';
import { ThreadRunBuilder } from '../threads/thread_run_builder.ts';
import { VectorThreads } from '../threads/vector_threads.ts';
import { assertComplete } from './backup/paths.ts';
import { Batch } from './batch.ts';
import { Bucket, type BucketReader, type WriteOptions } from './bucket.ts';
import { bucketNames } from './bucket_names.ts';
import { type Backup, type BackupOptions, type Checkpoint, Copies } from './checkpoint.ts';
import { checkBucketName, checkOptions } from './checks.ts';
import type { DatabaseStatistics } from './database_statistics.ts';
import { type Encoding, encodingOf, type KeyEncoding, type TypeOf, type ValueEncoding } from './encoding.ts';
import { Engine, type EngineOptions, type Moment } from './engine.ts';
import { idleClock } from './idle_clock.ts';
import { checkOpenOptions, type OpenOptions } from './open_options.ts';
import { type Synchronous, type Transaction, transact } from './transaction.ts';
import { VectorReads } from './vector_reads.ts';
import { Vectors, type VectorsOptions } from './vectors.ts';

const BUFFERED_MS = 100;
const PROGRESS_MS = 100;

export interface CompactOptions {
  /** Gives the merge up. */
  readonly signal?: Signal;
  /** Told every tenth of a second while tables are merged: how many bytes of them, and about how many are done. */
  readonly onProgress?: (progress: { readonly inputBytes: number; readonly doneBytes: number }) => void;
}

export interface BucketOptions<K, V extends ValueEncoding> {
  readonly keys?: K;
  readonly values?: V;
}

/** What may be given as the first type of `bucket`: the encoding of its keys, or the type of its values. */
export type KeysOrValues = KeyEncoding | object | number | boolean | null;

/** Of `bucket<T>(name, { values: 'json' })`; never when the type is an encoding. */
export type JsonOptions<T> = [T] extends [KeyEncoding]
  ? never
  : BucketOptions<'utf8', 'json'> & { readonly values: 'json' };

/**
 * Opens the store in a directory, which is made if it is missing. A relative path is that of the directory in which the
 * process is at the call, wherever it goes later.
 * @throws EnvelopeError `LOCKED` that names the process which holds it, `MISSING`, `EXISTS`, `NODE` of a directory that is a
 * node's, `INVALID` that names an option and what it may be; CorruptionError; DiskError
 */
export async function open(path: string, options: OpenOptions = {}): Promise<Database> {
  checkDirectory(path);
  checkOpenOptions(options);
  const directory = localPath(path);
  const { createIfMissing = true, errorIfExists = false } = options;
  if (!createIfMissing && !holdsStore(directory)) {
    throw new EnvelopeError('MISSING', `a store in ${directory} does not exist, and none is to be made`);
  }
  assertNoNode(directory);
  attempt('mkdir', directory, () => mkdirSync(directory, { recursive: true }));
  const lock = lockDirectory(directory);
  try {
    assertComplete({ exists: existsSync }, directory);
    if (errorIfExists && holdsStore(directory)) {
      throw new EnvelopeError('EXISTS', `a store in ${directory} exists, and a new one is wanted`);
    }
    return await openLocked(directory, options, lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}

async function openLocked(directory: string, options: OpenOptions, lock: DirectoryLock): Promise<Database> {
  const { pageCacheBytes, segmentBytes } = options;
  const { bufferedMs = BUFFERED_MS, tuning = {}, logLevel = 'silent', background = 'thread' } = options;
  const reads = pageCacheBytes === undefined ? 'auto' : 'direct';
  const thread = background === 'thread' ? new ThreadRunBuilder(reads) : null;
  const workers = background === 'thread' ? new VectorThreads(options.vectorThreads) : undefined;
  const disk = new NodeDisk(pageCacheBytes === undefined ? { reads } : { reads, pageCacheBytes });
  const engine = await openEngine({
    disk: new GuardedDisk(disk, lock),
    directory,
    clock: new NodeClock(),
    idleClock,
    logger: new NodeLogger({ level: logLevel }),
    bufferedMs,
    ...(segmentBytes === undefined ? {} : { segmentBytes }),
    store: { runBuilder: thread, ...tuning },
    vectors: { workers },
    compressions: nodeCompressions,
  }).catch((error: unknown) => {
    void thread?.close();
    throw error;
  });
  return new Database(engine, disk.pageCache, () => {
    void thread?.close();
    workers?.close();
    lock.release();
  });
}

/** Whether anything of a store is there, also of one that a crash has cut short. */
function holdsStore(directory: string): boolean {
  return ['log', 'tables'].some((part) => existsSync(join(directory, part)));
}

/**
 * A node's log is in part what others have, by index and term: an entry of this process in it would be taken for theirs.
 * @throws EnvelopeError `NODE`
 */
function assertNoNode(directory: string): void {
  if (!['vote-a', 'vote-b'].some((name) => existsSync(join(directory, name)))) return;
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
  readonly #pageCache: PageCache | null;
  readonly #onClosed: () => void;
  readonly #copies: Copies;
  readonly #vectorReads: VectorReads;
  #closing: Promise<void> | null = null;

  /** For `open`. */
  constructor(engine: Engine, pageCache: PageCache | null, onClosed: () => void) {
    this.#engine = engine;
    this.#copies = new Copies(engine);
    this.#vectorReads = new VectorReads(engine);
    this.#pageCache = pageCache;
    this.#onClosed = onClosed;
  }

  /** A handle to a bucket whose values are JSON of the type `T`; nothing checks that what is read is a `T`. */
  bucket<T extends KeysOrValues = 'utf8', _V extends ValueEncoding = 'utf8'>(
    name: string,
    options: JsonOptions<T>,
  ): Bucket<string, T>;
  /** A handle to a bucket, which need not exist: keys and values are texts unless said otherwise. */
  bucket<K extends KeysOrValues = 'utf8', V extends ValueEncoding = 'utf8'>(
    name?: string,
    options?: BucketOptions<K, V>,
  ): Bucket<TypeOf<K>, TypeOf<V>>;
  bucket(name: string = DEFAULT_BUCKET, options: BucketOptions<unknown, ValueEncoding> = {}): unknown {
    return bucketOf(this.#engine, name, options, null);
  }

  /**
   * The names of the buckets that hold a key now, in the order of their bytes. Costs a search for each of them, and a look at
   * those of their first keys that have expired.
   * @throws CorruptionError, DiskError when it cannot be told; EnvelopeError `CLOSED`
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

  /** Gathers writes that take effect together or not at all. */
  batch(): Batch {
    return new Batch(this.#engine);
  }

  /**
   * Reads, decides and writes as one: `work` is called when all writes that were called before have been carried out, no other
   * write comes between what it reads and what it writes, and all that it writes takes effect, or nothing. It is called once:
   * there are no conflicts. It is synchronous, and may do the same as any other function, but for writing around `txn`.
   * @returns what `work` returns, when that is durable.
   * @throws what `work` throws; then nothing is written.
   */
  transact<T>(work: (txn: Transaction) => Synchronous<T>, options: WriteOptions = {}): Promise<T> {
    return transact(this.#engine, work, options);
  }

  /** The state of now, for reads that belong together; release it, or compaction keeps what it sees. */
  snapshot(): Snapshot {
    const moment = this.#engine.moment();
    forgotten.register(moment, moment.view, moment);
    return new Snapshot(this.#engine, moment);
  }

  /** Until `close` is called. */
  get isOpen(): boolean {
    return this.#closing === null;
  }

  /** Why writes are refused, although the store is open: a sync or a write of its files has failed. */
  get failure(): Error | null {
    return this.#engine.failure;
  }

  /**
   * Why the log or tables cannot be written at present: the disk is full, or a quota reached, or no file can be opened. It is
   * tried again each second; until then all is readable and writes wait, those for the log at once, those for tables when
   * memtables have no room. 64 MiB of them may wait: what is more fails with `NO_SPACE`. Null: nothing is in the way.
   */
  get outOfSpace(): Error | null {
    return this.#engine.outOfSpace;
  }

  /** Counts, sizes and rates: see `DatabaseStatistics`. Costs some microseconds for each table. */
  stats(): DatabaseStatistics {
    return this.#engine.statistics();
  }

  /** Of the cache that `pageCacheBytes` has made; null: there is none. */
  pageCacheStatistics(): PageCacheStatistics | null {
    return this.#pageCache?.statistics() ?? null;
  }

  /** Everything is durable, in tables, that was written by calls before this one, whether they have been fulfilled or not. */
  flush(): Promise<void> {
    return settled((done) => this.#engine.flush(done));
  }

  /**
   * Merges all tables: what is deleted, superseded or expired is gone. The store serves meanwhile.
   * @throws The reason of the signal, or what `onProgress` has thrown, once what was written for the merge is given up;
   * CorruptionError; DiskError
   */
  async compact(options: CompactOptions = {}): Promise<void> {
    checkOptions('compact', options);
    checkLongWork(options);
    const { signal, onProgress } = options;
    signal?.throwIfAborted();
    let stop: (error: Error) => void = () => {};
    const tell = (): void => {
      try {
        this.#tellProgress(onProgress);
      } catch (error) {
        stop(toError(error));
      }
    };
    const onAbort = (): void => stop(new EnvelopeError('ABORTED', 'the merge was given up'));
    const timer = onProgress === undefined ? null : setInterval(tell, PROGRESS_MS);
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
      if (timer !== null) clearInterval(timer);
    }
  }

  #tellProgress(onProgress: CompactOptions['onProgress']): void {
    const { compaction } = this.#engine.store;
    if (compaction?.isOfAll === true) onProgress?.(compaction);
  }

  /**
   * Makes `directory` a store with the state of now, buffered writes included, within milliseconds: its tables are further
   * names of this store's files, which never change; where those cannot be, as on another file system, they are copied.
   * The directory must not exist, or be empty. It is there as a whole or not at all, whatever crashes. Writing goes on.
   * @throws EnvelopeError `EXISTS`, `INVALID` (it lies in the store's own directory), `LOCKED` (it is being made already),
   * `CLOSED`, `FAILED`; DiskError
   */
  checkpoint(directory: string): Promise<Checkpoint> {
    return this.#copies.checkpoint(directory);
  }

  /**
   * As `checkpoint`, but shares no file with this store: every byte is copied, and every checksum of the copy is checked.
   * Meanwhile files that compaction has replaced stay on the disk.
   * @throws also CorruptionError, naming the file of this store that is damaged; then there is no backup. The signal's reason.
   */
  backup(directory: string, options: BackupOptions = {}): Promise<Backup> {
    return this.#copies.backup(directory, options);
  }

  /**
   * Makes durable what was written, buffered writes too, and lets go of the directory. Writes that wait are carried out as
   * far as memtables have room, and refused (`CLOSED`) beyond. Checkpoints and backups under way end with an error.
   * Idempotent.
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
      this.#onClosed();
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Snapshots that nobody can read any more, and that were not released: compaction would keep what they see for good. */
const forgotten = new FinalizationRegistry<ReadSnapshot>((view) => view.release());

/** Reads as of one moment. One that is forgotten is released when the garbage collector finds that, which may be late. */
export class Snapshot {
  readonly #engine: Engine;
  readonly #moment: Moment;

  constructor(engine: Engine, moment: Moment) {
    this.#engine = engine;
    this.#moment = moment;
  }

  // Its types are those of `Database.bucket`, or the compiler would take neither of a store or its snapshot.
  bucket<K extends KeysOrValues = 'utf8', V extends ValueEncoding = 'utf8'>(
    name: string = DEFAULT_BUCKET,
    options: BucketOptions<K, V> = {},
  ): BucketReader<TypeOf<K>, TypeOf<V>> {
    return bucketOf(this.#engine, name, options, this.#moment);
  }

  /** As `Database.bucketNames`. */
  bucketNames(): string[] {
    return bucketNames(this.#engine, this.#moment);
  }

  /** Idempotent. */
  release(): void {
    forgotten.unregister(this.#moment);
    this.#moment.view.release();
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

const BUCKET_FIELDS: ReadonlySet<string> = new Set(['keys', 'values']);

function bucketOf<K, V extends ValueEncoding>(
  engine: Engine,
  name: string,
  options: BucketOptions<K, V>,
  moment: Moment | null,
): Bucket<TypeOf<K>, TypeOf<V>> {
  checkBucketName(name);
  checkObject('options are', options);
  checkFields('a bucket', options, BUCKET_FIELDS);
  const { keys, values } = options;
  if ((keys as unknown) === 'json') {
    throw new EnvelopeError('INVALID', 'keys are utf8, view, buffer or an encoding of your own, not json');
  }
  const keyEncoding = encodingOf((keys === undefined ? 'utf8' : keys) as KeyEncoding) as Encoding<TypeOf<K>>;
  const valueEncoding = encodingOf(values === undefined ? ('utf8' as V) : values);
  return new Bucket(engine, name, keyEncoding, valueEncoding, moment);
}

function settled(task: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    task((error) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
}
