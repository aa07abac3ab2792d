/**
 * Runs the writing part of a flush or compaction, and opens the new tables. The run is written in short steps on this
 * thread, or by another thread (see `run_builder.ts`).
 */

import { assert } from '../base/assert.ts';
import { type Outcome, toError } from '../base/errors.ts';
import { rarely } from '../base/rare.ts';
import type { Clock } from '../io/clock.ts';
import type { AppendFile } from '../io/disk.ts';
import type { Index } from '../log/entry.ts';
import { Memtable } from './memtable.ts';
import type { BuildOrder, BuildSource, RunBuilder, StartedBuild } from './run_builder.ts';
import { flushInput, mergeInput, type RunInput } from './run_input.ts';
import { writerOf } from './run_writer.ts';
import { tablePath } from './store_files.ts';
import type { StoreSettings } from './store_options.ts';
import type { KeySpan, Table, TableIdentity } from './table.ts';
import type { TablesWriter } from './table_outputs.ts';
import { openTableInSteps, type TableReader, type TableReadOptions } from './table_reader.ts';
import type { KeptValues } from './value_writers.ts';

export interface RunBuildJob {
  readonly nextNumber: () => number;
  /** Whether writers are waiting for the result. */
  readonly isUrgent: () => boolean;
  /** See `RunWriterOptions`. */
  readonly cutAt?: Uint8Array | undefined;
}

/** The live blocks of the value tables that are rewritten as table `valueId`. */
interface LiveValues {
  readonly valueId: number;
  readonly kept: readonly { readonly table: Table; readonly blocks: readonly number[] }[];
}

export interface FlushOrMerge extends RunBuildJob {
  /** The memtable to flush, the runs to merge (newest first), or the values to copy. */
  readonly source: Memtable | readonly (readonly Table[])[] | LiveValues;
  /** The runs that are older than the source, newest first. */
  readonly below: readonly { readonly tables: readonly KeySpan[] }[];
  readonly snapshots: readonly Index[];
  /** The expiry time stored in the tables, or 0 if nothing has expired. */
  readonly timeMs: number;
}

export interface Build {
  /** Completed steps, each of `stepBytes` of records. */
  readonly steps: number;
  /** Cancels the build. `done` is never called. */
  stop(): void;
  /** Removes the files of a failed or stopped build. Files that cannot be removed now are removed at the next open. */
  discard(): void;
}

type Done = (outcome: Outcome<TableReader[]>) => void;

/** How many file numbers a build on another thread reserves per expected table. Unused numbers do no harm. */
const SPARE_NUMBERS = 64;

/**
 * Calls `done` later with the new tables. After an error, partial files may remain: see `discard`.
 * @throws CorruptionError if an input table could not be opened.
 */
export function startBuild(options: StoreSettings, job: FlushOrMerge, done: Done): Build {
  if (options.runBuilder !== null) return new OtherThreadBuild(options, options.runBuilder, job, done);
  return new SameThreadBuild(options, job, inputOf(job, options), done);
}

function inputOf(
  { source, snapshots, timeMs, below }: FlushOrMerge,
  { expiry }: StoreSettings,
): RunInput | KeptValues {
  if ('kept' in source)
    return { ...source, kept: source.kept.map(({ table, blocks }) => ({ reader: table.reader, blocks })) };
  const context = { snapshots, timeMs, below: below.map(({ tables }) => tables) };
  return source instanceof Memtable
    ? flushInput(source, context, expiry)
    : mergeInput(source, context, expiry);
}

export class SameThreadBuild implements Build {
  readonly #options: StoreSettings;
  readonly #job: RunBuildJob;
  readonly #writer: TablesWriter;
  readonly #done: Done;
  readonly #losses: number;
  #steps: Generator<AppendFile | null, void> | null = null;
  #opening: NewTableOpener | null = null;
  #stopped = false;
  steps = 0;

  constructor(options: StoreSettings, job: RunBuildJob, input: RunInput | KeptValues, done: Done) {
    this.#options = options;
    this.#job = job;
    this.#writer = writerOf(
      { disk: options.disk, options: { ...options, cutAt: job.cutAt }, nextNumber: job.nextNumber },
      input,
    );
    this.#done = done;
    this.#losses = options.names.losses;
    options.clock.after(0, this.#step);
  }

  stop(): void {
    this.#stopped = true;
    this.#writer.close();
    this.#opening?.stop();
  }

  discard(): void {
    discard(this.#options, this.#writer.numbers);
  }

  readonly #step = (): void => {
    if (this.#stopped) return;
    try {
      this.#steps ??= this.#writer.steps();
      this.steps++;
      const { done, value } = this.#steps.next();
      if (done === true) this.#finish();
      else if (value) this.#sync(value);
      else planStep(this.#options.clock, this.#job, this.#step);
    } catch (error) {
      this.#fail(error);
    }
  };

  #sync(file: AppendFile): void {
    file.sync((error) => {
      if (this.#stopped) return;
      file.close();
      if (error === null) this.#step();
      else this.#fail(error);
    });
  }

  #finish(): void {
    const { numbers } = this.#writer;
    if (numbers.length === 0) rarely('a merge leaves nothing');
    this.#opening = new NewTableOpener(
      this.#options,
      this.#job,
      { numbers, losses: this.#losses },
      this.#done,
    );
  }

  #fail(error: unknown): void {
    this.#writer.close();
    this.#done({ ok: false, error: toError(error) });
  }
}

/** A flush or compaction whose tables are written by another thread. */
class OtherThreadBuild implements Build {
  readonly #options: StoreSettings;
  readonly #numbers: BuildOrder['numbers'];
  readonly #started: StartedBuild;
  #opening: NewTableOpener | null = null;
  #isBuilt = false;

  constructor(options: StoreSettings, builder: RunBuilder, job: FlushOrMerge, done: Done) {
    const { source, snapshots, timeMs, below } = job;
    const count = SPARE_NUMBERS * (1 + Math.ceil(bytesOf(source) / options.tableBytes));
    const first = job.nextNumber();
    for (let n = 1; n < count; n++) {
      const number = job.nextNumber();
      assert(number === first + n, 'reserved file numbers are consecutive', { first, number });
    }
    this.#options = options;
    this.#numbers = { first, count };
    const order = {
      options: {
        directory: options.directory,
        tableBytes: options.tableBytes,
        cutAt: job.cutAt?.slice(),
        stepBytes: options.stepBytes,
        blockBytes: options.blockBytes,
        restartInterval: options.restartInterval,
        filterBitsPerKey: options.filterBitsPerKey,
        largeValueBytes: options.largeValueBytes,
      },
      compression: options.compression?.name ?? null,
      source: sourceOf(source, options),
      below: below.map(({ tables }) => tables.map(spanOf)),
      snapshots,
      timeMs,
      expires: options.expiry !== null,
      numbers: this.#numbers,
    };
    const { losses } = options.names;
    this.#started = builder.build(order, (outcome) => {
      this.#isBuilt = true;
      if (outcome.ok)
        this.#opening = new NewTableOpener(options, job, { numbers: outcome.value, losses }, done);
      else done(outcome);
    });
  }

  get steps(): number {
    return this.#started.steps;
  }

  stop(): void {
    if (!this.#isBuilt) this.#started.stop();
    this.#opening?.stop();
  }

  discard(): void {
    const { first, count } = this.#numbers;
    discard(
      this.#options,
      Array.from({ length: count }, (_none, at) => first + at),
    );
  }
}

interface NewTables {
  readonly numbers: readonly number[];
  /** How many directory syncs had failed before the first table was created: see `DirectorySync.losses`. */
  readonly losses: number;
}

/**
 * Syncs the names of new tables and opens them. It takes one step per turn, because loading a large index takes
 * milliseconds.
 */
class NewTableOpener {
  readonly #options: StoreSettings;
  readonly #job: RunBuildJob;
  readonly #numbers: readonly number[];
  readonly #done: Done;
  readonly #readers: TableReader[] = [];
  #steps: Generator<void, TableReader> | null = null;
  #stopped = false;

  constructor(options: StoreSettings, job: RunBuildJob, { numbers, losses }: NewTables, done: Done) {
    this.#options = options;
    this.#job = job;
    this.#numbers = numbers;
    this.#done = done;
    if (numbers.length === 0) this.#open();
    else options.names.sync(this.#onNamed, losses);
  }

  stop(): void {
    this.#stopped = true;
    this.#steps?.return(undefined as never);
    for (const reader of this.#readers) reader.close();
  }

  readonly #onNamed = (error: Error | null): void => {
    if (this.#stopped) return;
    if (error === null) this.#open();
    else this.#fail(error);
  };

  readonly #open = (): void => {
    if (this.#stopped) return;
    const { disk, directory, clock, blockCache, compressions, damagedTables } = this.#options;
    const number = this.#numbers[this.#readers.length];
    if (number === undefined) {
      this.#stopped = true;
      this.#done({ ok: true, value: this.#readers });
      return;
    }
    try {
      const unreadable = damagedTables === 'quarantine' ? 'damage' : 'error';
      const reading: TableReadOptions = { cache: blockCache, compressions, unreadable };
      this.#steps ??= openTableInSteps(disk, tablePath(directory, number), number, reading);
      const { done, value } = this.#steps.next();
      if (done === true) {
        this.#readers.push(value);
        this.#steps = null;
      }
    } catch (error) {
      this.#fail(error);
      return;
    }
    planStep(clock, this.#job, this.#open);
  };

  #fail(error: unknown): void {
    this.stop();
    this.#done({ ok: false, error: toError(error) });
  }
}

/** A timer gives the event loop a millisecond's rest. When writers are waiting, the step runs in the next turn instead. */
function planStep(clock: Clock, job: RunBuildJob, step: () => void): void {
  if (job.isUrgent()) clock.later(step);
  else clock.after(0, step);
}

function discard({ disk, directory }: StoreSettings, numbers: readonly number[]): void {
  for (const number of numbers) {
    try {
      if (disk.exists(tablePath(directory, number))) disk.remove(tablePath(directory, number));
    } catch {
      rarely('the output of a failed build cannot be removed');
    }
  }
}

/** The input bytes that may be spread over several tables. */
function bytesOf(source: FlushOrMerge['source']): number {
  if ('kept' in source) return 0;
  if (source instanceof Memtable) return source.usedBytes;
  return source.flat().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}

/** Copies the keys, because sending a view to another thread would copy its whole buffer. */
function spanOf({ low, end }: KeySpan): KeySpan {
  return { low: low.slice(), end: end.slice() };
}

function identityOf(table: Table): TableIdentity {
  return { number: table.number, path: table.path, ...spanOf(table) };
}

function sourceOf(source: FlushOrMerge['source'], { damagedTables }: StoreSettings): BuildSource {
  if (source instanceof Memtable) return { type: 'memtable', memtable: source.share() };
  if (!('kept' in source)) return { type: 'runs', runs: source.map((tables) => tables.map(identityOf)) };
  const kept = source.kept.map(({ table, blocks }) => ({ table: identityOf(table), blocks }));
  return {
    type: 'values',
    valueId: source.valueId,
    kept,
    unreadable: damagedTables === 'quarantine' ? 'damage' : 'error',
  };
}
