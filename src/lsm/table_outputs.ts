/** The files that one flush or compaction creates. */
import type { AppendFile, Disk } from '../io/disk.ts';
import { tablePath } from './store_files.ts';
import { TableWriter, type TableWriterOptions } from './table_writer.ts';

export interface RunWriterOptions extends TableWriterOptions {
  readonly directory: string;
  /** A new table is started once the current one has this many bytes of data. */
  readonly tableBytes: number;
  /** A table also ends before this key. */
  readonly cutAt?: Uint8Array | undefined;
  /** How many bytes of records the writer processes before it yields. */
  readonly stepBytes: number;
  /** Values of at least this length go into value tables. */
  readonly largeValueBytes: number;
}

export interface TableFiles {
  readonly disk: Disk;
  readonly options: RunWriterOptions;
  /** Returns an unused file number. */
  readonly nextNumber: () => number;
}

/** Writes tables, as a generator. The caller schedules the steps. */
export interface TablesWriter {
  /** The tables that were begun so far. */
  readonly numbers: readonly number[];
  /**
   * Yields null between steps, and yields each finished file. The caller must sync and close it before the next step.
   * @throws CorruptionError, DiskError
   */
  steps(): Generator<AppendFile | null, void>;
  close(): void;
}

export interface TableWriting {
  readonly number: number;
  readonly file: AppendFile;
  readonly writer: TableWriter;
}

export class TableOutputs {
  readonly numbers: number[] = [];
  readonly #files: TableFiles;
  readonly #open = new Set<AppendFile>();
  #stepBytes = 0;

  constructor(files: TableFiles) {
    this.#files = files;
  }

  beginKeys(): TableWriting {
    return this.#begin(() => this.#files.options);
  }

  /** @param valueId Null for a table of new values, whose id is its number. */
  beginValues(valueId: number | null): TableWriting {
    const options = { ...this.#files.options, blockBytes: 1, filterBitsPerKey: 0 };
    return this.#begin((number) => ({ ...options, valueId: valueId ?? number }));
  }

  *finish({ writer, file }: TableWriting): Generator<AppendFile | null, void> {
    for (const _step of writer.finish()) yield null;
    yield file;
    this.#open.delete(file);
  }

  /** Counts processed bytes. Returns true when the step should end. */
  spend(bytes: number): boolean {
    this.#stepBytes += bytes;
    if (this.#stepBytes < this.#files.options.stepBytes) return false;
    this.#stepBytes = 0;
    return true;
  }

  close(): void {
    for (const file of this.#open) file.close();
  }

  #begin(optionsOf: (number: number) => TableWriterOptions): TableWriting {
    const { disk, options, nextNumber } = this.#files;
    const number = nextNumber();
    this.numbers.push(number);
    const file = disk.create(tablePath(options.directory, number));
    this.#open.add(file);
    return { number, file, writer: new TableWriter(file, number, optionsOf(number)) };
  }
}
