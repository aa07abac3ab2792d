/**
 * Fetches held tables into a directory. Resumed and incremental fetches work alike: a local table is reused if its hashes match
 * the node's. Its number alone proves nothing, since other nodes use the same numbers.
 */

import { formatAddress } from '../../base/address.ts';
import { assertKnownMark } from '../../base/peer_revision.ts';
import { linkOrCopy } from '../../directory/file_copy.ts';
import { isSystemEntry, removeTree, shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import { writeFile } from '../../directory/write_file.ts';
import type { AppendFile, Disk } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import { tablePath } from '../../lsm/store_files.ts';
import { type OfferedTable, PIECE_BYTES_MAX } from '../../wire/backup/table_transfer.ts';
import type { HeldGroup, HeldTables } from './held_tables.ts';
import type { RemoteOptions, RemoteTables } from './remote_tables.ts';

/** Under a low rate limit each request fetches less, so that the limit also holds over short periods. */
const PIECES_PER_SECOND_MIN = 10;

export interface TableFetcherOptions extends Pick<RemoteOptions, 'secrets'> {
  readonly disk: Disk;
  readonly directory: string;
  /** The directory of an earlier backup, or null. */
  readonly base: string | null;
  readonly bytesPerSecond: number;
  readonly onProgress: (bytes: number, of: number) => void;
  /** Runs for each table, once it is in the directory. */
  readonly check?: (path: string, number: number, link: RemoteTables) => Steps<void>;
}

export class TableFetcher {
  /** The size of all tables in the last call. */
  totalBytes = 0;
  /** Bytes of tables that have crossed the network, in all calls. */
  fetchedBytes = 0;
  readonly #options: TableFetcherOptions;
  readonly #tables: HeldTables;
  #doneBytes = 0;

  constructor(options: TableFetcherOptions, tables: HeldTables) {
    this.#options = options;
    this.#tables = tables;
  }

  /** The caller syncs the directories. */
  *fetch(groups: readonly HeldGroup[]): Steps<void> {
    for (const { link, mark = 0 } of groups) assertKnownMark(formatAddress(link.address), mark);
    this.#dropOthers(groups);
    this.totalBytes = groups.flatMap(({ tables }) => tables).reduce((sum, { bytes }) => sum + bytes, 0);
    this.#doneBytes = 0;
    for (const group of groups) {
      // Fetch the oldest tables first, since a retry is most likely to reuse them.
      for (const table of group.tables.toReversed()) {
        const path = tablePath(tablesOf(this.#options.directory, group.group), table.number);
        yield* this.#take(group, table, path);
        yield* this.#options.check?.(path, table.number, group.link) ?? [];
        this.#doneBytes += table.bytes;
        this.#reportProgress(0);
      }
    }
  }

  /** Leaves one directory of tables for each group, with only the tables that it has now. */
  #dropOthers(groups: readonly HeldGroup[]): void {
    const { disk, directory: root } = this.#options;
    for (const found of shardsWithDirectory(disk, root))
      if (!groups.some(({ group }) => shardOfGroup(group) === found))
        removeTree(disk, shardDirectory(root, found));
    for (const { group, tables } of groups) {
      const directory = tablesOf(root, group);
      if (!disk.exists(directory)) disk.makeDirectory(directory);
      const wanted = new Set(tables.map(({ number }) => tablePath(directory, number)));
      for (const name of disk.list(directory))
        if (!wanted.has(`${directory}/${name}`) && !isSystemEntry(name)) disk.remove(`${directory}/${name}`);
    }
  }

  *#take(held: HeldGroup, table: OfferedTable, path: string): Steps<void> {
    const { disk, base } = this.#options;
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
        isSame = (yield* this.#tables.paced(hashing, 0)) === secrets.sha256(file.view(at, length));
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
      file.append(yield* this.#tables.paced(reading, length));
      this.fetchedBytes += length;
      this.#reportProgress(file.position);
    }
  }

  #reportProgress(moreBytes: number): void {
    this.#options.onProgress(this.#doneBytes + moreBytes, this.totalBytes);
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
