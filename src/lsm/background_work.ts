/**
 * Coordinates the background jobs of a store: one flush, one compaction, a range repair, the value collector, the reclaimer
 * and the scrubber. It starts the jobs that are due, derives the write pressure from their backlog, and stops them all after a failure.
 */
import { type CorruptionError, EnvelopeError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import type { Index } from '../log/entry.ts';
import { debtBytes, pendingRuns } from './compaction.ts';
import { Compactor, type CompactorHost } from './compactor.ts';
import { Flusher, type FlusherHost } from './flusher.ts';
import type { Memtables } from './memtables.ts';
import { RangeRepair, type RangeRepairHost } from './range_repair.ts';
import { Reclaimer, type ReclaimerHost } from './reclaimer.ts';
import { Scrubber } from './scrubber.ts';
import type { OpenedFiles } from './store_files.ts';
import type { StoreSettings, WritePressure } from './store_options.ts';
import type { Table } from './table.ts';
import { type OpenedTable, TableSet } from './table_set.ts';
import { ValueCollector } from './value_collector.ts';

type Done = (error: Error | null) => void;

/** The callbacks of the `Store` that owns the jobs. */
export interface StoreEvents {
  flush(done: Done): void;
  onWritable(): void;
  onDamage(table: Table, error: CorruptionError): void;
  onFailure(error: Error): void;
}

export class BackgroundWork implements CompactorHost, FlusherHost, RangeRepairHost, ReclaimerHost {
  readonly tables: TableSet;
  readonly flusher: Flusher;
  readonly compactor: Compactor;
  readonly repair: RangeRepair;
  readonly collector: ValueCollector;
  readonly reclaimer: Reclaimer;
  readonly scrubber: Scrubber | null;
  /** Sequence numbers of the held snapshots, ascending, one element for each snapshot. */
  readonly heldSnapshots: Index[] = [];
  stalls = 0;
  readonly #settings: StoreSettings;
  readonly #memtables: Memtables;
  readonly #store: StoreEvents;
  /** Tables whose damage has been logged. Without quarantine, every read would find and log the same damage again. */
  readonly #loggedDamage = new WeakSet<Table>();
  #failure: Error | null = null;
  #isClosed = false;
  #compactionPressure: WritePressure = 'none';
  #wasWritable = true;

  constructor(
    settings: StoreSettings,
    files: OpenedFiles,
    opened: readonly OpenedTable[],
    memtables: Memtables,
    store: StoreEvents,
  ) {
    this.#settings = settings;
    this.#memtables = memtables;
    this.#store = store;
    const tables = new TableSet(settings, files, opened, this);
    this.tables = tables;
    this.compactor = new Compactor(settings, tables, this);
    this.flusher = new Flusher(settings, tables, memtables, this);
    this.repair = new RangeRepair(settings, tables, this);
    this.collector = new ValueCollector(settings, tables, this);
    this.reclaimer = new Reclaimer(settings, tables, memtables, this, (done) => store.flush(done));
    // Log the tables that could not be opened. They raise no event: the owner finds them in `Store.quarantined`.
    for (const table of tables.version.quarantined)
      if (table.damage !== null) this.#logDamage(table, table.damage);
    this.scrubber = settings.scrubBytesPerSecond > 0 ? new Scrubber(settings, tables, this) : null;
  }

  get pressure(): WritePressure {
    return this.#memtables.waiting < this.#settings.immutableMemtablesMax ? this.#compactionPressure : 'stop';
  }

  get outOfSpace(): Error | null {
    return this.flusher.outOfSpace ?? this.compactor.outOfSpace ?? this.tables.outOfSpace;
  }

  readonly isUrgent = (): boolean => this.pressure !== 'none' || this.flusher.isInstalling;

  /** A copy of the held snapshots' sequence numbers. A job can ignore later snapshots, since it keeps newest versions. */
  snapshots(): Index[] {
    return [...new Set(this.heldSnapshots)];
  }

  isIdle(): boolean {
    const { isBusy, isStuck, isPaused } = this.compactor;
    return !this.flusher.isBusy && (!isBusy || isStuck) && !isPaused;
  }

  mayReplaceAll(): boolean {
    return !this.compactor.isBusy && !this.repair.isCommitted;
  }

  /** If the store has failed or is closed, returns false and calls `done` later with the error. */
  isUsable(done: Done): boolean {
    const error =
      this.#failure ?? (this.#isClosed ? new EnvelopeError('CLOSED', 'the store is closed') : null);
    if (error !== null) this.#settings.clock.later(() => done(error));
    return error === null;
  }

  work(): void {
    if (this.#isClosed || this.#failure !== null) return;
    this.flusher.work();
    this.compactor.work();
    this.#updatePressure();
  }

  /** Makes the active memtable immutable if any applied entry is not yet flushed or queued for a flush. */
  rotateApplied(): void {
    const memtables = this.#memtables;

    if (memtables.appliedIndex <= (memtables.coveredIndex ?? this.tables.flushedIndex)) return;
    memtables.rotate();
    this.work();
  }

  flushApplied(done: Done): void {
    this.rotateApplied();
    this.flusher.awaitFlush(done);
  }

  resumeCompactions(): void {
    if (!this.repair.isActive && !this.#isClosed && !this.flusher.isInstalling) this.compactor.resume();
  }

  onFlushed(): void {
    this.collector.onFlushed();
    this.reclaimer.wake();
    this.work();
  }

  onInstalled(): void {
    this.reclaimer.wake();
    this.compactor.resume();
    this.#updatePressure();
    this.#store.onWritable();
  }

  /** Logs the shortage and looks for dead values once, not on every retry. */
  onOutOfSpace({ message: why }: Error): void {
    if (this.outOfSpace !== null) return;
    this.#settings.logger.log('warn', 'store-out-of-space', { why });
    this.collector.sampleAll();
  }

  onDamage(table: Table, error: CorruptionError): void {
    if (table.damage === null && this.collector.isAboutDeadValue(table, error)) {
      this.#logDamage(table, error);
      table.onDamagedValuesDead();
      this.#settings.clock.later(() => this.work());
      return;
    }
    if (this.#settings.damagedTables === 'quarantine') table.quarantine(error);
    rarely('a damaged table is put aside');
    this.#logDamage(table, error);
    this.#store.onDamage(table, error);
  }

  onFailure(error: Error): void {
    if (this.#failure !== null || this.#isClosed) return;
    this.#failure = error;
    const { logger, directory } = this.#settings;
    logger.log('error', 'store-failed', { directory, why: error.message });
    // A failed sync may have dropped data that other jobs rely on, so no running job may report success.
    this.#stopJobs(error);
    this.flusher.failWaiters(error);
    this.#store.onFailure(error);
  }

  /** @param onClosing Runs once, when `isUsable` has become false and before the jobs stop. */
  close(onClosing: () => void): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    onClosing();
    const error = new EnvelopeError('CLOSED', 'the store was closed');
    this.scrubber?.stop();
    this.#stopJobs(error);
    this.tables.close();
    this.flusher.failWaiters(error);
  }

  #stopJobs(error: Error): void {
    this.flusher.stop();
    this.repair.stop();
    this.collector.stop();
    this.reclaimer.stop();
    this.compactor.stop(error);
  }

  #logDamage(table: Table, { message: why }: CorruptionError): void {
    if (this.#loggedDamage.has(table)) return;
    this.#settings.logger.log('error', 'table-damaged', { path: table.path, why });
    this.#loggedDamage.add(table);
  }

  #updatePressure(): void {
    // Slow writers down only while a compaction is running. Otherwise their waiting would not reduce the backlog.
    const { isBusy, isStuck } = this.compactor;
    this.#compactionPressure = isBusy && !isStuck ? this.#pressureOfBacklog() : 'none';
    const isWritable = this.pressure !== 'stop';
    if (isWritable === this.#wasWritable) return;
    this.#wasWritable = isWritable;
    if (isWritable) this.#store.onWritable();
    else this.stalls++;
  }

  #pressureOfBacklog(): WritePressure {
    const { slowAtRuns, stopAtRuns, slowAtDebtBytes, stopAtDebtBytes, mergeAtTables } = this.#settings;
    const runs = pendingRuns(this.tables.version, this.#settings);
    const debt = debtBytes(this.tables.version, this.#settings);
    if (runs >= Math.max(stopAtRuns, 2 * mergeAtTables) || debt >= stopAtDebtBytes) {
      rarely('writes wait for a compaction');
      return 'stop';
    }
    return runs >= Math.max(slowAtRuns, mergeAtTables + 1) || debt >= slowAtDebtBytes ? 'slow' : 'none';
  }
}
