/**
 * Copies a store while it is being written. The state at one moment consists of immutable tables and the log entries after
 * them. Both are pinned until the copy ends. The tables are linked, or copied and verified. The entries go into a new log,
 * and a new manifest names the tables.
 */
import { CorruptionError, DiskError } from '../base/errors.ts';
import { copyFile, PIECE_BYTES } from '../directory/file_copy.ts';
import { listStore } from '../directory/file_list.ts';
import { type LogPart, writeLog } from '../directory/log_writing.ts';
import type { Target } from '../directory/target.ts';
import type { Clock } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { Logger } from '../io/logger.ts';
import { resultOf, type Steps } from '../io/steps.ts';
import type { Index } from '../log/entry.ts';
import type { TableEntry } from '../lsm/manifest.ts';
import { type OpenedFiles, renewManifest, tablePath } from '../lsm/store_files.ts';
import { openTable } from '../lsm/table_reader.ts';

/** The pinned state of an open store. */
export interface PinnedStoreState extends LogPart {
  /** See `ManifestState`. */
  readonly mark: number;
  readonly tablesDirectory: string;
  readonly tables: readonly TableEntry[];
  readonly release: () => void;
}

export interface CopyProgress {
  /** Table bytes copied so far, and table bytes read back and verified. */
  readonly copiedBytes: number;
  readonly checkedBytes: number;
  readonly totalBytes: number;
}

export interface LiveCopyOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `link` hard-links the tables where possible. `copy` copies and verifies every byte, and writes a list of all files. */
  readonly tables: 'link' | 'copy';
  /** The available codecs. If a table's codec is missing, its blocks are verified but its records are not. */
  readonly compressions: readonly Compression[];
  readonly onProgress: (progress: CopyProgress) => void;
}

export interface LiveCopy {
  readonly tables: number;
  /** How many of the tables are links; the others are copies. */
  readonly linked: number;
  /** Bytes that the copy does not share with the store. */
  readonly copiedBytes: number;
  /** The copy contains all writes up to this revision. */
  readonly revision: Index;
  /** Why linking failed, or null if it did not. */
  readonly whyCopied: string | null;
}

/** Fills and commits the target. On failure it discards the target and throws. Always releases the state. */
export function* copyLive(
  state: PinnedStoreState,
  target: Target,
  options: LiveCopyOptions,
): Steps<LiveCopy> {
  try {
    yield* target.begin();
    const copy = yield* new LiveCopier(state, target, options).run();
    yield* target.commit();
    return copy;
  } catch (error) {
    yield* target.discard();
    throw error;
  } finally {
    state.release();
  }
}

class LiveCopier {
  readonly #state: PinnedStoreState;
  readonly #directory: string;
  readonly #options: LiveCopyOptions;
  #linked = 0;
  #whyCopied: string | null = null;
  #copiedBytes = 0;
  #checkedBytes = 0;
  #totalBytes = 0;

  constructor(state: PinnedStoreState, target: Target, options: LiveCopyOptions) {
    this.#state = state;
    this.#directory = target.partial;
    this.#options = options;
  }

  *run(): Steps<LiveCopy> {
    const { disk } = this.#options;
    const { tables, lastIndex } = this.#state;
    for (const { number } of tables) {
      const file = disk.open(tablePath(this.#state.tablesDirectory, number));
      this.#totalBytes += file.size;
      file.close();
    }
    for (const { number } of tables) yield* this.#takeTable(number);
    yield* this.#writeManifest();
    this.#copiedBytes += yield* writeLog(this.#options, `${this.#directory}/log`, this.#state);
    if (this.#options.tables === 'copy') yield* listStore(disk, this.#directory);
    return {
      tables: tables.length,
      linked: this.#linked,
      copiedBytes: this.#copiedBytes,
      revision: lastIndex,
      whyCopied: this.#whyCopied,
    };
  }

  *#takeTable(number: number): Steps<void> {
    const { disk, tables } = this.#options;
    const from = tablePath(this.#state.tablesDirectory, number);
    const to = tablePath(`${this.#directory}/tables`, number);
    if (tables === 'link' && this.#link(from, to)) {
      this.#linked++;
      yield null;
      return;
    }
    yield* copyFile(disk, from, to, (bytes) => {
      this.#copiedBytes += bytes;
      this.#reportProgress();
    });
    if (tables === 'copy') yield* this.#check(number, from, to);
  }

  /** Returns false if the file cannot be linked. */
  #link(from: string, to: string): boolean {
    if (this.#whyCopied !== null) return false;
    try {
      this.#options.disk.link(from, to);
      return true;
    } catch (error) {
      // Fall back to copying, which either works or reports the real problem.
      if (!(error instanceof DiskError)) throw error;
      this.#whyCopied = error.message;
      return false;
    }
  }

  /** Verifies the copy of a table. @throws CorruptionError that names the damaged file */
  *#check(number: number, from: string, to: string): Steps<void> {
    try {
      yield* this.#checkTable(number, to);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      // If the original is damaged too, report the original.
      yield* this.#checkTable(number, from);
      throw error;
    }
  }

  *#checkTable(number: number, path: string): Steps<void> {
    const { disk, compressions } = this.#options;
    const table = openTable(disk, path, number, { cache: null, compressions });
    try {
      // Yield by bytes, not by blocks: one large value makes a large block.
      let pauseAt = this.#checkedBytes + PIECE_BYTES.value;
      for (let block = 0; block < table.blocks; block++) {
        this.#checkedBytes += table.verifyRecords(block);
        if (this.#checkedBytes >= pauseAt) {
          pauseAt = this.#checkedBytes + PIECE_BYTES.value;
          this.#reportProgress();
          yield null;
        }
      }
      this.#checkedBytes += table.verifySections();
      this.#reportProgress();
    } finally {
      table.close();
    }
  }

  #reportProgress(): void {
    const { onProgress } = this.#options;
    onProgress({
      copiedBytes: this.#copiedBytes,
      checkedBytes: this.#checkedBytes,
      totalBytes: this.#totalBytes,
    });
  }

  *#writeManifest(): Steps<void> {
    const { disk } = this.#options;
    const { tables, flushedIndex, mark } = this.#state;
    // `renewManifest` raises `nextFile` above the table numbers.
    const state = { flushedIndex, nextFile: 1, tables, mark };
    const directory = `${this.#directory}/tables`;
    const close = ({ manifest }: OpenedFiles): void => manifest.close();
    close(yield* resultOf<OpenedFiles>((done) => renewManifest(disk, directory, state, done), close));
  }
}
