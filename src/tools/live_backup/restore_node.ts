/**
 * Turns a backup into a node of a new cluster, or into a standalone server.
 *
 * The backup may contain the old cluster's members. One extra table, at the next index, replaces them with the new ones. The
 * new cluster id is derived from the backup and the addresses. So the new nodes refuse a peer that belongs to the old
 * cluster, was restored from another backup, or has no data. Such a peer's log could otherwise appear to match.
 */

import { type Address, storedAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { utf8 } from '../../codec/bytes.ts';
import { piecesOf } from '../../embedded/backup/file_copy.ts';
import { readList } from '../../embedded/backup/file_list.ts';
import type { Steps } from '../../embedded/backup/steps.ts';
import type { Target } from '../../embedded/backup/target.ts';
import type { Clock } from '../../io/clock.ts';
import type { AppendFile, Disk } from '../../io/disk.ts';
import type { Secrets } from '../../io/secrets.ts';
import { configurationKey } from '../../kv/key_space.ts';
import { recoverLog } from '../../log/recovery.ts';
import { RecordKind } from '../../lsm/record.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { openTable } from '../../lsm/table_reader.ts';
import { TableWriter } from '../../lsm/table_writer.ts';
import { encodeConfiguration, foundingConfiguration, MEMBERS_MAX } from '../../raft/configuration.ts';
import { GROUP, writeVotes } from '../inspect/new_store.ts';
import { isNodeDirectory } from '../inspect/repair.ts';
import { copyStore, type StoreCopy, type StoreCopyOptions } from '../inspect/store_copy.ts';
import { writeStore } from './store_writing.ts';

export interface RestoreOptions extends Pick<StoreCopyOptions, 'compressions' | 'onProgress'> {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly secrets: Pick<Secrets, 'sha256'>;
  /** Null for a standalone server. */
  readonly member: {
    readonly peers: readonly Address[];
    readonly node: number;
    readonly identity: number;
  } | null;
}

/** Builds the node's data directory from a backup and renames it into place. On an error nothing is left behind. */
export function* restoreNode(backup: string, target: Target, options: RestoreOptions): Steps<StoreCopy> {
  const { disk, member } = options;
  const { partial } = target;
  if (readList(disk, backup) === null || isNodeDirectory(disk, backup)) throw notClusterBackupError();
  const members =
    member?.peers.map((address, at) => ({ id: at + 1, address: storedAddress(address), identity: 0 })) ?? [];
  if (members.length > MEMBERS_MAX)
    throw new EnvelopeError('USAGE', `a cluster has at most ${MEMBERS_MAX} members`);
  const configuration = member && encodeConfiguration(foundingConfiguration(members));
  function* finish(): Steps<void> {
    yield* replaceMembers(options, partial, configuration);
    yield* writeVotes(disk, partial, member?.node ?? 1, null);
    if (member === null) return;
    const addresses = Object.fromEntries(members.map(({ id, address }) => [id, address]));
    const cluster = yield* clusterNumber(options, `${partial}/tables`);
    const identity = JSON.stringify({ identity: member.identity, node: member.node, cluster, addresses });
    yield* writeFile(disk, `${partial}/identity.json`, (file) => file.append(utf8(`${identity}\n`)));
  }
  return yield* copyStore(disk, backup, target, { ...options, purpose: 'restore', finish });
}

/**
 * Hashes the tables, which hold the data, the index and the new addresses. The CRCs in the backup's list would not work:
 * each block ends with its own CRC, so a CRC over the whole file does not depend on the block's contents.
 */
function* clusterNumber({ disk, secrets }: RestoreOptions, directory: string): Steps<number> {
  let digest = '';
  for (const { number } of readState(disk, directory).tables) {
    const file = disk.open(tablePath(directory, number));
    try {
      yield* piecesOf(file, (piece) => {
        digest = secrets.sha256(utf8(digest + secrets.sha256(piece)));
      });
    } finally {
      file.close();
    }
  }
  return Number.parseInt(digest.slice(0, 8), 16);
}

function* replaceMembers(
  options: RestoreOptions,
  directory: string,
  configuration: Uint8Array | null,
): Steps<void> {
  const { disk } = options;
  const { flushedIndex, nextFile: number, tables } = readState(disk, `${directory}/tables`);
  if ((recoverLog(disk, `${directory}/log`).groups.get(GROUP)?.lastIndex ?? 0) > flushedIndex)
    throw notClusterBackupError();
  const index = flushedIndex + 1;
  const path = tablePath(`${directory}/tables`, number);
  yield* writeFile(disk, path, (file) => {
    const writer = new TableWriter(file, number, { ...DEFAULTS, compression: null });
    writer.add(
      configurationKey,
      index,
      configuration === null ? RecordKind.Tombstone : RecordKind.Put,
      configuration ?? new Uint8Array(0),
    );
    Array.from(writer.finish());
  });
  const table = openTable(disk, path, number);
  const { low, end } = table;
  table.close();
  yield* writeStore(options, directory, index, [...tables, { number, level: 0, run: number, low, end }]);
}

function* writeFile(disk: Disk, path: string, fill: (file: AppendFile) => void): Steps<void> {
  const file = disk.create(path);
  try {
    fill(file);
    yield (done) => file.sync(done);
  } finally {
    file.close();
  }
}

function notClusterBackupError(): Error {
  return new EnvelopeError(
    'USAGE',
    '--peers and --as server take what envelopedb backup --from has made: restore this one without them',
  );
}
