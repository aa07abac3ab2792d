/**
 * The BACKUP commands, which send this node's tables to a client. OPEN waits until all acknowledged writes are applied here,
 * flushes, and pins the tables. They then hold the whole state at one index, until the connection closes or goes idle.
 *
 * With shards the client asks several nodes: HOLD does for some shards what OPEN does for a group. One node coordinates with
 * SHARDS, LOCK and UNLOCK. `backup/cluster/remote_cluster.ts` has the order of the steps.
 *
 * KEEP holds the tables of any groups for a continuous backup. It needs no lock, since the log brings them to one moment.
 */

import { DiskError } from '../../../base/errors.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { SLOTS } from '../../../codec/slots.ts';
import type { Timer } from '../../../io/clock.ts';
import type { ReadFile } from '../../../io/disk.ts';
import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { shardOfGroup } from '../../../kv/shard/shard_group.ts';
import type { HeldTables } from '../../../lsm/store.ts';
import { tablePath } from '../../../lsm/store_files.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { errorReply, failureReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import {
  HAS_SHARDS,
  type HeldShard,
  type KeptGroup,
  LEASE_MS_MAX,
  type Offer,
  type OfferedTable,
  PIECE_BYTES_MAX,
  pieceDigest,
  type TransferAnswer,
} from '../../../wire/backup/table_transfer.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { directoryOf } from '../../cluster/groups/node_opening.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { type NodeOptions, secretsOf } from '../../options/node_options.ts';
import { abandonLock, type BackupLock, lockShards, unlockShards } from './backup_lock.ts';
import { placesOf, portableSettings } from './backup_plan.ts';
import { endOf } from './history_source.ts';
import { FORBIDDEN, transferReply } from './transfer_reply.ts';

/** The most backups open at once. Each one keeps tables on disk that compaction has already replaced. */
const BACKUPS_MAX = 4;
const IDLE_MS = 120_000;

const UNSOUND = failureReply('unavailable', 'this node is being repaired: back up another one');
const NOT_OPEN = failureReply('unavailable', 'no backup is open on this connection');
const TOO_MANY = failureReply('overloaded', `this node serves ${BACKUPS_MAX} backups at a time`);
const MOVED = failureReply('unavailable', 'this node has no replica of a shard of the backup');
const SHARDED = errorReply(`${HAS_SHARDS}: back it up with a version of envelopedb that knows them`);

type Done = (reply: Reply) => void;

/** The backup of one group. */
interface Backup {
  readonly group: HostedGroup;
  /** Null until the flush completes. */
  held: HeldTables | null;
}

/** What one connection holds. */
interface Reader {
  /** By shard. Null stands for the group that is no shard. */
  readonly backups: Map<number | null, Backup>;
  lock: BackupLock | null;
  idle: Timer | null;
}

export class BackupSource {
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

  /** @param args The tool's peer revision, if it knows marks. */
  open(client: ClientState, args: readonly Uint8Array[], done: Done): void {
    this.close(client);
    const group = this.#shards.first;
    const known = revisionIn(args);
    const end = this.#closingOnError(client, done);
    const isSplit = (): boolean => group.stateMachine.shard !== null;
    const refusal = this.#admit(client) ?? (isSplit() ? SHARDED : null);
    if (refusal !== null) end(refusal);
    // The group may apply its split while it catches up.
    else this.#pin(client, null, group, (offer) => (isSplit() ? SHARDED : this.#opened(offer, known)), end);
  }

  /** Opens a backup of shards, and answers where they are. */
  shards(client: ClientState): Reply {
    this.close(client);
    if (!this.#shards.map.isSplit) return errorReply('the cluster has no shards: see BACKUP OPEN');
    return this.#admit(client) ?? this.#guarded(client, () => this.#answer(placesOf(this.#shards)));
  }

  /** @param args Shards. Those held before stay held, so without any this only keeps the backup open. */
  hold(client: ClientState, args: readonly Uint8Array[], done: Done): void {
    const asked = new Set(args.map((word) => integerIn(word, 0, SLOTS - 1)));
    const groups = [...asked].map(
      (shard) => this.#shards.map.all.find(({ first }) => first === shard)?.hosted,
    );
    const describe = (offer: Offer, { group, stateMachine }: HostedGroup): HeldShard => ({
      ...offer,
      shard: shardOfGroup(group) ?? 0,
      locks: [...(stateMachine.shard?.intents.keys() ?? [])],
    });
    if (asked.has(null)) this.#closingOnError(client, done)(errorReply('a shard is named by its first slot'));
    else this.#pinAll(client, groups, describe, done);
  }

  /** @param groups Undefined stands for a group of which this node has no replica. */
  keep(client: ClientState, groups: readonly (HostedGroup | undefined)[], done: Done): void {
    const describe = (offer: Offer, hosted: HostedGroup): KeptGroup => ({
      ...offer,
      group: hosted.group,
      end: endOf(hosted),
    });
    this.#pinAll(client, groups, describe, done);
  }

  /** @param args The lease in milliseconds. */
  lock(client: ClientState, [word]: readonly Uint8Array[], done: Done): void {
    const leaseMs = integerIn(word, 1, LEASE_MS_MAX);
    const refusal = this.#guarded(client, ({ lock }) => lock && errorReply('the shards are locked already'));
    if (refusal !== null) done(refusal);
    else if (leaseMs === null) done(errorReply(`a lock lasts 1 to ${LEASE_MS_MAX} milliseconds`));
    else if (!this.#shards.map.isSplit) done(errorReply('the cluster has no shards: see BACKUP OPEN'));
    else {
      this.#shards.calls.start(lockShards(this.#shards, leaseMs), (lock) => {
        if (!('txn' in lock)) return done(plainAnswer(lock));
        const reply = this.#guarded(client, (reader) => {
          reader.lock = lock;
          return this.#answer({ txn: lock.txn, shards: lock.shards.map(({ first }) => first) });
        });
        if (reply.type === 'error') abandonLock(this.#shards, lock);
        done(reply);
      });
    }
  }

  /**
   * Ends the lock, and then holds the first group. That must come after the shards: they refer to its indices and sessions,
   * and a restored first group that lacked one would hand it out again.
   * @param args As for `open`.
   */
  unlock(client: ClientState, args: readonly Uint8Array[], done: Done): void {
    const known = revisionIn(args);
    const reader = this.#readers.get(client);
    const lock = reader?.lock ?? null;
    if (reader === undefined || lock === null) {
      done(reader === undefined ? NOT_OPEN : errorReply('the shards are not locked'));
      return;
    }
    reader.lock = null;
    const { calls, first, settings } = this.#shards;
    const end = this.#closingOnError(client, done);
    const answer = (offer: Offer): Reply =>
      this.#opened({ ...offer, settings: portableSettings(settings.current) }, known);
    calls.start(unlockShards(this.#shards, lock), (failure) => {
      if (failure !== null) end(plainAnswer(failure));
      else this.#pin(client, null, first, answer, end);
    });
  }

  /** @param args Table, offset, length, and the shard if there is one. */
  read(client: ClientState, args: readonly Uint8Array[], answer: 'digest' | 'bytes' | 'hash'): Reply {
    const [table, offset, length, shard = null] = args.map(
      (word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) ?? -1,
    );
    return this.#guarded(client, ({ backups }) => {
      const backup = backups.get(shard);
      if (backup === undefined) return NOT_OPEN;
      const { group, held } = backup;
      const refusal = refusalToServe(group);
      if (refusal !== null) return refusal;
      if (held?.tables.some(({ number }) => number === table) !== true)
        return errorReply('the backup has no such table');
      return this.#withTable(group, table, (file) => {
        if (offset < 0 || length < 1 || length > PIECE_BYTES_MAX || offset + length > file.size)
          return errorReply(`a piece lies within its table and has 1 to ${PIECE_BYTES_MAX} bytes`);
        const secrets = secretsOf(this.#options);
        const piece = file.view(offset, length);
        const bytes = answer === 'hash' ? utf8(secrets.sha256(piece)) : piece;
        return replyOf([
          pieceDigest(secrets, { shard, table, offset }, bytes),
          answer === 'digest' ? '' : bytes.slice(),
        ]);
      });
    });
  }

  /** Idempotent. */
  close(client: ClientState): void {
    const reader = this.#readers.get(client);
    if (reader === undefined) return;
    this.#readers.delete(client);
    reader.idle?.cancel();
    for (const { held } of reader.backups.values()) held?.release();
    if (reader.lock !== null) abandonLock(this.#shards, reader.lock);
  }

  stop(): void {
    for (const client of this.#readers.keys()) this.close(client);
  }

  /** Opens a backup on the connection unless one is open. Returns why it cannot, or null. */
  #admit(client: ClientState): Reply | null {
    if (client.rights?.seesAll !== true) return FORBIDDEN;
    if (this.#readers.has(client)) return null;
    if (this.#readers.size >= BACKUPS_MAX) return TOO_MANY;
    this.#readers.set(client, { backups: new Map(), lock: null, idle: null });
    return null;
  }

  #closingOnError(client: ClientState, done: Done): Done {
    return (reply) => {
      if (reply.type === 'error') this.close(client);
      done(reply);
    };
  }

  #pinAll<Held extends HeldShard | KeptGroup>(
    client: ClientState,
    groups: readonly (HostedGroup | null | undefined)[],
    describe: (offer: Offer, group: HostedGroup) => Held,
    done: Done,
  ): void {
    const end = this.#closingOnError(client, done);
    const found = groups.flatMap((group) => group ?? []);
    const refusal = this.#admit(client) ?? (found.length < groups.length ? MOVED : null);
    if (refusal !== null) {
      end(refusal);
      return;
    }
    const held: Held[] = [];
    let failure: Reply | null = null;
    let left = found.length;
    const answer = (): void =>
      end(failure ?? this.#guarded(client, () => this.#answer(held as TransferAnswer)));
    if (left === 0) answer();
    for (const group of found) {
      const take = (offer: Offer): null => {
        held.push(describe(offer, group));
        return null;
      };
      this.#pin(client, shardOfGroup(group.group), group, take, (error) => {
        failure ??= error;
        if (--left === 0) answer();
      });
    }
  }

  /** Lets the group catch up, flushes it and holds its tables. `done` gets what `use` makes of them, or an error. */
  #pin<Value>(
    client: ClientState,
    shard: number | null,
    group: HostedGroup,
    use: (offer: Offer) => Value,
    done: (value: Value | Reply) => void,
  ): void {
    const replace = ({ backups }: Reader): Value => {
      const backup: Backup = { group, held: null };
      backups.get(shard)?.held?.release();
      backups.set(shard, backup);
      return use(this.#hold(backup));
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

  #hold(backup: Backup): Offer {
    const { group } = backup;
    backup.held = group.store.holdTables();
    const { flushedIndex: index } = backup.held;
    const tables = backup.held.tables.map(
      (table): OfferedTable => ({
        ...table,
        bytes: this.#withTable(group, table.number, ({ size }) => size),
      }),
    );
    const { mark } = this.#shards.first.store;
    return { index, tables, ...(mark > 0 && { mark }) };
  }

  #opened(offer: Extract<TransferAnswer, Offer>, knownRevision: number): Reply {
    // An earlier tool would leave the mark out, and an earlier release would then restore data that it cannot read.
    if ((offer.mark ?? 0) > knownRevision)
      return errorReply(
        `the data has peer revision ${offer.mark}: back it up with the cluster's version of envelopedb`,
      );
    this.#options.logger.log('info', 'backup-opened', { index: offer.index, tables: offer.tables.length });
    return this.#answer(offer);
  }

  #answer(answer: TransferAnswer): Reply {
    return transferReply(this.#options, answer);
  }

  /** Runs a task after checking that the backup is still open and allowed. */
  #guarded<Value>(client: ClientState, task: (reader: Reader) => Value): Value | Reply {
    const reader = this.#readers.get(client);
    if (reader === undefined) return NOT_OPEN;
    if (client.rights?.seesAll !== true) return FORBIDDEN;
    reader.idle?.cancel();
    reader.idle = this.#options.clock.after(IDLE_MS, () => this.close(client));
    try {
      return task(reader);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      return failureReply('internal', error.message);
    }
  }

  #withTable<Value>({ group }: HostedGroup, table: number, use: (file: ReadFile) => Value): Value {
    const { disk, directory } = this.#options;
    const file = disk.open(tablePath(`${directoryOf(directory, group)}/tables`, table));
    try {
      return use(file);
    } finally {
      file.close();
    }
  }
}

function revisionIn([word]: readonly Uint8Array[]): number {
  return (word && integerIn(word, 0, Number.MAX_SAFE_INTEGER)) ?? 0;
}

/** Null if the replica is still here, and its tables are intact. */
function refusalToServe({ replica, store }: HostedGroup): Reply | null {
  if (replica.isStopped) return MOVED;
  const isIntact = !replica.isInstalling && !replica.maintenance.tableRepair.mustRebuild && store.isIntact;
  return isIntact ? null : UNSOUND;
}
