/**
 * Salvages one group of a damaged directory. The intact records of all its tables are merged into one new run. For each key
 * the highest sequence number wins, unless a range tombstone covers it. The entries that the tables do not cover are left to
 * the caller. A lost entry becomes a no-op.
 */

import { CorruptionError, DiskError, EnvelopeError } from '../../base/errors.ts';
import { assertKnownMark, PEER_REVISION } from '../../base/peer_revision.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { shardDirectory } from '../../directory/paths.ts';
import type { Clock } from '../../io/clock.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { decodeWrite } from '../../kv/operations/write_codec.ts';
import { configurationKey, Owner, systemKey } from '../../kv/records/key_space.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import { type Entry, EntryKind, type GroupId, type Index, NEW_STORE_TERM } from '../../log/entry.ts';
import { type TableEntry, VALUE_LEVEL } from '../../lsm/manifest.ts';
import type { RangeTombstone } from '../../lsm/range_tombstones.ts';
import type { Cursor } from '../../lsm/record.ts';
import { Retention } from '../../lsm/retention.ts';
import { writerOf } from '../../lsm/run_writer.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { openTable } from '../../lsm/table_reader.ts';
import { entryOf } from '../../lsm/table_set.ts';
import { fixedGroupIn } from '../../migrate/fixed_groups.ts';
import { causeOf } from './item.ts';
import { ANY_KEY, covers, type Loss } from './loss.ts';
import { GROUP, writeManifest } from './new_store.ts';
import { repairMembers } from './repair_members.ts';
import { type LogSalvage, salvageLog } from './salvage_log.ts';
import {
  LOSSES_REPORTED_PER_VALUE,
  SalvageCursor,
  type SalvageOptions,
  type SurveyedTable,
  surveyTable,
} from './salvage_tables.ts';
import { ResolvingCursor, SalvagedValues } from './salvage_values.ts';
import { storedVotes } from './stored_votes.ts';
import { tablesIn } from './verify.ts';
import '../../migrate/index.ts';

/** The level of the merged run. The store compacts it further when it is opened. */
const LEVEL = 1;
const SHARD_RECORD_KEY = systemKey(Owner.Shard, 0);

export interface GroupSalvageOptions {
  readonly clock: Clock;
  /** Codecs for reading compressed blocks. The new tables are not compressed. */
  readonly compressions?: readonly Compression[];
  /** Whether entries after a lost one are kept (`around`) or dropped (`until`). */
  readonly log: 'around' | 'until';
  /** Reports the group's table bytes read so far, and their total. */
  readonly onProgress: (bytes: number, of: number) => void;
}

export interface SalvagedGroup {
  /** These two lists still grow while `entry` is called. */
  readonly losses: readonly Loss[];
  readonly notes: readonly string[];
  readonly tablesRead: number;
  readonly recordsKept: number;
  /** The new tables cover the log up to `flushedIndex`. The entries after it are kept up to `lastIndex`. */
  readonly flushedIndex: Index;
  readonly lastIndex: Index;
  /** Returns a command or a no-op. Call it once per index. */
  readonly entry: (index: Index) => Entry;
  /** The index of the last configuration among those entries, or 0. */
  readonly configurationIndex: () => Index;
  /** Whether the tables or those entries show a split. */
  readonly isSplit: () => boolean;
}

/**
 * Writes the group's tables and manifest into `partial`, where their directory must exist.
 * @param shard Null for the first group.
 * @throws EnvelopeError `LOG_FORMAT`, `FORMAT` (a later version wrote it); DiskError
 */
export function salvageGroup(
  disk: Disk,
  directory: string,
  partial: string,
  shard: number | null,
  options: GroupSalvageOptions,
): Steps<SalvagedGroup> {
  return new GroupSalvage(disk, directory, partial, shard, options).run();
}

/** The tables that the new store is built from, and the last log index that they cover. */
interface Start {
  readonly tables: readonly SurveyedTable[];
  readonly flushedIndex: Index;
}

class GroupSalvage {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #logDirectory: string;
  readonly #partial: string;
  readonly #group: GroupId;
  readonly #options: GroupSalvageOptions;
  readonly #losses: Loss[] = [];
  readonly #notes: string[] = [];
  #bytes = 0;
  #lastTable = 0;
  #recordsKept = 0;
  #hasShardRecord = false;
  /** See `ManifestState`. Null unless the manifest is readable. */
  #mark: number | null = null;

  constructor(
    disk: Disk,
    directory: string,
    partial: string,
    shard: number | null,
    options: GroupSalvageOptions,
  ) {
    this.#disk = disk;
    this.#directory = shardDirectory(directory, shard);
    const fixed = fixedGroupIn(disk, directory);
    this.#logDirectory = fixed?.logDirectory ?? `${directory}/log`;
    this.#partial = shardDirectory(partial, shard);
    this.#group = shard === null ? (fixed?.group ?? GROUP) : groupOfShard(shard);
    this.#options = options;
  }

  *run(): Steps<SalvagedGroup> {
    const log = salvageLog(this.#disk, this.#logDirectory, this.#group);
    yield null;
    if (log.segments === 0) {
      const effect = 'entries after the tables are lost: any key may hold what it held before';
      this.#lose(this.#logDirectory, 0, 'there is no segment of the log', effect);
    }
    const start = this.#findStart(log);
    for (const { losses } of start.tables) this.#losses.push(...losses);
    const written = yield* this.#writeTables(start);
    const flushedIndex = this.#skipGap(start.flushedIndex, log);
    yield* this.#writeManifest(written, flushedIndex);
    if (this.#losses.length > 0) yield* this.#repairMembers(flushedIndex);
    const lastIndex = this.#lastIndex(flushedIndex, log);
    const findLast = (matches: (entry: Pick<Entry, 'kind' | 'payload'>) => boolean): Index => {
      for (let index = lastIndex; index > flushedIndex; index--) {
        const entry = log.entry(index);
        if (entry !== null && matches(entry)) return index;
      }
      return 0;
    };
    return {
      losses: this.#losses,
      notes: this.#notes,
      tablesRead: start.tables.length,
      recordsKept: this.#recordsKept,
      flushedIndex,
      lastIndex,
      entry: (index) => this.#entry(log, index),
      configurationIndex: () => findLast(({ kind }) => kind === EntryKind.Configuration),
      isSplit: () => this.#hasShardRecord || findLast(isSplitEntry) > 0,
    };
  }

  #findStart(log: LogSalvage): Start {
    const directory = `${this.#directory}/tables`;
    const there = this.#disk.exists(directory) ? tablesIn(this.#disk.list(directory)) : [];
    if (there.length === 0 && !this.#disk.exists(directory)) {
      this.#lose(directory, 0, 'the directory of the tables is missing', 'all that only they held is lost');
      return { tables: [], flushedIndex: 0 };
    }
    try {
      const { flushedIndex, tables, mark = 0 } = readState(this.#disk, directory);
      this.#mark = mark;
      const listed = new Set(tables.map(({ number }) => number));
      const missing = tables.filter(({ number }) => !there.includes(number));
      const unlisted = there.filter((number) => !listed.has(number));
      const isTooOld = missing.length > 0 || (log.firstIndex > 0 && log.firstIndex > flushedIndex + 1);
      if (!isTooOld || unlisted.length === 0) {
        return { tables: this.#surveyListed(tables, new Set(there)), flushedIndex };
      }
      const what = 'it does not go with the tables and the log that are there';
      return this.#startWithout(there, new CorruptionError(`${directory}/CURRENT`, 0, what), log);
    } catch (error) {
      return this.#startWithout(there, asCorruption(error), log);
    }
  }

  #survey(path: string, number: number, entry: TableEntry | null): SurveyedTable {
    return surveyTable(this.#disk, path, number, entry, this.#options.compressions ?? []);
  }

  #surveyListed(tables: readonly TableEntry[], there: ReadonlySet<number>): SurveyedTable[] {
    const directory = `${this.#directory}/tables`;
    const surveyed: SurveyedTable[] = [];
    for (const entry of tables) {
      const path = tablePath(directory, entry.number);
      if (there.has(entry.number)) surveyed.push(this.#survey(path, entry.number, entry));
      else if (entry.level === VALUE_LEVEL)
        this.#losses.push({
          path,
          offset: 0,
          what: 'the table is missing',
          effect: LOSSES_REPORTED_PER_VALUE,
          keys: null,
        });
      else {
        const effect = 'what it held is lost, and older values, deleted ones too, may have come back';
        const keys = { from: entry.low, to: entry.end };
        this.#losses.push({ path, offset: 0, what: 'the table is missing', effect, keys });
      }
    }
    return surveyed;
  }

  /**
   * Without a manifest, every table in the directory is used, even those that a compaction had replaced. The log is
   * preferred where it overlaps the tables, because a table from an interrupted flush may be incomplete.
   */
  #startWithout(there: readonly number[], damage: CorruptionError, log: LogSalvage): Start {
    const tables = there.map((number) => {
      return this.#survey(tablePath(`${this.#directory}/tables`, number), number, null);
    });
    this.#lose(
      damage.path,
      damage.offset,
      causeOf(damage),
      `the store was put together from the ${tables.length} tables that are there: keys that were deleted may have come back, with their last values or older ones`,
    );
    const ofKeys = tables.filter(({ valueId }) => valueId === 0);
    const highest = ofKeys.reduce((max, { maxSequence }) => Math.max(max, maxSequence), 0);
    const flushedIndex = this.#lowestStart(ofKeys, highest, log);
    return { tables: tables.filter(({ minSequence }) => minSequence <= flushedIndex), flushedIndex };
  }

  /** The lowest index after which the log can be replayed: it has every later entry, and no table spans the index. */
  #lowestStart(tables: readonly SurveyedTable[], highest: Index, log: LogSalvage): Index {
    // Truncation removes only entries that the tables cover.
    const lowest = Math.max(0, log.firstIndex - 1);
    const atLeast = Math.max(highest, lowest);
    if (log.lastIndex < highest || log.firstIndex === 0) return atLeast;
    // The sequence range of a damaged table is uncertain.
    if (tables.some(({ losses }) => losses.length > 0)) return atLeast;
    let index = lowest;
    const byFirst = [...tables].sort((a, b) => a.minSequence - b.minSequence);
    for (const { minSequence, maxSequence } of byFirst) {
      if (minSequence <= index) index = Math.max(index, maxSequence);
    }
    const isWhole = log.lost.every(({ to }) => to !== null && to <= index);
    return isWhole ? index : atLeast;
  }

  *#writeTables({ tables }: Start): Steps<TableEntry[]> {
    const disk = this.#disk;
    const totalBytes = tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const options: SalvageOptions = {
      disk,
      compressions: this.#options.compressions ?? [],
      // The new store belongs to no group, so the Raft configuration is dropped.
      isUnwanted: (key) => {
        this.#hasShardRecord ||= equalBytes(key, SHARD_RECORD_KEY);
        return equalBytes(key, configurationKey);
      },
      onLoss: (loss) => this.#losses.push(loss),
      onBytes: (bytes) => {
        this.#bytes += bytes;
        this.#options.onProgress(Math.min(this.#bytes, totalBytes), totalBytes);
      },
    };
    const lostBlocks: Loss[] = [];
    const onLostBlock = (loss: Loss): void => {
      lostBlocks.push(loss);
      options.onLoss(loss);
    };
    const values = new SalvagedValues(options, (key) => lostBlocks.some((loss) => covers(loss, key)));
    yield* values.scan(tables.filter(({ valueId }) => valueId > 0));
    const ofKeys = tables.filter(({ valueId }) => valueId === 0);
    const tombstones = ofKeys.flatMap(({ ranges }) => ranges);
    const records = new SalvageCursor(ofKeys, { ...options, onLoss: onLostBlock });
    try {
      return yield* this.#writeRun(new ResolvingCursor(records, values, tombstones), tombstones);
    } finally {
      records.close();
    }
  }

  *#repairMembers(flushedIndex: Index): Steps<void> {
    const place = {
      disk: this.#disk,
      directory: `${this.#partial}/tables`,
      clock: this.#options.clock,
      logger: { log: () => {} },
    };
    const tables = yield* repairMembers(place, this.#notes, (records) => this.#writeRun(records, []));
    if (tables !== null) yield* this.#writeManifest(tables, flushedIndex);
  }

  *#writeRun(records: Cursor, tombstones: readonly RangeTombstone[]): Steps<TableEntry[]> {
    const disk = this.#disk;
    const directory = `${this.#partial}/tables`;
    const retention = new Retention({
      snapshots: [],
      tombstones,
      below: { mayHold: () => false },
      expiry: null,
    });
    this.#recordsKept = 0;
    const options = { ...DEFAULTS, directory, compression: null };
    const writer = writerOf({ disk, options, nextNumber: () => ++this.#lastTable }, { records, retention });
    try {
      for (const file of writer.steps()) {
        if (file === null) {
          yield null;
          continue;
        }
        yield (done) => file.sync(done);
        file.close();
      }
    } finally {
      writer.close();
    }
    return writer.numbers.map((number) => {
      const table = openTable(disk, tablePath(directory, number), number);
      if (table.properties.valueId === 0) this.#recordsKept += table.properties.records;
      table.close();
      return entryOf(table, LEVEL, 0);
    });
  }

  *#writeManifest(tables: readonly TableEntry[], flushedIndex: Index): Steps<void> {
    yield* writeManifest(this.#disk, this.#partial, {
      flushedIndex,
      nextFile: 1,
      tables,
      mark: this.#markToKeep(),
    });
  }

  /** If neither the manifest nor a vote file can be read, the data may be as new as this release. */
  #markToKeep(): number {
    let mark = this.#mark;
    try {
      for (const vote of storedVotes(this.#disk, this.#directory)) mark = Math.max(mark ?? 0, vote.mark);
    } catch (error) {
      asCorruption(error);
    }
    assertKnownMark(this.#directory, mark ?? 0);
    return mark ?? PEER_REVISION;
  }

  /** Returns the index after which the log continues. A gap between the tables and the log is reported as a loss. */
  #skipGap(flushedIndex: Index, log: LogSalvage): Index {
    if (log.firstIndex <= flushedIndex + 1) return flushedIndex;
    const missing = describeEntries(flushedIndex + 1, log.firstIndex - 1);
    this.#lose(
      this.#logDirectory,
      0,
      `the tables end with entry ${flushedIndex}, and the log begins with ${log.firstIndex}`,
      `${missing} lost: any key may hold what it held before`,
    );
    return log.firstIndex - 1;
  }

  /** Reports the log's losses, and returns the last index to keep. */
  #lastIndex(flushedIndex: Index, log: LogSalvage): Index {
    for (const { path, offset, what } of log.harmless) {
      this.#losses.push({ path, offset, what, effect: 'no entry is missed, nothing is lost', keys: null });
    }
    let lastIndex = Math.max(log.lastIndex, flushedIndex);
    for (const { from, to, path, offset, what } of log.lost) {
      if (to !== null && to <= flushedIndex) {
        const effect = 'tables hold what it wrote, nothing is lost';
        this.#losses.push({ path, offset, what, effect, keys: null });
        continue;
      }
      const first = Math.max(from, flushedIndex + 1);
      if (first > lastIndex && to !== null) continue;
      const isLast = to === null || to >= log.lastIndex;
      let rest = isLast ? '' : '; later entries were applied without them';
      if (this.#options.log === 'until' && !isLast) {
        rest = `; so are those up to ${log.lastIndex}, which may depend on them`;
        lastIndex = Math.min(lastIndex, first - 1);
      }
      const entries = describeEntries(first, to);
      this.#lose(path, offset, what, `${entries} lost: any key may hold what it held before${rest}`);
    }
    return lastIndex;
  }

  #entry(log: LogSalvage, index: Index): Entry {
    const found = log.entry(index);
    const none = { index, term: NEW_STORE_TERM, kind: EntryKind.Noop, payload: new Uint8Array(0) };
    // Configuration entries become no-ops, because the new store belongs to no group.
    if (found === null || found.kind !== EntryKind.Command) return none;
    try {
      decodeWrite(found.payload);
    } catch (error) {
      if (!(error instanceof EnvelopeError)) throw error;
      const what = `entry ${index} is whole and no write: ${error.message}`;
      this.#lose(this.#logDirectory, 0, what, 'it was left out: any key may hold what it held before');
      return none;
    }
    return { index, term: NEW_STORE_TERM, kind: EntryKind.Command, payload: found.payload };
  }

  #lose(path: string, offset: number, what: string, effect: string): void {
    this.#losses.push({ path, offset, what, effect, keys: ANY_KEY });
  }
}

function isSplitEntry({ kind, payload }: Pick<Entry, 'kind' | 'payload'>): boolean {
  try {
    return kind === EntryKind.Command && decodeWrite(payload).write.type === 'shard-split';
  } catch (error) {
    if (error instanceof EnvelopeError) return false;
    throw error;
  }
}

function describeEntries(from: Index, to: Index | null): string {
  if (to === null) return `entries of the log from ${from} on are`;
  return from === to ? `entry ${from} of the log is` : `entries ${from} to ${to} of the log are`;
}

/** Treats an I/O error as corruption, and rethrows any other error. */
function asCorruption(error: unknown): CorruptionError {
  if (error instanceof CorruptionError) return error;
  if (error instanceof DiskError && error.errno === 'EIO') {
    return new CorruptionError(error.path, 0, `it cannot be read: ${error.message}`);
  }
  throw error;
}
