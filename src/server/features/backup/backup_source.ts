/**
 * Sends this node's tables to a backup. KEEP waits until all acknowledged writes of some groups are applied here, flushes them,
 * and pins their tables. Those then hold each group's state at one index, until the connection closes or goes idle. No request
 * waits meanwhile, since the log brings the groups to one moment (`history_source.ts`).
 */

import { DiskError } from '../../../base/errors.ts';
import { sometimes } from '../../../base/rare.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import type { ReadFile } from '../../../io/disk.ts';
import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { shardOfGroup } from '../../../kv/shard/shard_group.ts';
import type { TableEntry } from '../../../lsm/manifest.ts';
import { tablePath } from '../../../lsm/store_files.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { errorReply, failureReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import {
  type KeptGroup,
  type OfferedTable,
  PIECE_BYTES_MAX,
  pieceDigest,
} from '../../../wire/backup/table_transfer.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { directoryOf } from '../../cluster/groups/node_opening.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { type NodeOptions, secretsOf } from '../../options/node_options.ts';
import { endOf } from './history_source.ts';
import type { OriginGroup, OriginTables } from './origin_tables.ts';
import { transferReply } from './transfer_reply.ts';

/** The most backups open at once. Each one keeps tables on disk that compaction has already replaced. */
const BACKUPS_MAX = 4;
/** All followers come for the origin at once, and hold the same tables. */
const WITH_ORIGIN_MAX = 64;
const IDLE_MS = 120_000;

const UNSOUND = failureReply('unavailable', 'this node is being repaired: back up another one');
const NOT_OPEN = failureReply('unavailable', 'no backup is open on this connection');
const TOO_MANY = failureReply('overloaded', `this node serves ${BACKUPS_MAX} backups at a time`);
const MOVED = failureReply('unavailable', 'this node has no replica of a shard of the backup');
/** The users here may have been deleted since. */
const RETIRED = failureReply('unavailable', 'this cluster has retired: copy its successor, which ROLE names');

type Done = (reply: Reply) => void;

/** The backup of one group. */
interface Backup {
  /** Has the tables. */
  readonly directory: string;
  readonly tables: readonly TableEntry[];
  /** Why the tables must not be read now, or null. */
  readonly refusal: () => Reply | null;
  readonly onUnreadable?: () => void;
  readonly release: () => void;
}

/** What one connection holds. */
interface Reader {
  /** By shard. Null stands for the group that is no shard. */
  readonly backups: Map<number | null, Backup>;
  idle: Timer | null;
}

export class BackupSource {
  /** Whether the cluster has retired, and its successor runs. */
  hearsSuccessor: () => boolean = () => false;
  readonly #options: NodeOptions;
  readonly #shards: ShardContext;
  readonly #readers = new Map<ClientState, Reader>();

  constructor(options: NodeOptions, shards: ShardContext) {
    this.#options = options;
    this.#shards = shards;
  }

  get size(): number {
    return this.#readers.size;
  }

  /** Groups that were kept before stay so. @param groups Undefined stands for one of which this node has no replica. */
  keep(client: ClientState, groups: readonly (HostedGroup | undefined)[], done: Done): void {
    const end: Done = (reply) => {
      if (reply.type === 'error') this.close(client);
      done(reply);
    };
    const found = groups.flatMap((group) => group ?? []);
    const refusal = this.#admit(client) ?? (found.length < groups.length ? MOVED : null);
    if (refusal !== null) {
      end(refusal);
      return;
    }
    const kept: KeptGroup[] = [];
    let failure: Reply | null = null;
    let left = found.length;
    for (const group of found) {
      this.#pin(client, group, (outcome) => {
        if ('tables' in outcome) kept.push(outcome);
        else failure ??= outcome;
        if (--left === 0) end(failure ?? this.#guarded(client, () => this.#opened(kept)));
      });
    }
  }

  /** Like `keep`, for all groups whose origin this node still has. */
  keepOrigin(client: ClientState, origin: OriginTables): Reply {
    this.close(client);
    const keep = ({ backups }: Reader): Reply => {
      const offered = origin.usableGroups().map((group) => {
        const backup: Backup = {
          directory: directoryOf(origin.directory, group.group),
          tables: group.tables,
          refusal: () => null,
          onUnreadable: () => origin.drop(),
          release: origin.hold(),
        };
        backups.set(shardOfGroup(group.group), backup);
        return this.#offer(backup, group);
      });
      return transferReply(this.#options, offered);
    };
    return this.#admit(client, WITH_ORIGIN_MAX) ?? this.#guarded(client, keep);
  }

  /** Keeps the tables of a connection that has nothing to read just now. */
  renew(client: ClientState): Reply {
    return this.#guarded(client, () => transferReply(this.#options, []));
  }

  /** @param args Table, offset, length, and the shard if there is one. */
  read(client: ClientState, args: readonly Uint8Array[], answer: 'bytes' | 'hash'): Reply {
    const [table, offset, length, shard = null] = args.map(
      (word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) ?? -1,
    );
    return this.#guarded(client, ({ backups }) => {
      const backup = backups.get(shard);
      if (backup === undefined) return NOT_OPEN;
      const refusal = backup.refusal();
      if (refusal !== null) return refusal;
      if (!backup.tables.some(({ number }) => number === table))
        return errorReply('the backup has no such table');
      return this.#withTable(backup, table, (file) => {
        if (offset < 0 || length < 1 || length > PIECE_BYTES_MAX || offset + length > file.size)
          return errorReply(`a piece lies within its table and has 1 to ${PIECE_BYTES_MAX} bytes`);
        const secrets = secretsOf(this.#options);
        const piece = file.view(offset, length);
        const bytes = answer === 'hash' ? utf8(secrets.sha256(piece)) : piece;
        return replyOf([pieceDigest(secrets, { shard, table, offset }, bytes), bytes.slice()]);
      });
    });
  }

  /** Idempotent. */
  close(client: ClientState): void {
    const reader = this.#readers.get(client);
    if (reader === undefined) return;
    this.#readers.delete(client);
    reader.idle?.cancel();
    for (const { release } of reader.backups.values()) release();
  }

  stop(): void {
    for (const client of this.#readers.keys()) this.close(client);
  }

  /** Opens a backup on the connection unless one is open. Returns why it cannot, or null. */
  #admit(client: ClientState, readersMax = BACKUPS_MAX): Reply | null {
    if (this.hearsSuccessor()) return RETIRED;
    if (this.#readers.has(client)) return null;
    if (this.#readers.size >= readersMax) return TOO_MANY;
    this.#readers.set(client, { backups: new Map(), idle: null });
    return null;
  }

  /** Lets the group catch up, flushes it and holds its tables. `done` gets those, or an error. */
  #pin(client: ClientState, group: HostedGroup, done: (outcome: KeptGroup | Reply) => void): void {
    const shard = shardOfGroup(group.group);
    const replace = ({ backups }: Reader): KeptGroup => {
      const { flushedIndex: index, tables, release } = group.store.holdTables();
      const directory = directoryOf(this.#options.directory, group.group);
      const backup: Backup = { directory, tables, refusal: () => refusalToServe(group), release };
      backups.get(shard)?.release();
      backups.set(shard, backup);
      return this.#offer(backup, { group: group.group, end: endOf(group), index });
    };
    const hold = (error: Error | null): void => {
      if (error !== null) done(failureReply('unavailable', error.message));
      else done(refusalToServe(group) ?? this.#guarded(client, replace));
    };
    // Do an empty linearizable read, which waits until this replica has applied every acknowledged write.
    group.replica.read([{ type: 'revisions', bucket: SYSTEM_BUCKET, keys: [] }], ({ refusal }) => {
      const failure = refusal === null ? refusalToServe(group) : plainAnswer(refusal);
      if (failure !== null) done(failure);
      else group.store.flush(hold);
    });
  }

  #offer(backup: Backup, { group, end, index }: Omit<OriginGroup, 'tables'>): KeptGroup {
    const tables = backup.tables.map(
      (table): OfferedTable => ({
        ...table,
        bytes: this.#withTable(backup, table.number, ({ size }) => size),
      }),
    );
    const { mark } = this.#shards.first.store;
    return { group, end, index, tables, ...(mark > 0 && { mark }) };
  }

  #opened(kept: readonly KeptGroup[]): Reply {
    const tables = kept.flatMap((group) => group.tables).length;
    sometimes('a node holds its tables for a backup');
    this.#options.logger.log('info', 'backup-opened', { index: kept[0].index, groups: kept.length, tables });
    return transferReply(this.#options, kept);
  }

  /** Runs a task after checking that the backup is still open. */
  #guarded<Value>(client: ClientState, task: (reader: Reader) => Value): Value | Reply {
    const reader = this.#readers.get(client);
    if (reader === undefined) return NOT_OPEN;
    reader.idle?.cancel();
    reader.idle = this.#options.clock.after(IDLE_MS, () => this.close(client));
    try {
      return task(reader);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      return failureReply('internal', error.message);
    }
  }

  #withTable<Value>(backup: Backup, table: number, use: (file: ReadFile) => Value): Value {
    let file: ReadFile | undefined;
    try {
      file = this.#options.disk.open(tablePath(`${backup.directory}/tables`, table));
      return use(file);
    } catch (error) {
      if (error instanceof DiskError && ['ENOENT', 'EIO'].includes(error.errno)) backup.onUnreadable?.();
      throw error;
    } finally {
      file?.close();
    }
  }
}

/** Null if the replica is still here, and its tables are intact. */
function refusalToServe({ replica, store }: HostedGroup): Reply | null {
  if (replica.isStopped) return MOVED;
  const isIntact = !replica.isInstalling && !replica.maintenance.tableRepair.mustRebuild && store.isIntact;
  return isIntact ? null : UNSOUND;
}
