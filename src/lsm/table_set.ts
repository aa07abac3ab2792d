/**
 * The current tables and their manifest. Changes are applied one at a time, and become visible only when durable. An
 * obsolete file is removed when its last reader releases it.
 *
 * A change that runs out of disk space waits and is retried. Any other error is final.
 */

import { assert } from '../base/assert.ts';
import { CorruptionError } from '../base/errors.ts';
import { rarely, sometimes } from '../base/rare.ts';
import { isShortage } from '../base/shortage.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { Timer } from '../io/clock.ts';
import type { Index } from '../log/entry.ts';
import type { BackgroundHost } from './background_host.ts';
import { type ManifestState, type ManifestWriter, type TableEntry, VALUE_LEVEL } from './manifest.ts';
import { unknownCompression } from './packed_block.ts';
import { type OpenedFiles, tablePath } from './store_files.ts';
import type { StoreSettings } from './store_options.ts';
import { Table, type TableIdentity } from './table.ts';
import { type LinkedReaders, openTable, type TableReader } from './table_reader.ts';
import { type PlacedTable, Version } from './version.ts';

export interface VersionChange {
  /** See `ManifestState`. */
  readonly mark?: number;
  /** The new flushed index, or null to keep the current one. */
  readonly flushedIndex: Index | null;
  /** The new tables: one run, and any value tables. The set takes ownership of them, even if the change fails. */
  readonly built: readonly TableReader[];
  readonly level: number;
  readonly run: number;
  readonly removed: readonly Table[];
  /** The tables of `removed` that move to `level` and `run` instead of being deleted. */
  readonly moved: readonly Table[];
  /** Called when the change is durable and visible. */
  readonly onDurable: () => void;
}

export interface OpenedTable {
  readonly level: number;
  readonly run: number;
  readonly identity: TableIdentity;
  readonly result: TableReader | CorruptionError;
}

export class TableSet {
  readonly #options: StoreSettings;
  readonly #manifest: ManifestWriter;
  readonly #host: BackgroundHost;
  #version: Version;
  #nextFile: number;
  #flushedIndex: Index;
  /** Pending changes. The first is being written. */
  readonly #changes: VersionChange[] = [];
  /** Numbers of replaced tables. Their files are removed when the last reader releases them. */
  readonly #obsolete = new Set<number>();
  #retry: Timer | null = null;
  #closed = false;
  /** The error while a change waits for disk space, otherwise null. */
  outOfSpace: Error | null = null;
  /** The durable mark: see `ManifestState`. */
  mark: number;

  constructor(
    options: StoreSettings,
    files: OpenedFiles,
    opened: readonly OpenedTable[],
    host: BackgroundHost,
  ) {
    this.#options = options;
    this.#manifest = files.manifest;
    this.#host = host;
    this.mark = files.state.mark ?? 0;
    this.#nextFile = files.state.nextFile;
    this.#flushedIndex = files.state.flushedIndex;
    this.#version = Version.of(
      opened.map(({ level, run, identity, result }) => {
        return { level, run, table: new Table(identity, result, this.#onTableUnused) };
      }),
    );
  }

  get version(): Version {
    return this.#version;
  }

  get flushedIndex(): Index {
    return this.#flushedIndex;
  }

  get nextFile(): number {
    return this.#nextFile;
  }

  /** Returns an unused file number. */
  readonly nextNumber = (): number => this.#nextFile++;

  change(change: VersionChange): void {
    this.#changes.push(change);
    if (this.#changes.length === 1) this.#append(change);
  }

  /** Closes the files, and abandons changes that are not durable yet. */
  close(): void {
    this.#closed = true;
    this.#retry?.cancel();
    this.#manifest.close();
    for (const { built } of this.#changes) for (const reader of built) reader.close();
    this.#version.release();
  }

  #append({ built, level, run, flushedIndex, removed, moved, mark = 0 }: VersionChange): void {
    const added = [
      ...built.map((reader) => entryOf(reader, level, run)),
      ...moved.map(({ number, low, end }) => ({ number, level, run, low, end })),
    ];
    // A repair may replace a table that an earlier pending change has removed by now.
    const current = new Set(removed.length === 0 ? [] : this.#version.placed().map(({ table }) => table));
    const edit = {
      mark,
      flushedIndex: flushedIndex ?? this.#flushedIndex,
      nextFile: this.#nextFile,
      added,
      removed: removed.filter((table) => current.has(table)).map(({ number }) => number),
    };
    this.#manifest.append(edit, this.#onAppended);
  }

  readonly #onAppended = (error: Error | null): void => {
    if (this.#closed) return;
    const { clock, outOfSpaceRetryMs } = this.#options;
    if (isShortage(error)) {
      rarely('there is no space for an edit of the manifest');
      this.#host.onOutOfSpace(error);
      this.outOfSpace = error;
      this.#retry = clock.after(outOfSpaceRetryMs, () => this.#manifest.resume(this.#onAppended));
      return;
    }
    if (error !== null) {
      this.#host.onFailure(error);
      return;
    }
    this.outOfSpace = null;
    const [change] = this.#changes;
    this.#changes.shift();
    assert(change !== undefined, 'an edit belongs to a change');
    this.mark = Math.max(this.mark, change.mark ?? 0);
    this.#install(change);
    const [next] = this.#changes;
    if (next !== undefined) this.#append(next);
    change.onDurable();
  };

  #install({ flushedIndex, built, level, run, removed, moved }: VersionChange): void {
    const dropped = new Set(removed);
    const before = this.#version;
    const placed: PlacedTable[] = before.placed(before.runs).filter(({ table }) => !dropped.has(table));
    for (const reader of built) {
      placed.push({ ...entryOf(reader, level, run), table: new Table(reader, reader, this.#onTableUnused) });
    }
    for (const table of moved) {
      dropped.delete(table);
      placed.push({ level, run, table });
    }
    for (const table of dropped) this.#obsolete.add(table.number);
    this.#flushedIndex = flushedIndex ?? this.#flushedIndex;
    this.#version = Version.of(
      placed,
      before.valueRuns.filter(({ tables }) => !dropped.has(tables[0])),
    );
    before.release();
  }

  readonly #onTableUnused = (table: Table): void => {
    table.closeReader();
    if (!this.#obsolete.delete(table.number) || this.#closed) return;
    sometimes('a replaced table is removed');
    try {
      this.#options.disk.remove(table.path);
    } catch (error) {
      // The next open removes the file.
      const why = error instanceof Error ? error.message : String(error);
      this.#options.logger.log('warn', 'table-not-removed', { path: table.path, why });
    }
  };
}

/** The manifest entry of a new table. `level` and `run` do not apply to a value table. */
export function entryOf(
  { number, low, end, properties }: TableReader,
  level: number,
  run: number,
): TableEntry {
  const { valueId } = properties;
  return valueId === 0
    ? { number, level, run, low, end }
    : { number, level: VALUE_LEVEL, run: valueId, low, end };
}

/**
 * Opens all tables of a state. With quarantine, a damaged table is returned with its error.
 * @throws CorruptionError, DiskError, after closing the tables opened so far.
 */
export function openTables(
  settings: StoreSettings,
  state: ManifestState,
  linked?: LinkedReaders,
): OpenedTable[] {
  const opened: OpenedTable[] = [];
  try {
    for (const { number, level, run, low, end } of state.tables) {
      const identity = { number, path: tablePath(settings.directory, number), low, end };
      opened.push({ level, run, identity, result: openListedTable(settings, identity, linked?.get(number)) });
    }
    return opened;
  } catch (error) {
    closeOpenedTables(opened);
    throw error;
  }
}

export function closeOpenedTables(opened: readonly OpenedTable[]): void {
  for (const { result } of opened) if (!(result instanceof Error)) result.close();
}

function openListedTable(
  { disk, damagedTables, blockCache, compressions }: StoreSettings,
  { number, path, low, end }: TableIdentity,
  linked: TableReader | undefined,
): TableReader | CorruptionError {
  try {
    const unreadable = damagedTables === 'quarantine' ? 'damage' : 'error';
    const reading = { cache: blockCache, compressions, unreadable } as const;
    const reader = linked?.linkedAs(path, reading) ?? openTable(disk, path, number, reading);
    if (!reader.isReadable) {
      reader.close();
      throw unknownCompression(path);
    }
    if (compareBytes(reader.low, low) === 0 && compareBytes(reader.end, end) === 0) return reader;
    reader.close();
    throw new CorruptionError(path, 0, 'table and manifest name different keys');
  } catch (error) {
    if (damagedTables === 'quarantine' && error instanceof CorruptionError) return error;
    throw error;
  }
}
