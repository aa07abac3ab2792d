/**
 * The seam that lets another thread write runs. A build order is plain data: it shares the memtable's bytes, and names the
 * tables for the other thread to open.
 */
import { assert } from '../base/assert.ts';
import type { Outcome } from '../base/errors.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { ExpiryRule } from './expiry.ts';
import { Memtable, type SharedMemtable } from './memtable.ts';
import { flushInput, type InputContext, mergeInput, type RunInput } from './run_input.ts';
import { writerOf } from './run_writer.ts';
import type { TableIdentity } from './table.ts';
import type { Unreadable } from './table_file.ts';
import type { RunWriterOptions, TablesWriter } from './table_outputs.ts';
import { openTable, type TableReader } from './table_reader.ts';
import type { KeptValues } from './value_writers.ts';

export interface RunBuilder {
  /** Announces that `build` will be called soon, so that slow start-up work can begin now. */
  prepare(): void;
  /**
   * Starts writing a run. Calls `done` later with the table numbers. The files are synced, but their directory is not. After
   * an error, partial files may remain.
   */
  build(order: BuildOrder, done: (outcome: Outcome<readonly number[]>) => void): StartedBuild;
}

export interface StartedBuild {
  readonly steps: number;
  /** After this returns, nothing more is written and `done` is never called. */
  stop(): void;
}

export interface BuildOrder extends InputContext {
  readonly options: Omit<RunWriterOptions, 'compression'>;
  readonly compression: string | null;
  readonly source: BuildSource;
  /** Whether the store has an expiry rule. */
  readonly expires: boolean;
  /** The file numbers `[first, first + count)` are reserved for the new tables. They always suffice. */
  readonly numbers: { readonly first: number; readonly count: number };
}

export type BuildSource =
  | { readonly type: 'memtable'; readonly memtable: SharedMemtable }
  /** The runs to merge, newest first. Their files exist until the build ends. */
  | { readonly type: 'runs'; readonly runs: readonly (readonly TableIdentity[])[] }
  /** The value tables to rewrite, and their live blocks. */
  | {
      readonly type: 'values';
      readonly valueId: number;
      /** As damage, an unreadable value is reported with its offset, which a repair needs. */
      readonly unreadable: Unreadable;
      readonly kept: readonly { readonly table: TableIdentity; readonly blocks: readonly number[] }[];
    };

/** Code that cannot be sent to another thread. The builder thread must supply the same code as the store uses. */
export interface BuilderParts {
  readonly rule: ExpiryRule;
  readonly compressions: readonly Compression[];
}

/** Executes a build order on the builder's thread. */
export class BuildOrderExecution {
  readonly writer: TablesWriter;
  readonly #readers: TableReader[] = [];

  /** @throws CorruptionError, DiskError when a table cannot be opened. */
  constructor(disk: Disk, order: BuildOrder, parts: BuilderParts) {
    const { first, count } = order.numbers;
    let used = 0;
    const nextNumber = (): number => {
      assert(used < count, 'a build order reserves enough file numbers', { count });
      return first + used++;
    };
    const { compression: name } = order;
    const compression = parts.compressions.find((one) => one.name === name) ?? null;
    assert(name === null || compression !== null, 'the builder thread has the compression', { name });
    const options = { ...order.options, compression };
    this.writer = writerOf({ disk, options, nextNumber }, this.#inputOf(disk, order, parts));
  }

  /** Closes all files. */
  close(): void {
    this.writer.close();
    for (const reader of this.#readers) reader.close();
  }

  #inputOf(disk: Disk, order: BuildOrder, parts: BuilderParts): RunInput | KeptValues {
    const { source } = order;
    const rule = order.expires ? parts.rule : null;
    if (source.type === 'memtable') return flushInput(Memtable.of(source.memtable), order, rule);
    const unreadable = source.type === 'values' ? source.unreadable : 'error';
    const open = ({ path, number }: TableIdentity): TableReader => {
      const reader = openTable(disk, path, number, { cache: null, ...parts, unreadable });
      this.#readers.push(reader);
      return reader;
    };
    try {
      if (source.type === 'values')
        return { ...source, kept: source.kept.map(({ table, blocks }) => ({ reader: open(table), blocks })) };
      const runs = source.runs.map((tables) =>
        tables.map((table) => ({ reader: open(table), end: table.end })),
      );
      return mergeInput(runs, order, rule);
    } catch (error) {
      for (const reader of this.#readers) reader.close();
      throw error;
    }
  }
}
