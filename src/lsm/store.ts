/**
 * The store: a log-structured merge tree (O'Neil et al., 1996). Writes go to a memtable. In the background, full memtables
 * are flushed to runs of sorted tables, and runs are compacted (`background_work.ts`).
 *
 * The store has no log of its own. A write's sequence number is the index of its log entry, and `flushedIndex` is the last
 * entry that the tables cover. After a crash the caller replays the later entries. A flush always covers whole entries.
 */

import { assert } from '../base/assert.ts';
import { type CorruptionError, type Outcome, toError } from '../base/errors.ts';
import { sometimes } from '../base/rare.ts';
import type { Index } from '../log/entry.ts';
import { approximateBytes, sampleKeys } from './approximate_bytes.ts';
import { BackgroundWork, type StoreEvents } from './background_work.ts';
import { hashKey } from './bloom_filter.ts';
import { DeadRun } from './dead_run.ts';
import { type ByHandle, DecodedRecord } from './decoded_record.ts';
import type { IteratorRange } from './iterator_range.ts';
import { type AnyValue, wholeOf } from './large_value.ts';
import type { TableEntry } from './manifest.ts';
import { Memtables, type ReadMoment } from './memtables.ts';
import { PinnedState } from './pinned_state.ts';
import { putLarge } from './put_large.ts';
import type { RepairPlace } from './range_repair.ts';
import { ReadCounters } from './read_counters.ts';
import { ReadSnapshot, type SnapshotSource } from './read_snapshot.ts';
import type { Reclaimed, ReclaimOwner } from './reclaimer.ts';
import type { Cursor } from './record.ts';
import { type OpenedFiles, readState, renewManifest } from './store_files.ts';
import { StoreIterator } from './store_iterator.ts';
import {
  type CompactionProgress,
  type StoreOptions,
  type StoreSettings,
  type StoreStatistics,
  settingsOf,
  type WritePressure,
} from './store_options.ts';
import { finishLookup, iteratorSources } from './store_reads.ts';
import { statisticsOf } from './store_statistics.ts';
import type { KeySpan, Table } from './table.ts';
import type { LinkedReaders, TableReader } from './table_reader.ts';
import { closeOpenedTables, type OpenedTable, openTables, type TableSet } from './table_set.ts';
import { ValuePlace } from './value_place.ts';

export type { RepairPlace } from './range_repair.ts';
export type { ReadSnapshot } from './read_snapshot.ts';
export type { StoreOptions, StoreStatistics, WritePressure } from './store_options.ts';

/** A last flush below this size takes less time than the start of a thread. */
const THREADLESS_FLUSH_BYTES = 1024 * 1024;

/** When a memtable is this full, a flush is likely, and the run builder is asked to start up. */
const PREPARE_AT = 0.0625;
type Done = (error: Error | null) => void;

/** Cancels a merge and removes its output, unless another caller waits for it. */
export type AbandonMerge = () => void;

/** The store's tables, and the log index that they cover. */
export interface HeldTables {
  readonly flushedIndex: Index;
  readonly tables: readonly TableEntry[];
  /** No file of the store has had this number or a higher one. */
  readonly nextFile: number;
  readonly release: () => void;
}

export class Store implements StoreEvents {
  /** Called when background work has failed permanently. Nothing more is flushed or compacted. */
  onFailure: (error: Error) => void = () => {};
  /** Called when `writable` has become true. */
  onWritable: () => void = () => {};
  /**
   * Called when a table is found damaged, and should be repaired from another replica. With quarantine, compactions skip the
   * table from now on. In any case, reads of its damaged keys fail.
   */
  onDamage: (table: Table, error: CorruptionError) => void = () => {};
  readonly #options: StoreSettings;
  readonly #tables: TableSet;
  readonly #memtables: Memtables;
  readonly #background: BackgroundWork;
  #isBuilderPrepared = false;
  readonly #snapshotSource: SnapshotSource = {
    findAt: (key, sequence) => this.#findAt(key, sequence),
    iteratorAt: (range, sequence, moment) => this.#iteratorAt(range, sequence, moment),
    onSnapshotCopied: (sequence) => {
      const held = this.#background.heldSnapshots;
      held.splice(held.indexOf(sequence), 0, sequence);
    },
    onSnapshotReleased: (sequence) => {
      const held = this.#background.heldSnapshots;
      held.splice(held.indexOf(sequence), 1);
      this.#background.reclaimer.wake();
    },
  };
  /** The callback that rolls back the suspended log entry (see `suspendEntry`), or null if none is suspended. */
  #abandonSuspended: (() => void) | null = null;
  /** Flushes that wait for the suspended entry to end. */
  readonly #deferredFlushes: Done[] = [];
  readonly #reads = new ReadCounters();
  readonly #place = new ValuePlace();

  /**
   * Recovers a store or creates a new one. `done` gets CorruptionError for a damaged or missing file, DiskError if the disk
   * fails, and EnvelopeError `INVALID` or `UNSUPPORTED` for an unknown compression.
   */
  static open(options: StoreOptions, done: (outcome: Outcome<Store>) => void, linked?: LinkedReaders): void {
    const { disk, directory, clock } = options;
    let opened: readonly OpenedTable[] = [];
    const fail = (error: unknown): void => {
      closeOpenedTables(opened);
      clock.later(() => done({ ok: false, error: toError(error) }));
    };
    try {
      const settings = settingsOf(options);
      disk.makeDirectory(directory);
      const state = readState(disk, directory);
      opened = openTables(settings, state, linked);
      renewManifest(disk, directory, state, (outcome) => {
        if (outcome.ok) done({ ok: true, value: new Store(settings, outcome.value, opened) });
        else fail(outcome.error);
      });
    } catch (error) {
      fail(error);
    }
  }

  private constructor(settings: StoreSettings, files: OpenedFiles, opened: readonly OpenedTable[]) {
    this.#options = settings;
    this.#memtables = new Memtables(
      settings.memtableBytes,
      files.state.flushedIndex,
      settings.residents,
      settings.keepsFlushed,
    );
    this.#background = new BackgroundWork(settings, files, opened, this.#memtables, this);
    this.#tables = this.#background.tables;
  }

  /** See `ManifestState`. */
  get mark(): number {
    return this.#tables.mark;
  }

  /** Waits while the disk is full. Other errors go to `onFailure`. */
  saveMark(mark: number, onDurable: () => void): void {
    this.#tables.change({
      mark,
      flushedIndex: null,
      built: [],
      level: 0,
      run: 0,
      removed: [],
      moved: [],
      onDurable,
    });
  }

  /** The last log index that is durable in the tables. */
  get flushedIndex(): Index {
    return this.#tables.flushedIndex;
  }

  /** Index of the last log entry passed to `beginEntry`, or the index before it while that entry is suspended. */
  get appliedIndex(): Index {
    return this.#memtables.appliedIndex;
  }

  /** Index of the last log entry passed to `beginEntry`, even while that entry is suspended. */
  get begunIndex(): Index {
    return this.appliedIndex + (this.#abandonSuspended === null ? 0 : 1);
  }

  /** False during a write stall. Callers should back off until `onWritable`. */
  get writable(): boolean {
    return this.#background.pressure !== 'stop';
  }

  get pressure(): WritePressure {
    return this.#background.pressure;
  }

  /** See `Memtables.unflushedBytes`. */
  get unflushedBytes(): number {
    return this.#memtables.unflushedBytes;
  }

  /** How often `writable` has become false. */
  get stalls(): number {
    return this.#background.stalls;
  }

  /** The error while a flush, compaction or manifest edit waits for disk space, otherwise null. Retries are automatic. */
  get outOfSpace(): Error | null {
    return this.#background.outOfSpace;
  }

  /** The tables known to be damaged. Always empty without quarantine. */
  get quarantined(): readonly Table[] {
    return this.#tables.version.quarantined;
  }

  /** Whether no file is known to be damaged, not even in a dead value. A copy of the files would then verify. */
  get isIntact(): boolean {
    return this.#tables.version
      .placed()
      .every(({ table }) => table.damage === null && !table.hasDamagedValues);
  }

  /**
   * Begins log entry `index`, which must be above `appliedIndex`. Later writes belong to it. An entry may have no writes.
   */
  beginEntry(index: Index): void {
    if (this.#background.flusher.isInstalling)
      assert(false, 'nothing is applied while a snapshot is installed', { index });
    // Run the deferred flushes now. This entry may be suspended too, which would delay them again.
    if (this.#deferredFlushes.length > 0) this.#retryFlushes();
    this.#background.reclaimer.wake();
    if (this.#memtables.begin(index)) this.#background.work();
    else if (!this.#isBuilderPrepared && this.#memtables.filled >= PREPARE_AT) {
      this.#isBuilderPrepared = true;
      this.#options.runBuilder?.prepare();
    }
  }

  /**
   * Lets an entry span several turns of the event loop. Until `resumeEntry`, reads and `appliedIndex` show the state before
   * the entry, and flushes wait.
   * @param abandon Must call `resumeEntry` and `abandonEntry`. The store calls it before a repair or a raft snapshot changes
   * data that the entry has read.
   */
  suspendEntry(abandon: () => void): void {
    this.#memtables.suspend();
    this.#abandonSuspended = abandon;
  }

  resumeEntry(): void {
    this.#memtables.resume();
    this.#abandonSuspended = null;
    if (this.#deferredFlushes.length > 0) this.#options.clock.later(() => this.#retryFlushes());
  }

  #retryFlushes(): void {
    for (const done of this.#deferredFlushes.splice(0)) this.flush(done);
  }

  /** Rolls back the open entry. It must not have been flushed, or seen by a snapshot. */
  abandonEntry(): void {
    this.#memtables.abandon();
  }

  /**
   * Copies the bytes. The entry must be open: returning to the event loop closes it, unless it is suspended. A large value
   * that only gives the key's current one another head is usually not read.
   * @throws CorruptionError, DiskError, only for a `LargeValue`.
   */
  put(key: Uint8Array, value: AnyValue): void {
    if (ArrayBuffer.isView(value)) this.#memtables.put(key, value);
    else if (value instanceof DecodedRecord) this.#memtables.putDecoded(key, value);
    // A repair may remove the value table, and it replaces only the references that are older than itself.
    else putLarge(this.#memtables, key, value, this.#background.repair.isActive ? null : this.find(key));
  }

  /** Offers the decoded form of the key's current value, which `peek` may then return. */
  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#memtables.keep(key, record);
  }

  get byHandle(): ByHandle {
    return this.#memtables;
  }

  delete(key: Uint8Array): void {
    this.#memtables.delete(key);
  }

  /** Deletes the keys `[gte, lt)` with a single range tombstone. */
  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    this.#memtables.deleteRange(gte, lt);
  }

  /**
   * Returns the value, or null if the key is absent. The view is valid until control returns to the event loop.
   * @throws CorruptionError, DiskError
   */
  get(key: Uint8Array): Uint8Array | null {
    return this.find(key)?.view ?? null;
  }

  /**
   * Like `get`, but does not read a large value, or encode a resident one. The result can be read until control returns to the
   * event loop.
   */
  peek(key: Uint8Array, hash = hashKey(key)): AnyValue | null {
    return (
      this.#memtables.cached(key, hash) ?? this.#findAt(key, this.#memtables.visible, hash)?.peeked ?? null
    );
  }

  /** Like `peek`, but allocates no view. The next lookup overwrites the result, even a lookup through a snapshot. */
  find(key: Uint8Array): ValuePlace | null {
    const hash = hashKey(key);
    const cached = this.#memtables.cached(key, hash);
    if (cached === null) return this.#findAt(key, this.#memtables.visible, hash);
    this.#place.set(wholeOf(cached), 0, cached.length);
    return this.#place;
  }

  /** Like `find`, but also looks in the last flushed memtable if that is kept. The bytes are valid until the next entry. */
  findRecent(key: Uint8Array): ValuePlace | null {
    const [memtables, place, hash] = [this.#memtables, this.#place, hashKey(key)];
    if (memtables.cached(key, hash) !== null) return this.find(key);
    const { visible } = memtables;
    const unflushed = memtables.find(key, visible, place, hash);
    const found = unflushed === 'nothing' ? memtables.findFlushed(key, place, hash) : unflushed;
    return finishLookup(found, this.#tables.version, key, visible, this.#reads, place, hash);
  }

  /**
   * Loads into the processor's cache what reads and writes of these keys will need. One after the other, each would wait for the
   * memory several times. @param hashes The keys' `hashKey`.
   */
  prefetch(hashes: readonly number[]): void {
    this.#memtables.prefetch(hashes);
  }

  has(key: Uint8Array): boolean {
    const hash = hashKey(key);
    return (this.#memtables.cached(key, hash) ?? this.#findAt(key, this.#memtables.visible, hash)) !== null;
  }

  getMany(keys: readonly Uint8Array[]): (Uint8Array | null)[] {
    return keys.map((key) => this.get(key));
  }

  /**
   * Iterates over the keys that are live now, including the open entry's writes so far. Damage is reported when the iterator
   * reaches it. Close the iterator, because it pins files.
   */
  iterator(range: IteratorRange = {}): StoreIterator {
    return this.#iteratorAt(range, this.#memtables.visible, this.#memtables.moment());
  }

  /** Takes a snapshot, which the caller must release. This closes the current log entry. */
  takeSnapshot(): ReadSnapshot {
    const { appliedIndex } = this.#memtables;
    this.#memtables.close();
    this.#background.heldSnapshots.push(appliedIndex);
    return new ReadSnapshot(this.#snapshotSource, appliedIndex, this.#memtables.moment());
  }

  /** Pins the current state. Call it between entries, and release the result. */
  pin(): PinnedState {
    const { appliedIndex } = this.#memtables;
    const { version } = this.#tables;
    const memtables = this.#memtables.list();
    const moment = this.#memtables.moment();
    return new PinnedState(memtables, version, appliedIndex, this.#reads, (range = {}) =>
      this.#iteratorAt(range, appliedIndex, moment, memtables, version),
    );
  }

  approximateBytes(gte: Uint8Array, lt: Uint8Array): number {
    return approximateBytes(this.#tables.version, gte, lt);
  }

  sampleKeys(gte: Uint8Array, lt: Uint8Array, count: number): Uint8Array[] {
    return sampleKeys(this.#tables.version, gte, lt, count);
  }

  /** Tells the reclaimer (`reclaimer.ts`) how to get the current expiry time, so that it can free expired values. */
  reclaimWith(owner: ReclaimOwner): void {
    this.#background.reclaimer.owner = owner;
  }

  /** Looks for dead bytes soon. Call it when the disk has become short of space. */
  reviewDeadBytes(): void {
    this.#background.reclaimer.restart();
  }

  get reclaimed(): Reclaimed | null {
    return this.#background.reclaimer.reclaimed;
  }

  /** Signals that writes have paused, which frees the spare memtable. */
  rest(): void {
    this.#memtables.rest();
  }

  /** Calls `done` later, once everything applied before this call is durable in tables. */
  flush(done: Done): void {
    if (!this.#background.isUsable(done)) return;
    if (this.#abandonSuspended !== null) {
      sometimes('a flush waits for a suspended entry');
      this.#deferredFlushes.push(done);
      return;
    }
    this.#background.rotateApplied();
    if (this.#memtables.waiting === 0) this.#options.clock.later(() => done(null));
    else this.#background.flusher.awaitFlush(done);
  }

  /** Like `flush`, before `close`: compactions end, and a store that is being replaced or repaired is closed instead. */
  flushLast(done: Done): void {
    if (this.#background.flusher.isInstalling || this.#background.repair.isActive) this.close();
    else this.#background.compactor.pause();
    this.#background.flusher.avoidsThread = this.unflushedBytes < THREADLESS_FLUSH_BYTES;
    this.flush(done);
  }

  /**
   * Flushes, then merges all tables into one run without deleted or superseded records. Calls `done` later, unless the merge
   * is abandoned.
   */
  merge(done: Done): AbandonMerge {
    let isAbandoned = false;
    if (this.#background.isUsable(done)) {
      this.flush((error) => {
        if (isAbandoned) return;
        if (error !== null) done(error);
        else if (this.#background.isUsable(done)) this.#background.compactor.mergeAll(done);
      });
    }
    return () => {
      isAbandoned = true;
      this.#background.compactor.abandon(done);
    };
  }

  /** Pins the current tables until `release`. Together with the log after `flushedIndex`, they hold the whole state. */
  holdTables(): HeldTables {
    const { flushedIndex } = this;
    const version = this.#tables.version.hold();
    const tables = version.placed().map(({ level, run, table: { number, low, end } }) => {
      return { number, level, run, low, end };
    });
    return { flushedIndex, tables, nextFile: this.#tables.nextFile, release: () => version.release() };
  }

  /** The readers of the intact tables, open while those are held. With them a fork opens without reading anything. */
  tableReaders(): Map<number, TableReader> {
    const intact = this.#tables.version.placed().filter(({ table }) => table.damage === null);
    return new Map(intact.map(({ table }) => [table.number, table.reader]));
  }

  /**
   * Replaces the store's contents with `records`, the state as of log entry `index` (at least `appliedIndex`). Calls `done`
   * later, once that is durable. Until then the old state remains, also after a crash, and no entry may be applied. No
   * snapshot may be held.
   */
  install(index: Index, records: Cursor, done: Done): void {
    if (!this.#background.isUsable(done)) return;
    this.#abandonSuspended?.();
    const applied = this.appliedIndex;
    assert(
      this.#background.heldSnapshots.length === 0,
      'no snapshot is held while a raft snapshot is installed',
      { index },
    );
    assert(index >= applied, 'a raft snapshot is not older than the applied index', { index, applied });
    this.#background.flusher.install(index, records, done);
    this.#background.compactor.pause();
    this.#background.work();
  }

  /**
   * Reports damage that a reader has found.
   * @returns whether the table is now quarantined. False if the error is not about a table of this store.
   */
  noteDamage(error: CorruptionError): boolean {
    const found = this.#tables.version.placed().find(({ table }) => table.path === error.path);
    if (found === undefined) return false;
    if (found.table.damage === null) this.#background.onDamage(found.table, error);
    return found.table.damage !== null;
  }

  /**
   * Begins the repair of a key range: pauses compaction until `endRepair`, and flushes everything applied so far. Calls
   * `done` when that flush ends, possibly at once, but never after `endRepair`. Later entries are not flushed before `done`.
   */
  beginRepair(done: (outcome: Outcome<RepairPlace>) => void): void {
    const failed = (error: Error | null): void => {
      if (error !== null) done({ ok: false, error });
    };
    if (!this.#background.isUsable(failed)) return;
    this.#abandonSuspended?.();
    this.#background.compactor.pause();
    this.#background.repair.begin(this.appliedIndex, done);
  }

  /**
   * Replaces the keys `[low, end)` with `records`, the range's live keys as of log entry `place.index`. Writes of later
   * entries still take precedence. Calls `done` later, once that is durable and the damaged tables inside the range are
   * removed. No snapshot older than that entry may be held.
   */
  replaceRange(bounds: KeySpan, place: RepairPlace, records: Cursor, done: Done): void {
    if (!this.#background.isUsable(done)) return;
    assert(
      !this.#background.flusher.isInstalling,
      'no range is repaired while a raft snapshot is installed',
      { index: place.index },
    );
    this.#background.repair.replaceRange(bounds, place, records, (error) => {
      this.#memtables.onRepaired();
      done(error);
    });
  }

  /** Ends a repair, successful or not, and cancels any unfinished build. */
  endRepair(): void {
    this.#background.repair.end();
  }

  /** The running compaction, or null. */
  get compaction(): CompactionProgress | null {
    return this.#background.compactor.progress;
  }

  statistics(): StoreStatistics {
    return statisticsOf(this.#options, this.#memtables, this.#background, this.#reads);
  }

  /** Stops background work and closes the files, without flushing. Pending callbacks get the error `CLOSED`. Idempotent. */
  close(): void {
    this.#memtables.releaseResidents();
    this.#background.close(() => this.#retryFlushes());
  }

  #findAt(key: Uint8Array, visible: Index, hash = hashKey(key)): ValuePlace | null {
    const place = this.#place;
    const found = this.#memtables.find(key, visible, place, hash);
    return finishLookup(found, this.#tables.version, key, visible, this.#reads, place, hash);
  }

  #iteratorAt(
    range: IteratorRange,
    visible: Index,
    moment: ReadMoment,
    memtables = this.#memtables.list(),
    version = this.#tables.version,
  ): StoreIterator {
    this.#memtables.prepareReader();
    const sources = iteratorSources(memtables, version, range, visible);
    version.hold();
    for (const memtable of memtables) memtable.hold();
    const { deadRunKeys } = this.#options;
    const dead = new DeadRun(this.#memtables, moment, range, deadRunKeys);
    const release = (): void => {
      for (const memtable of memtables) memtable.release();
      version.release();
    };
    return new StoreIterator(sources, range, release, dead);
  }
}
