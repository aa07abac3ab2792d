/**
 * Runs compactions in the background, one at a time: choose a job, merge in steps, sync, then commit to the manifest.
 *
 * The inputs stay untouched until the manifest lists the output. A job that runs out of disk space is retried later. A
 * damaged input stops all compaction or, with quarantine, is excluded from later jobs.
 */

import { CorruptionError, EnvelopeError } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { isReadError } from '../base/read_error.ts';
import { isShortage } from '../base/shortage.ts';
import type { Timer } from '../io/clock.ts';
import type { BackgroundHost } from './background_host.ts';
import {
  type Compaction,
  chooseCompaction,
  chooseDrop,
  compactAll,
  type ExpiryCutoff,
  fitCompaction,
  pendingRuns,
} from './compaction.ts';
import { VALUE_LEVEL } from './manifest.ts';
import type { Reclaimer } from './reclaimer.ts';
import { ALL_VISIBLE } from './record.ts';
import { type Build, type FlushOrMerge, startBuild } from './run_build.ts';
import type { Claim } from './shared_space.ts';
import type { CompactionProgress, StoreSettings } from './store_options.ts';
import { getFromTables } from './store_reads.ts';
import type { Table } from './table.ts';
import type { TableReader } from './table_reader.ts';
import type { TableSet } from './table_set.ts';
import { collectionOf, type ValueCollector } from './value_collector.ts';
import type { Version } from './version.ts';

type Done = (error: Error | null) => void;

export interface CompactorHost extends BackgroundHost {
  /** Supplies optional jobs, which only free space, when nothing else is due. */
  readonly reclaimer: Pick<Reclaimer, 'nextJob' | 'endRound'>;
  readonly collector: Pick<ValueCollector, 'nextJob' | 'findLive'>;
  readonly flusher: { readonly isBusy: boolean };
}

const MERGE_DOES_NOT_FIT =
  'the disk has no space to merge all tables at once; the space of deleted data comes back without that';

export class Compactor {
  readonly #options: StoreSettings;
  readonly #tables: TableSet;
  readonly #host: CompactorHost;
  #build: Build | null = null;
  #retry: Timer | null = null;
  /** The error while a job waits for disk space, otherwise null. */
  outOfSpace: Error | null = null;
  /** The last due job that writes tables ran out of space. */
  #hasLackedSpace = false;
  /** The current job's claim on the shared space. */
  #claim: Claim | undefined;
  #isBusy = false;
  /** The current job only frees space. It never makes writers wait. */
  #isOptional = false;
  #isPaused = false;
  #stopped = false;
  /** Callbacks of `mergeAll`, oldest first. */
  #waiters: Done[] = [];
  /** The `mergeAll` callbacks to call when the running compaction ends. */
  #waitedFor: readonly Done[] = [];
  /** A `mergeAll` that has merged the keys, and the value tables that it has yet to collect. */
  #finishing: {
    readonly waiters: readonly Done[];
    readonly tables: readonly Table[];
    readonly totalBytes: number;
  } | null = null;
  /** Keys and values take turns, so that neither starves. */
  #isTurnOfValues = false;
  /** The progress when the current job began, and the job's own input bytes. A `mergeAll` consists of several jobs. */
  #job: { readonly began: CompactionProgress; readonly bytes: number } | null = null;
  merges = 0;
  moves = 0;
  mergedBytes = 0;

  constructor(options: StoreSettings, tables: TableSet, host: CompactorHost) {
    this.#options = options;
    this.#tables = tables;
    this.#host = host;
  }

  /** True while a job is running or waits for disk space. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /**
   * A due job does not fit on a disk that is short of space. Deletions must not wait for the job, and smaller jobs that
   * free space must get their turn.
   */
  get isStuck(): boolean {
    return this.#hasLackedSpace && this.#options.space?.isShort === true;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Merges all tables into one run, and then drops all dead values. Calls `done` later, or at once if there is nothing to merge. */
  mergeAll(done: Done): void {
    this.#waiters.push(done);
    this.work();
  }

  /** Cancels a `mergeAll` callback. The merge stops if no other caller waits for it. */
  abandon(done: Done): void {
    if (!this.#waiters.includes(done)) return;
    this.#waiters = this.#waiters.filter((other) => other !== done);
    if (this.#finishing?.waiters.includes(done))
      this.#finishing = {
        ...this.#finishing,
        waiters: this.#finishing.waiters.filter((other) => other !== done),
      };
    const isWanted = this.#waitedFor.some((other) => this.#waiters.includes(other));
    if (this.#waitedFor.includes(done) && !isWanted && this.#cancel()) this.work();
  }

  get progress(): CompactionProgress | null {
    const job = this.#job;
    if (!this.#isBusy || job === null) return null;
    const built = this.#retry === null ? job.bytes : 0;
    const bytes =
      this.#build === null ? built : Math.min(job.bytes, this.#build.steps * this.#options.stepBytes);
    return { ...job.began, doneBytes: job.began.doneBytes + bytes };
  }

  /** Starts the next due job, unless one is running. */
  work(): void {
    if (this.#isOptional && this.#host.isUrgent() && this.#cancel()) this.#host.reclaimer.endRound();
    if (this.#isBusy || this.#isPaused || this.#stopped) return;
    const { version } = this.#tables;
    this.#isOptional = false;
    if (this.#waiters.length === 0) {
      const expired = this.#expiredIn(version);
      const visible = this.#host.snapshots()[0] ?? ALL_VISIBLE;
      const ofKeys = chooseDrop(version, visible) ?? chooseCompaction(version, this.#options, expired);
      const ofValues = this.#host.collector.nextJob(this.#host.flusher.isBusy ? 'forbidden' : 'allowed');
      const mayKeysWait = this.isStuck || pendingRuns(version, this.#options) < this.#options.slowAtRuns;
      const due = this.#isTurnOfValues && mayKeysWait ? (ofValues ?? ofKeys) : (ofKeys ?? ofValues);
      if (due === null) [this.outOfSpace, this.#hasLackedSpace] = [null, false];
      const mayReclaim = due === null || (this.isStuck && due.kind === 'merge');
      const choice = (mayReclaim ? this.#host.reclaimer.nextJob() : null) ?? due;
      this.#isOptional = choice !== due;
      const bytesMax = this.#options.space?.compactionBytesMax ?? Number.POSITIVE_INFINITY;
      if (choice !== null) this.#start(fitCompaction(choice, version, this.#options, bytesMax), expired, []);
      return;
    }
    if (this.#finishing !== null) {
      this.#finishMerge(this.#finishing.waiters, this.#finishing.tables);
      return;
    }
    // Copy the list. Later callers need a merge of their own, since snapshots may be released after this one begins.
    const waiters = [...this.#waiters];
    const damaged = version.placed().find(({ table }) => table.damage !== null);
    const expired = this.#expiredIn(version);
    const choice = damaged === undefined ? compactAll(version, this.#options, expired) : null;
    if (choice !== null) {
      const { space } = this.#options;
      // A merge that cannot fit would keep the smaller jobs from freeing space.
      if (space?.isShort === true && bytesOf(choice.inputs.flat()) > space.freeBytes)
        this.#endMerge(waiters, new EnvelopeError('NO_SPACE', MERGE_DOES_NOT_FIT));
      else this.#start(choice, expired, waiters);
      return;
    }
    if (damaged === undefined) this.#finishMerge(waiters, version.valueTables);
    else this.#endMerge(waiters, damaged.table.damage);
  }

  /** Collects the first of the value tables that still exists. */
  #finishMerge(waiters: readonly Done[], unchecked: readonly Table[]): void {
    const current = new Set(this.#tables.version.valueTables);
    const tables = unchecked.filter((table) => current.has(table));
    const [table] = tables;
    if (table === undefined || table.damage !== null) this.#endMerge(waiters, table?.damage ?? null);
    else if (!waiters.some((done) => this.#waiters.includes(done))) this.#endMerge(waiters, null);
    else {
      this.#finishing = { waiters, tables, totalBytes: this.#finishing?.totalBytes ?? bytesOf(tables) };
      this.#start(collectionOf([table]), { timeMs: 0, heldSequence: 0 }, waiters);
    }
  }

  #endMerge(waiters: readonly Done[], error: Error | null): void {
    const ready = waiters.filter((done) => this.#waiters.includes(done));
    this.#waiters = this.#waiters.filter((done) => !waiters.includes(done));
    this.#finishing = null;
    for (const done of ready) done(error);
    this.work();
  }

  /** Stops compacting until `resume`. A running merge is cancelled, and restarts then. */
  pause(): void {
    this.#isPaused = true;
    this.#cancel();
  }

  /** Cancels the job that is being built or waits for space. Returns false if there is none. */
  #cancel(): boolean {
    if (this.#build === null && this.#retry === null) return false;
    rarely('a compaction is cancelled');
    this.#build?.stop();
    this.#build?.discard();
    this.#build = null;
    this.#releaseSpace();
    this.#retry?.cancel();
    this.#retry = null;
    this.outOfSpace = null;
    this.#isBusy = false;
    return true;
  }

  resume(): void {
    this.#isPaused = false;
    this.work();
  }

  /** Stops permanently, and passes the error to all waiting callers. */
  stop(error: Error): void {
    this.#stopped = true;
    this.#build?.stop();
    this.#releaseSpace();
    this.#retry?.cancel();
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const done of waiters) done(error);
  }

  /** Which values count as expired. It uses the time stored in the tables, because no crash can roll that time back. */
  #expiredIn(version: Version): ExpiryCutoff {
    const { expiry } = this.#options;
    if (expiry === null) return { timeMs: 0, heldSequence: 0 };
    const snapshots = this.#host.snapshots();
    const heldSequence = snapshots[snapshots.length - 1] ?? -1;
    try {
      const timeMs = expiry.timeIn((key) => getFromTables(version, key, ALL_VISIBLE));
      return { timeMs, heldSequence };
    } catch {
      rarely('the time in the tables cannot be read');
      return { timeMs: 0, heldSequence };
    }
  }

  #start(choice: Compaction, { timeMs }: ExpiryCutoff, waiters: readonly Done[]): void {
    this.#isBusy = true;
    this.#waitedFor = waiters;
    this.#isTurnOfValues = choice.level !== VALUE_LEVEL;
    const { inputs } = choice;
    this.#job = { began: this.#progressBefore(choice, waiters.length > 0), bytes: bytesOf(inputs.flat()) };
    if (choice.kind === 'drop') {
      sometimes('tables under a range tombstone are deleted unread');
      this.#commit(choice, [], waiters);
      return;
    }
    if (choice.kind === 'move') {
      sometimes('a table moves a level down');
      this.moves++;
      this.#commit(choice, [], waiters);
      return;
    }
    if (choice.level === VALUE_LEVEL) this.#collect(choice, waiters);
    else {
      sometimes('tables are merged');
      this.#write(choice, inputs, timeMs, waiters);
    }
  }

  #progressBefore({ inputs, level, kind }: Compaction, isOfAll: boolean): CompactionProgress {
    const { valueTables } = this.#tables.version;
    if (!isOfAll) return { level, isOfAll, inputBytes: bytesOf(inputs.flat()), doneBytes: 0 };
    const leftBytes =
      kind === 'values'
        ? bytesOf(this.#finishing?.tables ?? [])
        : bytesOf([...inputs.flat(), ...valueTables]);
    const inputBytes = Math.max(leftBytes, kind === 'values' ? (this.#finishing?.totalBytes ?? 0) : 0);
    return { level, isOfAll, inputBytes, doneBytes: inputBytes - leftBytes };
  }

  #collect(choice: Compaction, waiters: readonly Done[]): void {
    const [tables] = choice.inputs;
    const stop = this.#host.collector.findLive(tables, (live) => {
      this.#build = null;
      const dead = tables.filter((_table, at) => live[at].length === 0);
      const [first] = tables;
      const isUnchanged = tables.length === 1 && first.deadShare === 0 && !first.hasDamagedValues;
      if (dead.length > 0) this.#commit({ ...choice, inputs: [dead] }, [], waiters);
      else if (isUnchanged || choice.kind === 'dead-values') this.#onDone(choice, waiters);
      else {
        sometimes('live values are copied to a new value table');
        const kept = tables.map((table, at) => ({ table, blocks: live[at] }));
        this.#write(choice, { valueId: choice.run, kept }, 0, waiters);
      }
    });
    this.#build = { steps: 0, stop, discard: () => {} };
  }

  /** Writes the job's output once the other stores on the disk leave room for it. */
  #write(choice: Compaction, source: FlushOrMerge['source'], timeMs: number, waiters: readonly Done[]): void {
    const { space, clock } = this.#options;
    const build = (): void => this.#startBuild(choice, source, timeMs, waiters);
    const waiting: Build = { steps: 0, stop: () => {}, discard: () => {} };
    this.#claim = space?.claim(bytesOf(choice.inputs.flat()), () =>
      clock.later(() => {
        if (this.#build !== waiting || this.#stopped) return;
        this.#build = null;
        build();
      }),
    );
    if (this.#claim?.isGranted === false) this.#build = waiting;
    else build();
  }

  #releaseSpace(): void {
    this.#claim?.end();
    this.#claim = undefined;
  }

  #startBuild(
    choice: Compaction,
    source: FlushOrMerge['source'],
    timeMs: number,
    waiters: readonly Done[],
  ): void {
    const { inputs, below, cutAt } = choice;
    try {
      const { nextNumber } = this.#tables;
      const { isUrgent } = this.#host;
      const snapshots = this.#host.snapshots();
      const job = { source, below, snapshots, timeMs, nextNumber, isUrgent, cutAt };
      this.#build = startBuild(this.#options, job, (outcome) => {
        const build = this.#build;
        this.#build = null;
        if (outcome.ok) this.#commit(choice, outcome.value, waiters);
        else {
          build?.discard();
          this.#onError(outcome.error, inputs.flat());
        }
      });
    } catch (error) {
      this.#onError(
        error instanceof Error ? error : new EnvelopeError('INTERNAL', String(error)),
        inputs.flat(),
      );
    }
  }

  #commit(choice: Compaction, built: readonly TableReader[], waiters: readonly Done[]): void {
    const { inputs, level, run, kind } = choice;
    const removed = inputs.flat();
    if (built.length + removed.length > 1 && level > 0) sometimes('a deeper level is rewritten');
    this.#tables.change({
      flushedIndex: null,
      built,
      level,
      run,
      removed,
      moved: kind === 'move' ? removed : [],
      onDurable: () => {
        if (kind === 'merge' || kind === 'values') this.merges++;
        for (const { sizeBytes } of built) this.mergedBytes += sizeBytes;
        this.#onDone(choice, waiters);
      },
    });
  }

  #onDone({ kind }: Compaction, waiters: readonly Done[]): void {
    this.#releaseSpace();
    this.#isBusy = false;
    this.outOfSpace = null;
    if (kind === 'merge' && !this.#isOptional) this.#hasLackedSpace = false;
    if (waiters.length > 0) {
      const tables =
        kind === 'values' ? (this.#finishing?.tables.slice(1) ?? []) : this.#tables.version.valueTables;
      if (tables.length === 0) this.#endMerge(waiters, null);
      else
        this.#finishing = {
          waiters: this.#finishing?.waiters ?? waiters,
          tables,
          totalBytes: this.#job?.began.inputBytes ?? 0,
        };
    }
    this.work();
    this.#host.work();
  }

  #onError(failure: Error, inputs: readonly Table[]): void {
    const { clock, damagedTables, outOfSpaceRetryMs } = this.#options;
    this.#releaseSpace();
    const error = damagedTables === 'quarantine' ? asDamage(failure, inputs) : failure;
    const damaged =
      error instanceof CorruptionError ? inputs.find(({ path }) => path === error.path) : undefined;
    // The new table failed verification, so the job is retried.
    const isNewTableBad =
      damagedTables === 'quarantine' && error instanceof CorruptionError && damaged === undefined;
    if (isShortage(error) && this.#isOptional) {
      this.#isBusy = false;
      this.#host.reclaimer.endRound();
      this.#host.work();
      return;
    }
    if (isShortage(error) || isNewTableBad) {
      if (isNewTableBad) rarely('a merged table is damaged at once');
      else rarely('there is no space for a compaction');
      this.#retry = clock.after(outOfSpaceRetryMs, () => {
        this.#retry = null;
        this.#isBusy = false;
        this.work();
        this.#host.work();
      });
      if (!isNewTableBad) {
        this.#host.onOutOfSpace(error);
        this.outOfSpace = error;
        this.#hasLackedSpace = true;
      }
      return;
    }
    if (damagedTables === 'quarantine' && error instanceof CorruptionError && damaged !== undefined) {
      this.#isBusy = false;
      this.#host.onDamage(damaged, error);
      this.work();
      this.#host.work();
    } else this.#host.onFailure(error);
  }
}

function bytesOf(tables: readonly Table[]): number {
  return tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Treats a persistent read error on an input table, reported by the builder thread, as damage to that table. */
function asDamage(error: Error, inputs: readonly Table[]): Error {
  if (!isReadError(error) || !inputs.some(({ path }) => path === error.path)) return error;
  return new CorruptionError(error.path, 0, `the disk does not give what is there (${error.message})`);
}
