/**
 * Backs up a running cluster into a directory: fetches the tables of one moment (`cluster/held_moment.ts`), and replays the log
 * that leads from them to its cut.
 *
 * Resumed and incremental backups work alike: a local table is reused if its hashes match the node's. Its number alone
 * proves nothing, since other nodes use the same numbers. Each attempt takes a fresh moment, so the nodes keep nothing
 * between attempts.
 */

import { formatAddress } from '../base/address.ts';
import { CorruptionError, toError } from '../base/errors.ts';
import { assertKnownMark } from '../base/peer_revision.ts';
import { linkOrCopy } from '../directory/file_copy.ts';
import { listStore } from '../directory/file_list.ts';
import {
  isSystemEntry,
  removeTree,
  shardDirectory,
  shardOfPath,
  shardsWithDirectory,
} from '../directory/paths.ts';
import type { Target } from '../directory/target.ts';
import { writeFile } from '../directory/write_file.ts';
import type { Clock } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import { shardOfGroup } from '../kv/shard/shard_group.ts';
import type { GroupId, Index } from '../log/entry.ts';
import { tablePath } from '../lsm/store_files.ts';
import { verify } from '../tools/inspect/verify.ts';
import { type OfferedTable, PIECE_BYTES_MAX } from '../wire/backup/table_transfer.ts';
import { CutTaker } from './cluster/cut_taker.ts';
import { type HeldMoment, holdMoment, type MomentParts } from './cluster/held_moment.ts';
import { type HeldGroup, HeldTables } from './cluster/held_tables.ts';
import { NodeLinks } from './cluster/node_links.ts';
import { isRetryable, type RemoteOptions } from './cluster/remote_tables.ts';
import { Replay } from './restore/replay.ts';
import { writeStore } from './restore/store_writing.ts';
import { Waits } from './waits.ts';

const ATTEMPTS_MAX = 10;
const RETRY_MS = 1000;
/** Under a low rate limit each request fetches less, so that the limit also holds over short periods. */
const PIECES_PER_SECOND_MIN = 10;

export interface FetchOptions extends RemoteOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** The directory of an earlier backup, or null. */
  readonly base: string | null;
  readonly bytesPerSecond: number;
  readonly compressions: readonly Compression[];
  readonly onProgress: (what: 'fetching' | 'checking', bytes: number, of: number) => void;
  readonly onRetry: (error: Error) => void;
}

export interface Fetched {
  /** The last entry of each group that the backup has: the first group, then any shards. */
  readonly positions: readonly { readonly group: GroupId; readonly index: Index }[];
  /** The tables that the nodes held. */
  readonly tables: number;
  readonly bytes: number;
  /** Bytes of tables that crossed the network. */
  readonly fetchedBytes: number;
}

/** Fetches a backup and renames it into place. On an error the fetched tables are kept for the next call. */
export function fetchBackup(target: Target, options: FetchOptions): Steps<Fetched> {
  return new BackupFetcher(target, options).run();
}

class BackupFetcher {
  readonly #target: Target;
  readonly #options: FetchOptions;
  readonly #parts: MomentParts;
  #totalBytes = 0;
  #doneBytes = 0;
  #fetchedBytes = 0;

  constructor(target: Target, options: FetchOptions) {
    this.#target = target;
    this.#options = options;
    const waits = new Waits(options.clock);
    const parts = { ...options, waits, cuts: new CutTaker(options, waits), links: new NodeLinks(options) };
    this.#parts = { ...parts, tables: new HeldTables(parts) };
  }

  *run(): Steps<Fetched> {
    yield* this.#target.begin('keep-tables');
    const moment = yield* this.#takeTables();
    yield* this.#writeChecked(moment);
    yield* listStore(this.#options.disk, this.#target.partial);
    yield* this.#target.commit();
    return {
      positions: moment.log?.cut.entries ?? moment.groups,
      tables: moment.groups.flatMap(({ tables }) => tables).length,
      bytes: this.#totalBytes,
      fetchedBytes: this.#fetchedBytes,
    };
  }

  *#writeChecked(moment: HeldMoment): Steps<void> {
    const { disk, compressions, onProgress } = this.#options;
    const { partial } = this.#target;
    try {
      yield* this.#write(moment);
      const [damage] = verify(disk, partial, {
        compressions,
        onProgress: (bytes, of) => onProgress('checking', bytes, of),
      }).damage;
      if (damage !== undefined) throw new CorruptionError(damage.path, damage.offset, damage.what);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      const damaged = shardOfPath(error.path.slice(partial.length + 1));
      const { link } = moment.groups.find(({ group }) => shardOfGroup(group) === damaged) ?? moment.groups[0];
      error.message += `; it may be damaged at ${formatAddress(link.address)}: back up another node`;
      throw error;
    }
  }

  *#write({ groups, log }: HeldMoment): Steps<void> {
    const directory = this.#target.partial;
    const held = groups.map(({ group, index, tables, mark = 0 }) => ({
      shard: shardOfGroup(group),
      index,
      tables,
      mark,
    }));
    if (log === null) return yield* writeStore(this.#options, directory, held);
    const { cut, runs } = log;
    const source = `the log of ${formatAddress(this.#options.from)}`;
    const replay = new Replay({ ...this.#options, directory, groups: cut.entries.length });
    try {
      yield* replay.open(held);
      for (const run of runs) yield* replay.apply(run, source);
      replay.assertAt(cut.entries, source);
      replay.endTransactions();
      const mark = Math.max(cut.mark, ...held.map((group) => group.mark));
      yield* replay.finish(`${cut.history}-${cut.timeMs}`, mark);
    } finally {
      replay.close();
    }
  }

  *#takeTables(): Steps<HeldMoment> {
    const { cuts, links, waits } = this.#parts;
    for (let attempt = 1; ; attempt++) {
      try {
        const moment = yield* holdMoment(this.#parts);
        const { groups } = moment;
        cuts.close();
        for (const { link, mark = 0 } of groups) assertKnownMark(formatAddress(link.address), mark);
        this.#dropOthers(groups);
        this.#totalBytes = groups.flatMap(({ tables }) => tables).reduce((sum, { bytes }) => sum + bytes, 0);
        this.#doneBytes = 0;
        for (const group of groups) {
          // Fetch the oldest tables first, since a retry is most likely to reuse them.
          for (const table of group.tables.toReversed()) {
            yield* this.#take(group, table);
            this.#doneBytes += table.bytes;
            this.#reportProgress(0);
          }
        }
        return moment;
      } catch (error) {
        if (!isRetryable(error) || attempt === ATTEMPTS_MAX) throw error;
        this.#options.onRetry(toError(error));
      } finally {
        cuts.close();
        links.close();
      }
      yield* waits.pause(RETRY_MS);
    }
  }

  /** Leaves one directory of tables for each group, with only the tables that it has now. */
  #dropOthers(groups: readonly HeldGroup[]): void {
    const { disk } = this.#options;
    const { partial } = this.#target;
    for (const found of shardsWithDirectory(disk, partial))
      if (!groups.some(({ group }) => shardOfGroup(group) === found))
        removeTree(disk, shardDirectory(partial, found));
    for (const { group, tables } of groups) {
      const directory = tablesOf(partial, group);
      if (!disk.exists(directory)) disk.makeDirectory(directory);
      const wanted = new Set(tables.map(({ number }) => tablePath(directory, number)));
      for (const name of disk.list(directory))
        if (!wanted.has(`${directory}/${name}`) && !isSystemEntry(name)) disk.remove(`${directory}/${name}`);
    }
  }

  *#take(held: HeldGroup, table: OfferedTable): Steps<void> {
    const { disk, base } = this.#options;
    const path = tablePath(tablesOf(this.#target.partial, held.group), table.number);
    const earlier = base === null ? null : tablePath(tablesOf(base, held.group), table.number);
    const isInBase = earlier !== null && (yield* this.#isAt(earlier, held, table));
    // An interrupted replay may have written the same table as the node, and not synced it.
    if (!isInBase && (yield* this.#isAt(path, held, table))) return yield* syncFile(disk, path, table.bytes);
    if (disk.exists(path)) disk.remove(path);
    if (isInBase) yield* linkOrCopy(disk, earlier, `${path}.new`);
    else yield* writeFile(disk, `${path}.new`, (file) => this.#fetch(held, table, file));
    disk.rename(`${path}.new`, path);
  }

  *#isAt(path: string, { link, group }: HeldGroup, { number: table, bytes }: OfferedTable): Steps<boolean> {
    const { disk, secrets } = this.#options;
    if (!disk.exists(path)) return false;
    const file = disk.open(path);
    try {
      let isSame = file.size === bytes;
      for (let at = 0; isSame && at < bytes; at += PIECE_BYTES_MAX) {
        const length = Math.min(PIECE_BYTES_MAX, bytes - at);
        const hashing = link.hash({ shard: shardOfGroup(group), table, offset: at }, length);
        isSame = (yield* this.#parts.tables.paced(hashing, 0)) === secrets.sha256(file.view(at, length));
      }
      return isSame;
    } finally {
      file.close();
    }
  }

  *#fetch({ link, group }: HeldGroup, { number: table, bytes }: OfferedTable, file: AppendFile): Steps<void> {
    const { bytesPerSecond } = this.#options;
    const pieceBytes = Math.min(PIECE_BYTES_MAX, Math.ceil(bytesPerSecond / PIECES_PER_SECOND_MIN));
    while (file.position < bytes) {
      const length = Math.min(pieceBytes, bytes - file.position);
      const reading = link.read({ shard: shardOfGroup(group), table, offset: file.position }, length);
      file.append(yield* this.#parts.tables.paced(reading, length));
      this.#fetchedBytes += length;
      this.#reportProgress(file.position);
    }
  }

  #reportProgress(moreBytes: number): void {
    this.#options.onProgress('fetching', this.#doneBytes + moreBytes, this.#totalBytes);
  }
}

function tablesOf(directory: string, group: GroupId): string {
  return `${shardDirectory(directory, shardOfGroup(group))}/tables`;
}

function* syncFile(disk: Disk, path: string, bytes: number): Steps<void> {
  const found = disk.openAppend(path, bytes);
  try {
    yield (done) => found.sync(done);
  } finally {
    found.close();
  }
}
