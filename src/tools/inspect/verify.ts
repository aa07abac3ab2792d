/**
 * Checks every byte of a stopped store: the log, the manifest, all tables, the votes, and the other files of a node or a
 * backup, with those of its shards. It also checks that the tables and the log fit together. It changes nothing, and continues after damage, so one
 * run reports it all.
 *
 * Torn tails left by a crash are not damage: the next start truncates them.
 */

import { CorruptionError, EnvelopeError } from '../../base/errors.ts';
import {
  isSystemEntry,
  LIST,
  parentOf,
  shardDirectory,
  shardsWithDirectory,
  storeFiles,
} from '../../directory/paths.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { Index } from '../../log/entry.ts';
import { assertLogContinuesTables, assertNoLog, holdsLog } from '../../log/log_presence.ts';
import { recoverLog } from '../../log/recovery.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { openTable, type TableReader } from '../../lsm/table_reader.ts';
import { damageInVotes } from '../../replica/hard_state_file.ts';
import { causeOf } from './item.ts';
import { sizeOf } from './read_around.ts';
import { missingFiles } from './verify_list.ts';
import { hasVotes, mismatchedShards } from './verify_shards.ts';
import { checkSmallFile } from './verify_small.ts';

export interface Damage {
  readonly path: string;
  /** Byte offset of the damaged structure. */
  readonly offset: number;
  readonly what: string;
  /** The inclusive range of store keys that may be affected. Null if there are none, or they are unknown. */
  readonly keys: { readonly from: Uint8Array; readonly to: Uint8Array } | null;
}

export interface VerificationOptions {
  /** Codecs for reading compressed blocks; none by default. For an unknown codec, records are not checked. */
  readonly compressions?: readonly Compression[];
  /** Reports bytes read so far, and their total. */
  readonly onProgress?: (bytes: number, of: number) => void;
}

export interface Verification {
  readonly damage: readonly Damage[];
  readonly tables: number;
  readonly logRecords: number;
  /** Bytes checked in the tables and the log. */
  readonly bytes: number;
  /** Unreferenced files left by a crash. The next start removes them. */
  readonly leftovers: readonly string[];
  /** Files and directories that do not belong to a store, and were not checked. */
  readonly unknown: readonly string[];
}

export function isStore(disk: Disk, directory: string): boolean {
  return disk.exists(`${directory}/log`) || disk.exists(`${directory}/tables`);
}

/** @throws DiskError when a file cannot be read. */
export function verify(disk: Disk, directory: string, options: VerificationOptions = {}): Verification {
  const steps = verifyInSteps(disk, directory, options);
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

/** Like `verify`, but yields after each table block. The whole log is one step. */
export function verifyInSteps(
  disk: Disk,
  directory: string,
  options: VerificationOptions = {},
): Generator<null, Verification, void> {
  return new Verifier(disk, directory, options).run();
}

class Verifier {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #compressions: readonly Compression[];
  readonly #onProgress: (bytes: number, of: number) => void;
  readonly #damage: Damage[] = [];
  readonly #leftovers: string[] = [];
  readonly #unknown: string[] = [];
  /** The last log index that the tables cover. Null if the manifest is damaged. */
  #flushedIndex: Index | null = null;
  /** The same for each shard that has tables here. */
  readonly #replicas = new Map<number, Index | null>();
  #tables = 0;
  #bytes = 0;
  #totalBytes = 0;

  constructor(
    disk: Disk,
    directory: string,
    { compressions = [], onProgress = () => {} }: VerificationOptions,
  ) {
    this.#disk = disk;
    this.#directory = directory;
    this.#compressions = compressions;
    this.#onProgress = onProgress;
  }

  *run(): Generator<null, Verification, void> {
    const directory = this.#directory;
    const logBytes = this.#sizeOf(`${directory}/log`);
    const shards = shardsWithDirectory(this.#disk, directory);
    const places = [null, ...shards].map((shard) => shardDirectory(directory, shard));
    this.#totalBytes = places.reduce((sum, place) => sum + this.#sizeOf(`${place}/tables`), logBytes);
    this.#flushedIndex = yield* this.#verifyTables(`${directory}/tables`);
    for (const shard of shards) {
      const tables = `${shardDirectory(directory, shard)}/tables`;
      if (this.#disk.exists(tables)) this.#replicas.set(shard, yield* this.#verifyTables(tables));
    }
    const logRecords = this.#verifyLog(`${directory}/log`);
    this.#advance(logBytes);
    this.#verifyOthers();
    for (const { path, offset, what } of places.flatMap((place) => damageInVotes(this.#disk, place))) {
      this.#damage.push({ path, offset, what, keys: null });
    }
    return {
      damage: this.#damage,
      tables: this.#tables,
      logRecords,
      bytes: this.#bytes,
      leftovers: this.#leftovers,
      unknown: this.#unknown,
    };
  }

  #verifyLog(directory: string): number {
    if (!holdsLog(this.#disk, directory)) {
      this.#guard(null, () => assertNoLog(directory, this.#flushedIndex ?? 0));
      return 0;
    }
    try {
      const { records, groups } = recoverLog(this.#disk, directory);
      for (const error of mismatchedShards(this.#disk, this.#directory, this.#replicas, groups))
        this.#note(error, null);
      const own = [...groups.values()].filter(({ group }) => shardOfGroup(group) === null);
      // A node may be installing a snapshot, so a gap between its tables and its log is not damage.
      if (own.length === 1 && this.#flushedIndex !== null && !hasVotes(this.#disk, this.#directory)) {
        const [{ firstIndex }] = own;
        this.#guard(null, () =>
          assertLogContinuesTables(this.#directory, this.#flushedIndex ?? 0, firstIndex),
        );
      }
      return records;
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#note(error, null);
      return this.#noteOtherDamage(directory, error);
    }
  }

  /** Reports the log's damage other than `first`, and returns the number of records. */
  #noteOtherDamage(directory: string, first: CorruptionError): number {
    try {
      const { records, damage } = recoverLog(this.#disk, directory, 'name');
      for (const error of damage) {
        if (error.path !== first.path || error.offset !== first.offset) this.#note(error, null);
      }
      return records;
    } catch (error) {
      if (!(error instanceof EnvelopeError)) throw error;
      return 0;
    }
  }

  #verifyOthers(): void {
    const directory = this.#directory;
    const { files, unknown } = storeFiles(this.#disk, directory);
    this.#unknown.push(...unknown.map((name) => `${directory}/${name}`));
    const others = files.filter((name) => !/(^|\/)(log\/|tables\/|vote-)/.test(name));
    for (const name of this.#disk.exists(`${directory}/${LIST}`) ? [...others, LIST] : others) {
      const path = `${directory}/${name}`;
      const finding = checkSmallFile(this.#disk, parentOf(path), path.slice(path.lastIndexOf('/') + 1));
      if (finding?.type === 'damage') this.#note(finding.error, null);
      else if (finding?.type === 'unfinished') this.#leftovers.push(path);
    }
    // A missing file may already have been reported by another check.
    const reported = new Set(this.#damage.map(({ path }) => path));
    for (const error of missingFiles(this.#disk, directory))
      if (!reported.has(error.path)) this.#note(error, null);
  }

  /** Returns the last log index that the tables cover, or null if the manifest is damaged. */
  *#verifyTables(directory: string): Generator<null, Index | null, void> {
    if (!this.#disk.exists(directory)) return 0;
    const there = tablesIn(this.#disk.list(directory));
    let known: readonly TableEntry[] | null = null;
    let flushedIndex: Index | null = null;
    this.#guard(null, () => {
      ({ tables: known, flushedIndex } = readState(this.#disk, directory));
    });
    // Without a readable manifest, check every table in the directory.
    const listed = new Map((known ?? ([] as TableEntry[])).map((entry) => [entry.number, entry]));
    for (const number of there) {
      if (known !== null && !listed.has(number)) this.#leftovers.push(tablePath(directory, number));
    }
    const numbers = known === null ? there : [...listed.keys()];
    for (const number of numbers) {
      yield* this.#verifyTable(tablePath(directory, number), number, listed.get(number));
    }
    this.#tables += numbers.length;
    return flushedIndex;
  }

  *#verifyTable(path: string, number: number, entry: TableEntry | undefined): Generator<null, void, void> {
    const keys = entry === undefined ? null : { from: entry.low, to: entry.end };
    let reader: TableReader | null = null;
    this.#guard(keys, () => {
      reader = openTable(this.#disk, path, number, { cache: null, compressions: this.#compressions });
    });
    const table = reader as TableReader | null;
    if (table === null) return;
    try {
      for (let block = 0; block < table.blocks; block++) {
        this.#guard(table.keysOf(block), () => this.#advance(table.verifyRecords(block)));
        yield null;
      }
      this.#guard(keys, () => this.#advance(table.verifySections()));
    } finally {
      table.close();
    }
  }

  #guard(keys: Damage['keys'], task: () => void): void {
    try {
      task();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#note(error, keys);
    }
  }

  #note(error: CorruptionError, keys: Damage['keys']): void {
    const { path, offset } = error;
    const what = causeOf(error);
    this.#damage.push({ path, offset, what, keys });
  }

  #sizeOf(directory: string): number {
    if (!this.#disk.exists(directory)) return 0;
    const names = this.#disk.list(directory).filter((name) => !isSystemEntry(name));
    return names.reduce((bytes, name) => bytes + sizeOf(this.#disk, `${directory}/${name}`), 0);
  }

  #advance(bytes: number): void {
    this.#bytes += bytes;
    this.#onProgress(this.#bytes, this.#totalBytes);
  }
}

/** Extracts the table numbers from a directory listing, in ascending order. */
export function tablesIn(names: readonly string[]): number[] {
  return names
    .flatMap((name) => /^table-(\d+)$/.exec(name)?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);
}
