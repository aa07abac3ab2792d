/**
 * Flushes immutable memtables to tables, one at a time and oldest first. Also writes the tables of a raft snapshot. When the
 * disk is full it waits and retries. Any other disk error is final.
 */

import { assert } from '../base/assert.ts';
import { CorruptionError, type Outcome } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { isShortage } from '../base/shortage.ts';
import { size } from '../base/sizes.ts';
import type { Timer } from '../io/clock.ts';
import type { Index } from '../log/entry.ts';
import type { BackgroundHost } from './background_host.ts';
import { expiryThatDropsNothing } from './expiry.ts';
import type { ImmutableMemtable, Memtables } from './memtables.ts';
import type { Cursor } from './record.ts';
import { Retention } from './retention.ts';
import { type Build, SameThreadBuild, startBuild } from './run_build.ts';
import type { StoreSettings } from './store_options.ts';
import type { TableReader } from './table_reader.ts';
import type { TableSet } from './table_set.ts';

/** Resident records are written back in slices of this size, each a few milliseconds. */
const WRITE_BACK_BYTES = size('write-back-bytes', 512 * 1024, 100);
const NOTHING_BELOW = { mayHold: () => false };

type Done = (error: Error | null) => void;

/** A raft snapshot that will replace the store's contents. */
interface PendingSnapshotInstall {
  readonly index: Index;
  readonly records: Cursor;
  readonly done: Done;
}

export interface FlusherHost extends BackgroundHost {
  /** True when no other job is changing the tables, so a raft snapshot may replace them. */
  mayReplaceAll(): boolean;
  onFlushed(): void;
  onInstalled(): void;
}

export class Flusher {
  readonly #settings: StoreSettings;
  readonly #tables: TableSet;
  readonly #memtables: Memtables;
  readonly #host: FlusherHost;
  #build: Build | null = null;
  #isBusy = false;
  #retry: Timer | null = null;
  /** The error while a flush waits for disk space, otherwise null. */
  outOfSpace: Error | null = null;
  /** Builds tables on this thread, even if the store has another. */
  avoidsThread = false;
  #incoming: PendingSnapshotInstall | null = null;
  #waiters: { readonly index: Index; readonly done: Done }[] = [];
  /** Flushes, and the table bytes they wrote, since the store was opened. */
  flushes = 0;
  flushedBytes = 0;

  constructor(settings: StoreSettings, tables: TableSet, memtables: Memtables, host: FlusherHost) {
    this.#settings = settings;
    this.#tables = tables;
    this.#memtables = memtables;
    this.#host = host;
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** True while a raft snapshot is being installed. No entry may be applied then. */
  get isInstalling(): boolean {
    return this.#incoming !== null;
  }

  /** Calls `done` when all current immutable memtables are flushed, or at once if there are none. */
  awaitFlush(done: Done): void {
    const index = this.#memtables.coveredIndex;
    if (index === null) done(null);
    else this.#waiters.push({ index, done });
  }

  /** Queues the installation of a raft snapshot (see `Store.install`). It starts once no other job changes tables. */
  install(index: Index, records: Cursor, done: Done): void {
    assert(this.#incoming === null, 'one snapshot is installed at a time', { index });
    this.#incoming = { index, records, done };
  }

  /** Starts the next flush or installation, unless one is running. */
  work(): void {
    if (this.#isBusy) return;
    const { oldest } = this.#memtables;
    if (this.#incoming === null) {
      if (oldest !== undefined) this.#flush(oldest);
    } else if (this.#host.mayReplaceAll()) this.#replaceAll(this.#incoming);
  }

  stop(): void {
    this.#build?.stop();
    this.#retry?.cancel();
  }

  failWaiters(error: Error): void {
    const waiters = this.#waiters.map(({ done }) => done);
    if (this.#incoming !== null) waiters.push(this.#incoming.done);
    this.#incoming = null;
    this.#waiters = [];
    for (const done of waiters) done(error);
  }

  #flush({ memtable, coveredIndex }: ImmutableMemtable): void {
    this.#isBusy = true;
    if (!memtable.writeBackSome(WRITE_BACK_BYTES.value)) {
      sometimes('resident records are written back in slices');
      this.#retry = this.#settings.clock.after(0, () => this.#flush({ memtable, coveredIndex }));
      return;
    }
    if (memtable.isEmpty) {
      // The entries wrote nothing, so only the flushed index advances.
      sometimes('a flush has nothing to write');
      this.#commit([], coveredIndex);
      return;
    }
    const onBuilt = (readers: readonly TableReader[]): void => this.#commit(readers, coveredIndex);
    const job = {
      source: memtable,
      below: this.#tables.version.runs,
      snapshots: this.#host.snapshots(),
      timeMs: 0,
      nextNumber: this.#tables.nextNumber,
      isUrgent: this.#host.isUrgent,
    };
    const settings = this.avoidsThread ? { ...this.#settings, runBuilder: null } : this.#settings;
    this.#build = startBuild(settings, job, (outcome) => this.#onBuilt(outcome, onBuilt));
  }

  #commit(built: readonly TableReader[], coveredIndex: Index): void {
    this.#tables.change({
      flushedIndex: coveredIndex,
      built,
      level: 0,
      run: built[0]?.number ?? 0,
      removed: [],
      moved: [],
      onDurable: () => {
        this.#isBusy = false;
        this.outOfSpace = null;
        this.flushes++;
        for (const { sizeBytes } of built) this.flushedBytes += sizeBytes;
        this.#memtables.retireOldest();
        this.#notifyFlushed();
        this.#host.onFlushed();
      },
    });
  }

  #notifyFlushed(): void {
    const { flushedIndex } = this.#tables;
    const ready = this.#waiters.filter(({ index }) => index <= flushedIndex);
    this.#waiters = this.#waiters.filter(({ index }) => index > flushedIndex);
    for (const { done } of ready) done(null);
  }

  #replaceAll({ index, records, done }: PendingSnapshotInstall): void {
    this.#isBusy = true;
    const memtables = this.#memtables;
    const retention = new Retention({
      snapshots: [],
      tombstones: [],
      below: NOTHING_BELOW,
      expiry: expiryThatDropsNothing(this.#settings.expiry),
    });
    const onBuilt = (built: readonly TableReader[]): void => {
      assert(memtables.appliedIndex <= index, 'nothing is applied while a snapshot is installed', { index });
      const placed = this.#tables.version.placed();
      this.#tables.change({
        flushedIndex: index,
        built,
        level: this.#settings.compaction === 'levelled' ? 1 : 0,
        run: built[0]?.number ?? 0,
        removed: placed.map(({ table }) => table),
        moved: [],
        onDurable: () => {
          this.#isBusy = false;
          this.outOfSpace = null;
          this.#incoming = null;
          memtables.replaceAll(index);
          this.#notifyFlushed();
          done(null);
          this.#host.onInstalled();
        },
      });
    };
    const job = { nextNumber: this.#tables.nextNumber, isUrgent: this.#host.isUrgent };
    const input = { records, retention };
    this.#build = new SameThreadBuild(this.#settings, job, input, (outcome) =>
      this.#onBuilt(outcome, onBuilt),
    );
  }

  #onBuilt(outcome: Outcome<TableReader[]>, onBuilt: (readers: readonly TableReader[]) => void): void {
    const build = this.#build;
    this.#build = null;
    const isNewTableBad = !outcome.ok && this.#isAboutNewTable(outcome.error);
    if (outcome.ok) onBuilt(outcome.value);
    else if (isShortage(outcome.error) || isNewTableBad) {
      build?.discard();
      if (isNewTableBad) rarely('a table is damaged as soon as it is written');
      else {
        rarely('there is no space for a flush');
        this.#host.onOutOfSpace(outcome.error);
        this.outOfSpace = outcome.error;
      }
      this.#retry = this.#settings.clock.after(this.#settings.outOfSpaceRetryMs, () => {
        this.#isBusy = false;
        this.#host.work();
      });
    } else this.#host.onFailure(outcome.error);
  }

  /** Whether a new table failed verification. With quarantine it is written again, since nothing depends on it yet. */
  #isAboutNewTable(error: Error): boolean {
    if (this.#settings.damagedTables !== 'quarantine' || !(error instanceof CorruptionError)) return false;
    return error.path.startsWith(`${this.#settings.directory}/table-`);
  }
}
