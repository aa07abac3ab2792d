/**
 * Backs up a running cluster: fetches the tables that it holds of one moment, and builds a store from them.
 *
 * Resumed and incremental backups work alike: a local table is reused if its digests match the node's. Its number alone
 * proves nothing, since other nodes use the same numbers. Each attempt takes a fresh state, so the node keeps nothing
 * between attempts.
 */

import { formatAddress } from '../base/address.ts';
import { CorruptionError, toError } from '../base/errors.ts';
import { linkOrCopy } from '../directory/file_copy.ts';
import { listStore } from '../directory/file_list.ts';
import {
  isSystemEntry,
  removeTree,
  SHARDS_FILE,
  shardDirectory,
  shardOfPath,
  shardsWithDirectory,
} from '../directory/paths.ts';
import { encodeShardsFile } from '../directory/shards_file.ts';
import type { Target } from '../directory/target.ts';
import type { Clock } from '../io/clock.ts';
import type { Compression } from '../io/compression.ts';
import type { Disk } from '../io/disk.ts';
import type { Steps } from '../io/steps.ts';
import type { Index } from '../log/entry.ts';
import { tablePath } from '../lsm/store_files.ts';
import { verify } from '../tools/inspect/verify.ts';
import { type OfferedTable, PIECE_BYTES_MAX } from '../wire/backup/table_transfer.ts';
import { type HeldGroup, type Moment, RemoteCluster } from './cluster/remote_cluster.ts';
import { isRetryable, type RemoteOptions } from './cluster/remote_tables.ts';
import { writeFile, writeStore } from './restore/store_writing.ts';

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
  /** That of the first group. */
  readonly index: Index;
  /** 0 if the cluster was never split. */
  readonly shards: number;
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
  readonly #remote: RemoteCluster;
  #totalBytes = 0;
  #doneBytes = 0;
  #fetchedBytes = 0;

  constructor(target: Target, options: FetchOptions) {
    this.#target = target;
    this.#options = options;
    this.#remote = new RemoteCluster(options);
  }

  *run(): Steps<Fetched> {
    const { disk } = this.#options;
    const { partial } = this.#target;
    yield* this.#target.begin('keep-tables');
    const { groups, sharding } = yield* this.#takeTables();
    yield* writeStore(this.#options, partial, groups);
    if (sharding !== null)
      yield* writeFile(disk, `${partial}/${SHARDS_FILE}`, (file) => file.append(encodeShardsFile(sharding)));
    this.#verify(groups);
    yield* listStore(disk, partial);
    yield* this.#target.commit();
    return {
      index: groups[0].index,
      shards: groups.length - 1,
      tables: groups.flatMap(({ tables }) => tables).length,
      bytes: this.#totalBytes,
      fetchedBytes: this.#fetchedBytes,
    };
  }

  #verify(groups: readonly HeldGroup[]): void {
    const { disk, compressions, onProgress } = this.#options;
    const { partial } = this.#target;
    const [damage] = verify(disk, partial, {
      compressions,
      onProgress: (bytes, of) => onProgress('checking', bytes, of),
    }).damage;
    if (damage === undefined) return;
    const damaged = shardOfPath(damage.path.slice(partial.length + 1));
    const { node } = groups.find(({ shard }) => shard === damaged) ?? groups[0];
    throw new CorruptionError(
      damage.path,
      damage.offset,
      `${damage.what}; it may be damaged at ${formatAddress(node.address)}: back up another node`,
    );
  }

  *#takeTables(): Steps<Moment> {
    for (let attempt = 1; ; attempt++) {
      try {
        const moment = yield* this.#remote.open();
        const { groups } = moment;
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
        this.#remote.close();
      }
      yield* this.#pause(RETRY_MS);
    }
  }

  /** Leaves one directory of tables for each group, with only the tables that it has now. */
  #dropOthers(groups: readonly HeldGroup[]): void {
    const { disk } = this.#options;
    const { partial } = this.#target;
    for (const found of shardsWithDirectory(disk, partial))
      if (!groups.some(({ shard }) => shard === found)) removeTree(disk, shardDirectory(partial, found));
    for (const { shard, tables } of groups) {
      const directory = tablesOf(partial, shard);
      if (!disk.exists(directory)) disk.makeDirectory(directory);
      const wanted = new Set(tables.map(({ number }) => tablePath(directory, number)));
      for (const name of disk.list(directory))
        if (!wanted.has(`${directory}/${name}`) && !isSystemEntry(name)) disk.remove(`${directory}/${name}`);
    }
  }

  /** A table is renamed only after it is synced, so a table found under its final name is durable. */
  *#take(group: HeldGroup, table: OfferedTable): Steps<void> {
    const { disk, base } = this.#options;
    const path = tablePath(tablesOf(this.#target.partial, group.shard), table.number);
    if (yield* this.#isAt(path, group, table)) return;
    const earlier = base === null ? null : tablePath(tablesOf(base, group.shard), table.number);
    if (disk.exists(path)) disk.remove(path);
    if (earlier !== null && (yield* this.#isAt(earlier, group, table)))
      yield* linkOrCopy(disk, earlier, `${path}.new`);
    else yield* this.#fetch(group, table, `${path}.new`);
    disk.rename(`${path}.new`, path);
  }

  *#isAt(path: string, { node, shard }: HeldGroup, { number: table, bytes }: OfferedTable): Steps<boolean> {
    const { disk } = this.#options;
    if (!disk.exists(path)) return false;
    const file = disk.open(path);
    try {
      let isSame = file.size === bytes;
      for (let at = 0; isSame && at < bytes; at += PIECE_BYTES_MAX) {
        yield* this.#remote.renew();
        const piece = file.view(at, Math.min(PIECE_BYTES_MAX, bytes - at));
        isSame = yield* node.has({ shard, table, offset: at }, piece);
      }
      return isSame;
    } finally {
      file.close();
    }
  }

  *#fetch({ node, shard }: HeldGroup, { number: table, bytes }: OfferedTable, path: string): Steps<void> {
    const { disk, clock, bytesPerSecond } = this.#options;
    const pieceBytes = Math.min(PIECE_BYTES_MAX, Math.ceil(bytesPerSecond / PIECES_PER_SECOND_MIN));
    const file = disk.create(path);
    try {
      while (file.position < bytes) {
        const length = Math.min(pieceBytes, bytes - file.position);
        const dueMs = clock.monotonicMs() + (1000 * length) / bytesPerSecond;
        yield* this.#remote.renew();
        file.append(yield* node.read({ shard, table, offset: file.position }, length));
        this.#fetchedBytes += length;
        this.#reportProgress(file.position);
        yield* this.#pause(dueMs - clock.monotonicMs());
      }
      yield (done) => file.sync(done);
    } finally {
      file.close();
    }
  }

  *#pause(ms: number): Steps<void> {
    if (ms > 0) yield (done) => this.#options.clock.after(ms, () => done(null));
  }

  #reportProgress(moreBytes: number): void {
    this.#options.onProgress('fetching', this.#doneBytes + moreBytes, this.#totalBytes);
  }
}

function tablesOf(directory: string, shard: number | null): string {
  return `${shardDirectory(directory, shard)}/tables`;
}
