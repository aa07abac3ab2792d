/**
 * The vector indexes of one store. They are derived state, and follow the collections in the background, one short step per
 * turn. Correctness never depends on them: if an index is missing, lagging or broken, a search reads the store.
 */

import { CorruptionError, DiskError, toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Logger } from '../../io/logger.ts';
import { keysIn } from '../../kv/records/collections.ts';
import type { StoreView } from '../../kv/records/key_value_store.ts';
import { Arena, sharedMemoryFor } from '../../vector/arena.ts';
import { removeIfPossible } from '../../vector/checkpoint.ts';
import { DEFAULT_EFFORT, type VectorSpec } from '../../vector/spec.ts';
import { SteppedWorkers, type VectorWorkers } from '../../vector/workers.ts';
import { Workspace } from '../../vector/workspace.ts';
import { BackPressure } from './back_pressure.ts';
import { Collection } from './collection.ts';
import { Generation, type GenerationHost } from './generation.ts';
import { headerRange, lastNumberOf } from './records.ts';
import { SkippedKeys } from './skipped_keys.ts';

export interface VectorTuning {
  /** Without workers, tasks run on this thread in steps. */
  readonly workers?: VectorWorkers | undefined;
  readonly kernel?: 'simd' | 'scalar';
  /** A collection gets an index only once it has this many additions and removals. */
  readonly indexedFrom?: number;
  readonly checkpointChanges?: number;
  /** A search estimated to take more nanoseconds than this runs on a worker. */
  readonly inlineWorkMax?: number;
  /** Reports that the indexes have grown, or shrunk. */
  readonly onMemoryChange?: (addedBytes: number) => void;
}

export interface VectorIndexesOptions extends VectorTuning {
  readonly store: StoreView;
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** False while the store is replayed, replaced or in doubt. Call `review` when it may have changed. */
  readonly isReady: () => boolean;
  readonly onDamage: (error: CorruptionError) => void;
}

export interface IndexStatus {
  /** Changes that are not in the index yet. Searches still see them. */
  readonly pending: number;
  /** A checkpoint is being written, or the next step may begin one. */
  readonly isBusy: boolean;
  readonly failure: Error | null;
  readonly memoryBytes: number;
  readonly codeBytes: number;
  readonly levels: number;
  /** For comparing replicas: those with the same `generation` and `built` must have the same index `digest`. */
  readonly generation: number;
  readonly built: number;
  readonly digest: number;
}

const DEFAULTS = {
  kernel: 'simd',
  indexedFrom: 256,
  checkpointChanges: 1024,
  inlineWorkMax: 750_000,
} as const;
const CHECKPOINT_NAME = /^vectors-(\d+)(\.new)?$/;
const SURVEYED_AT_ONCE = size('vector-sets-surveyed-at-once', 64, 2);
/** Nanoseconds to compare a vector that must be read from the store. */
const STORED_WORK = 2000;
/** An index and its predecessor together hold at most this many vectors for each live one, plus `SPARE_VECTORS`. */
const HELD_PER_VECTOR_MAX = 2.5;
const SPARE_VECTORS = 256;
const RETRY_MS = 10_000;
/** How many searches per event-loop turn may run on this thread. Further ones go to the workers, if there are several. */
const INLINE_SEARCHES_MAX = 2;

export class VectorIndexes {
  /** Working memory for the searches that run on this thread and end within one event-loop turn. */
  readonly workspace = new Workspace(0);
  readonly pressure: BackPressure;
  readonly skipped: SkippedKeys;
  readonly #options: VectorIndexesOptions & Required<Pick<VectorTuning, keyof typeof DEFAULTS>>;
  readonly #host: GenerationHost;
  readonly #stepped: VectorWorkers;
  /** The open indexes of each collection: the current one, then its predecessor while that is still faster to search. */
  readonly #generations = new Map<number, Generation[]>();
  readonly #failures = new Map<number, { readonly error: Error; readonly retryAtMs: number }>();
  /** Collections that may have work, in round-robin order. */
  readonly #due = new Set<number>();
  /** How far the scan for existing collections has got since the store was opened or replaced. Null once it is done. */
  #surveyed: number | null = 0;
  /** When to retry the scan for existing collections after it failed to read the store, or null. */
  #surveyAtMs: number | null = null;
  /** Collections that may have a checkpoint. */
  readonly #withFile = new Set<number>();
  /** The memory of each collection's indexes, as last reported. */
  readonly #reportedBytes = new Map<number, number>();
  #searchesInTurn = 0;
  /** Cached, because a failed attempt is slow: V8 runs several full collections before it refuses a WebAssembly memory. */
  #lacksSimd = false;
  #isPlanned = false;
  #stopped = false;

  constructor(options: VectorIndexesOptions) {
    this.#options = { ...DEFAULTS, ...options };
    this.pressure = new BackPressure(options);
    this.skipped = new SkippedKeys(options.clock, options.logger);
    this.#stepped = new SteppedWorkers((step) => options.clock.later(() => this.#stopped || step()));
    this.#host = {
      ...this.#options,
      newArena: (spec) => this.#newArena(spec),
      pathOf: (id) => `${options.directory}/vectors-${id}`,
      workersFor: (arena) => this.workersFor(arena),
      wake: (id) => this.wake(id),
      fail: (id, error) => this.#fail(id, error),
    };
  }

  /** Sums over all indexes, for metrics. */
  get totals(): { readonly memoryBytes: number; readonly pending: number } {
    const totals = { memoryBytes: 0, pending: 0 };
    for (const [{ history }] of this.#generations.values()) {
      const { memoryBytes, pending } = this.statusOf(history.collection);
      totals.memoryBytes += memoryBytes;
      totals.pending += pending;
    }
    return totals;
  }

  /** `review` will retry something that has failed. */
  get awaitsRetry(): boolean {
    return this.#failures.size > 0 || this.#surveyAtMs !== null;
  }

  /** Call it when the collection has changed or was deleted. */
  wake(id: number): void {
    this.#due.add(id);
    this.review();
  }

  /** Call it when the record of a live element was written. */
  onElementWritten(id: number, sequence: number): void {
    for (const { fields } of this.#generations.get(id) ?? []) fields.onWritten(sequence);
  }

  review(): void {
    if (this.awaitsRetry) this.#planRetries();
    if (this.#isPlanned || (this.#due.size === 0 && this.#surveyed === null) || !this.#isReady) return;
    this.#isPlanned = true;
    this.#options.clock.later(this.#turn);
  }

  /** Call it when the store was replaced. Checkpoints that still match are reused. */
  reload(): void {
    for (const id of [...this.#generations.keys()]) this.#close(id);
    this.#failures.clear();
    this.#surveyed = 0;
  }

  stop(): void {
    this.#stopped = true;
    this.reload();
    this.pressure.stop();
  }

  workersFor(arena: Arena): VectorWorkers {
    return (arena.memory === null ? undefined : this.#options.workers) ?? this.#stepped;
  }

  /** Whether a search with this estimate, in nanoseconds, should run on the caller's thread. */
  runsInline(work: number): boolean {
    const { workers, clock, inlineWorkMax } = this.#options;
    if (work > inlineWorkMax) return false;
    if (workers === undefined || workers.threads === 1) return true;
    if (this.#searchesInTurn++ === 0) clock.later(this.onSearchesEnded);
    return this.#searchesInTurn <= INLINE_SEARCHES_MAX;
  }

  /** Resets the count of searches in this turn. */
  readonly onSearchesEnded = (): void => {
    this.#searchesInTurn = 0;
  };

  /** The collection's index that is fastest to search, or null if it has none. */
  best(collection: Collection): Generation | null {
    const { id } = collection;
    if (!this.#generations.has(id) && collection.changes >= this.#options.indexedFrom) {
      this.#guarded(id, () => this.#refresh(id).length > 0);
      this.wake(id);
    }
    return this.#generations.get(id)?.at(-1) ?? null;
  }

  /** Does one step of loading the index, for a search that would otherwise scan the store. Returns false when done. */
  load(generation: Generation): boolean {
    const { id } = generation.history.collection;
    const hasLoaded = this.#guarded(id, () => this.#refresh(id).includes(generation) && generation.load());
    if (hasLoaded) this.wake(id);
    return hasLoaded;
  }

  statusOf(collection: Collection): IndexStatus {
    const all = this.#generations.get(collection.id) ?? [];
    const current = all.find(({ history }) => history.base === collection.base);
    const { levels = 0, built = 0, digest = 0 } = current?.structure ?? {};
    return {
      pending:
        current?.pendingOf(collection) ??
        (collection.changes < this.#options.indexedFrom ? 0 : collection.changes),
      isBusy: current !== undefined && (current.isSaving || this.#due.has(collection.id)),
      failure: this.#failures.get(collection.id)?.error ?? null,
      memoryBytes: all.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
      codeBytes: all.reduce((sum, { structure }) => sum + (structure?.codeBytes ?? 0), 0),
      levels,
      generation: current?.number ?? collection.base,
      built,
      digest,
    };
  }

  #newArena(spec: VectorSpec): Arena {
    const { kernel, logger } = this.#options;
    if (kernel === 'scalar' || this.#lacksSimd) return new Arena(spec, null);
    const memory = sharedMemoryFor(spec);
    this.#lacksSimd = memory === null;
    if (memory === null) logger.log('warn', 'vector-simd-unavailable', { indexes: this.#generations.size });
    return new Arena(spec, memory);
  }

  get #isReady(): boolean {
    return !this.#stopped && this.#options.isReady();
  }

  /** Schedules the retries that are due. It is polled, because a timer would keep an embedded store's process alive. */
  #planRetries(): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [id, { retryAtMs }] of this.#failures) if (nowMs >= retryAtMs) this.#due.add(id);
    if (this.#surveyAtMs === null || nowMs < this.#surveyAtMs) return;
    this.#surveyAtMs = null;
    this.#surveyed = 0;
  }

  readonly #turn = (): void => {
    this.#isPlanned = false;
    if (!this.#isReady) return;
    if (this.#surveyed !== null && this.#due.size < SURVEYED_AT_ONCE.value) this.#survey(this.#surveyed);
    // Most collections are small sets that need no work.
    let left = SURVEYED_AT_ONCE.value;
    for (const id of this.#due) {
      this.#due.delete(id);
      if (this.#guarded(id, () => this.#step(id))) this.#due.add(id);
      if (this.#generations.has(id) || --left === 0) break;
    }
    this.review();
  };

  /** Returns whether more work is ready. Searches use only the last generation, so the other loads no more than it builds. */
  #step(id: number): boolean {
    const all = this.#refresh(id);
    return (
      all.filter((generation) => generation.step(generation === all.at(-1) ? 'all' : 'next-batch')).length > 0
    );
  }

  /** Finds the collections that no write or search has touched yet, and the files of deleted ones. */
  #survey(after: number): void {
    const { store, disk, directory, clock } = this.#options;
    this.#surveyed = null;
    try {
      for (const name of after === 0 ? disk.list(directory) : []) {
        const [, digits, unfinished] = CHECKPOINT_NAME.exec(name) ?? [];
        const id = Number(digits);
        if (digits === undefined || this.#generations.get(id)?.[0].isSaving) continue;
        if (unfinished !== undefined) removeIfPossible(disk, `${directory}/${name}`);
        this.#withFile.add(id);
        this.#due.add(id);
      }
      for (const key of keysIn(store, headerRange(after), SURVEYED_AT_ONCE.value)) {
        this.#surveyed = lastNumberOf(key);
        this.#due.add(this.#surveyed);
      }
    } catch (error) {
      sometimes('the search for vector collections fails');
      this.#surveyAtMs = clock.monotonicMs() + RETRY_MS;
      if (error instanceof CorruptionError) this.#options.onDamage(error);
      else if (!(error instanceof DiskError)) throw error;
    }
  }

  /** Opens and closes the generations of a collection to match its current header. */
  #refresh(id: number): readonly Generation[] {
    const { store, disk, indexedFrom } = this.#options;
    const collection = Collection.find(store, id);
    if (collection === null) this.skipped.forget(id);
    if (collection === null || collection.changes < indexedFrom) {
      this.#close(id);
      if (this.#withFile.delete(id)) removeIfPossible(disk, this.#host.pathOf(id));
      return [];
    }
    const all = this.#generations.getOrInsert(id, []);
    for (const { history } of all) history.collection = collection;
    if (all.length === 0 || all[0].history.isSuperseded) {
      if (all.length === 2) all.shift()?.close();
      all[0]?.stopSaving();
      this.#withFile.add(id);
      all.unshift(new Generation(this.#host, collection));
    }
    if (all.length === 2 && !isWorthKeeping(all[1], all[0])) all.pop()?.close();
    this.pressure.observe(all[0]);
    return all;
  }

  #guarded(id: number, step: () => boolean): boolean {
    const failure = this.#failures.get(id);
    if (!this.#isReady || (failure !== undefined && this.#options.clock.monotonicMs() < failure.retryAtMs))
      return false;
    this.#failures.delete(id);
    try {
      return step();
    } catch (error) {
      this.#fail(id, toError(error));
      return false;
    } finally {
      this.#reportMemory(id);
    }
  }

  #reportMemory(id: number): void {
    let bytes = 0;
    for (const { memoryBytes } of this.#generations.get(id) ?? []) bytes += memoryBytes;
    const addedBytes = bytes - (this.#reportedBytes.get(id) ?? 0);
    if (addedBytes === 0) return;
    if (bytes === 0) this.#reportedBytes.delete(id);
    else this.#reportedBytes.set(id, bytes);
    this.#options.onMemoryChange?.(addedBytes);
  }

  #fail(id: number, error: Error): void {
    const { clock, logger, onDamage } = this.#options;
    this.#close(id);
    this.#failures.set(id, { error, retryAtMs: clock.monotonicMs() + RETRY_MS });
    logger.log('warn', 'vector-index-failed', { collection: id, why: error.message });
    if (error instanceof CorruptionError) onDamage(error);
  }

  #close(id: number): void {
    for (const generation of this.#generations.get(id) ?? []) generation.close();
    this.#generations.delete(id);
    this.pressure.forget(id);
    this.#reportMemory(id);
  }
}

/**
 * An index's predecessor serves searches while it is faster, and while both fit into the memory that the manual promises.
 * That bound needs no back-pressure, which a follower's builder cannot exert.
 */
function isWorthKeeping(predecessor: Generation, current: Generation): boolean {
  const { collection } = current.history;
  const held =
    additionsOf(predecessor) + Math.min(additionsOf(current), current.structure?.builtChanges ?? 0);
  if (held > HELD_PER_VECTOR_MAX * collection.size + SPARE_VECTORS) return false;
  return current.pendingOf(collection) > 0 && searchWork(predecessor) < searchWork(current);
}

/** The most vectors that the index can hold: those it began with and all added since, removed or not. */
function additionsOf({ history: { base, baseSize, collection } }: Generation): number {
  const [changes, growth] = [collection.sequence - base, collection.size - baseSize];
  return baseSize + (changes + growth) / 2;
}

function searchWork({ structure, history }: Generation): number {
  if (structure === null) return Number.POSITIVE_INFINITY;
  return structure.searchWork(DEFAULT_EFFORT) + STORED_WORK * (history.sequence - structure.loaded);
}
