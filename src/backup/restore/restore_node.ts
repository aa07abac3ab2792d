/**
 * Turns a backup into a node of a new cluster, or into a standalone server.
 *
 * The backup may contain the old cluster's members. One extra table, at a far later index (`first_index.ts`), replaces them.
 * The new cluster id is derived from the backup, the addresses and the time. So the new nodes refuse a peer that belongs to the
 * old cluster, comes from another restore, or has no data. Such a peer's log could otherwise appear to match.
 * It also deletes the name of the old cluster's history, so that a continuous backup begins a new one, and all sessions.
 *
 * Each shard gets such a table too. A node copies only the shards placed on it.
 */

import { type Address, storedAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { piecesOf } from '../../directory/file_copy.ts';
import { readList } from '../../directory/file_list.ts';
import { MOMENT_FILE, SHARDS_FILE, shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import { readShardsFile } from '../../directory/shards_file.ts';
import type { Target } from '../../directory/target.ts';
import { writeFile } from '../../directory/write_file.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Steps } from '../../io/steps.ts';
import { configurationKey, Owner, rangeOf, storeKey } from '../../kv/records/key_space.ts';
import { retirementKey } from '../../kv/records/retirement_record.ts';
import { encodeStored, NEVER } from '../../kv/records/stored_value.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import type { Index } from '../../log/entry.ts';
import { recoverLog } from '../../log/recovery.ts';
import { RecordKind } from '../../lsm/record.ts';
import { readState, tablePath } from '../../lsm/store_files.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { openTable } from '../../lsm/table_reader.ts';
import { TableWriter } from '../../lsm/table_writer.ts';
import { backupLockKeys } from '../../migrate/backup/backup_lock.ts';
import {
  encodeConfiguration,
  foundingConfiguration,
  MEMBERS_MAX,
  type Member,
} from '../../raft/configuration.ts';
import { GROUP, STANDALONE, writeVotes } from '../../tools/inspect/new_store.ts';
import { readWhole } from '../../tools/inspect/read_around.ts';
import { isNodeDirectory } from '../../tools/inspect/repair.ts';
import { copyStore, type StoreCopy, type StoreCopyOptions } from '../../tools/inspect/store_copy.ts';
import { HISTORY_KEY, ORIGIN_KEY } from '../../wire/backup/history_transfer.ts';
import { PROMOTION_KEY } from '../../wire/backup/promotion.ts';
import { firstIndexAfter } from './first_index.ts';
import { placeShards, restoredSettings, SETTINGS_KEY } from './restored_shards.ts';
import { type GroupTables, writeStore } from './store_writing.ts';

/** Records in key order. A null value deletes the key. */
type Records = readonly (readonly [key: Uint8Array, value: Uint8Array | null])[];

/** In key order. */
const SESSION_RECORDS = [Owner.Answer, Owner.Lane, Owner.Session];

export interface RestoreOptions
  extends NewNodeOptions,
    Pick<StoreCopyOptions, 'compressions' | 'onProgress'> {
  /** The same on all nodes. It decides the new revisions, and tells this restore from others of the same backup. */
  readonly restoredAtMs: number;
}

export interface NewNodeOptions {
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

/** Where a new cluster's data comes from. */
export interface Lineage {
  /** Names the state, if its tables may differ from machine to machine. */
  readonly moment?: string | undefined;
  /** See `ORIGIN_KEY`. */
  readonly origin?: string | undefined;
  /** The value of `PROMOTION_KEY`. */
  readonly promotion?: string;
  /** The index at which a group continues, given its last one. */
  readonly firstIndex: (lastIndex: Index) => Index;
  /** Only a promotion keeps the sessions, so that clients can repeat the writes that they had in flight. */
  readonly sessions: 'kept' | 'closed';
}

/** The lineage of a restore or a repair at that time. */
export function restoredAt(wallMs: number): Lineage {
  return { firstIndex: (lastIndex) => firstIndexAfter(lastIndex, wallMs), sessions: 'closed' };
}

export interface NewNode {
  hasShard(shard: number): boolean;
  /** Turns a copy of the backup, without the other nodes' shards, into the node's directory. The caller syncs the directories. */
  finish(directory: string): Steps<void>;
}

/** Builds the node's data directory from a backup and renames it into place. On an error nothing is left behind. */
export function* restoreNode(backup: string, target: Target, options: RestoreOptions): Steps<StoreCopy> {
  const { disk, restoredAtMs } = options;
  if (readList(disk, backup) === null || isNodeDirectory(disk, backup)) throw notClusterBackupError();
  const [moment, origin] = readMomentFile(disk, backup);
  const { hasShard, finish } = newNodeOf(backup, options, {
    ...restoredAt(restoredAtMs),
    moment: moment && `${moment} ${restoredAtMs}`,
    origin,
  });
  return yield* copyStore(disk, backup, target, {
    ...options,
    purpose: 'restore',
    hasShard,
    finish: () => finish(target.partial),
  });
}

/** Places the backup's shards. A promotion uses this too, so it reads no table if the lineage names a moment. */
export function newNodeOf(backup: string, options: NewNodeOptions, lineage: Lineage): NewNode {
  const { moment, origin, promotion } = lineage;
  const { disk, member } = options;
  const members =
    member?.peers.map((address, at) => ({ id: at + 1, address: storedAddress(address), identity: 0 })) ?? [];
  if (members.length > MEMBERS_MAX)
    throw new EnvelopeError('USAGE', `a cluster has at most ${MEMBERS_MAX} members`);
  const node = member?.node ?? 1;
  const sharding = readShardsFile(disk, backup);
  const settings = sharding && restoredSettings(sharding, members.length);
  const all = shardsWithDirectory(disk, backup);
  const placed = placeShards(all, member === null ? [STANDALONE] : members, settings?.replicas ?? 1);
  const own = new Map([...placed].filter(([, voters]) => voters.some(({ id }) => id === node)));
  const firstRecords = (index: Index): Records => {
    const stored = (text: string): Uint8Array => encodeStored(utf8(text), index, NEVER).slice();
    return [
      [configurationKey, member && configurationOf(members)],
      [retirementKey, null],
      [storeKey(SYSTEM_BUCKET, utf8(HISTORY_KEY)), null],
      [storeKey(SYSTEM_BUCKET, utf8(ORIGIN_KEY)), origin ? stored(origin) : null],
      [storeKey(SYSTEM_BUCKET, utf8(PROMOTION_KEY)), promotion ? stored(promotion) : null],
      ...(settings === null ? [] : [[SETTINGS_KEY, stored(JSON.stringify(settings))] as const]),
    ];
  };
  function* finish(directory: string): Steps<void> {
    assertHasNoEntries(disk, directory);
    const place = { disk, directory, lineage };
    const groups = [yield* addTable(place, null, firstRecords)];
    for (const [shard, voters] of own) {
      const records: Records = [
        [configurationKey, configurationOf(voters)],
        [retirementKey, null],
        ...backupLockKeys(sharding?.id ?? '').map((key) => [key, null] as const),
      ];
      groups.push(yield* addTable(place, shard, () => records));
      yield* writeVotes(disk, shardDirectory(directory, shard), node, null, groupOfShard(shard));
    }
    yield* writeStore(options, directory, groups);
    yield* writeVotes(disk, directory, node, null);
    if (sharding !== null) disk.remove(`${directory}/${SHARDS_FILE}`);
    if (member === null) return;
    const addresses = Object.fromEntries(members.map(({ id, address }) => [id, address]));
    const cluster =
      moment === undefined
        ? yield* clusterNumber(options, `${directory}/tables`, sharding?.id ?? '')
        : clusterNumberOfMoment(options, moment, addresses);
    const identity = JSON.stringify({ identity: member.identity, node, cluster, addresses });
    yield* writeFile(disk, `${directory}/identity.json`, utf8(`${identity}\n`));
  }
  return { hasShard: (shard) => own.has(shard), finish };
}

/** Adds the table with the new index to an embedded store that has all of its state in tables. */
export function* continueStore(
  directory: string,
  options: Pick<NewNodeOptions, 'disk' | 'clock'>,
  lineage: Lineage,
): Steps<void> {
  const tables = yield* addTable({ disk: options.disk, directory, lineage }, null, () => []);
  yield* writeStore(options, directory, [tables]);
}

function configurationOf(members: readonly Member[]): Uint8Array {
  return encodeConfiguration(foundingConfiguration(members));
}

/**
 * Hashes the tables, which hold the data, the index and the new addresses. The CRCs in the backup's list would not work:
 * each block ends with its own CRC, so a CRC over the whole file does not depend on the block's contents.
 * @param id Stands for the shards, which differ from node to node.
 */
function* clusterNumber({ disk, secrets }: NewNodeOptions, directory: string, id: string): Steps<number> {
  let digest = id;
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

/** Each machine replays a history into other tables, so the moment's name stands for them. */
function clusterNumberOfMoment(
  { secrets }: NewNodeOptions,
  moment: string,
  addresses: Readonly<Record<number, string>>,
): number {
  const text = `${moment} ${JSON.stringify(addresses)}`;
  return Number.parseInt(secrets.sha256(utf8(text)).slice(0, 8), 16);
}

/** Empty unless the backup was made from a history. */
function readMomentFile(disk: Disk, backup: string): [moment?: string, origin?: string] {
  const path = `${backup}/${MOMENT_FILE}`;
  return disk.exists(path) ? (fromUtf8(readWhole(disk, path)).split(' ') as [string, string?]) : [];
}

/** Only a backup of a running cluster has all of its state in tables. */
function assertHasNoEntries(disk: Disk, directory: string): void {
  const { flushedIndex } = readState(disk, `${directory}/tables`);
  if ((recoverLog(disk, `${directory}/log`).groups.get(GROUP)?.lastIndex ?? 0) > flushedIndex)
    throw notClusterBackupError();
}

/** Writes a table at the index at which the group continues. Returns all of the group's tables. */
function* addTable(
  { disk, directory: store, lineage }: { disk: Disk; directory: string; lineage: Lineage },
  shard: number | null,
  recordsAt: (index: Index) => Records,
): Steps<GroupTables> {
  const directory = `${shardDirectory(store, shard)}/tables`;
  const { flushedIndex, nextFile: number, tables, mark = 0 } = readState(disk, directory);
  const index = lineage.firstIndex(flushedIndex);
  const path = tablePath(directory, number);
  yield* writeFile(disk, path, function* (file) {
    const writer = new TableWriter(file, number, { ...DEFAULTS, compression: null });
    for (const [key, value] of recordsAt(index))
      writer.add(
        key,
        index,
        value === null ? RecordKind.Tombstone : RecordKind.Put,
        value ?? new Uint8Array(0),
      );
    if (lineage.sessions === 'closed')
      writer.setRangeTombstones(SESSION_RECORDS.map((owner) => ({ ...rangeOf(owner), sequence: index })));
    for (const _step of writer.finish()) yield null;
  });
  const table = openTable(disk, path, number);
  const { low, end } = table;
  table.close();
  return { shard, index, mark, tables: [...tables, { number, level: 0, run: number, low, end }] };
}

function notClusterBackupError(): Error {
  return new EnvelopeError(
    'USAGE',
    '--peers and --as server take what envelopedb backup --node has made: restore this one without them',
  );
}
