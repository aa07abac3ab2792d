/**
 * The BACKUP commands, which send this node's tables to a client. OPEN waits until all acknowledged writes are applied here,
 * flushes, and pins the tables. They then hold the whole state at one index, until the connection closes or goes idle.
 */

import { DiskError } from '../../base/errors.ts';
import {
  encodeOffer,
  type OfferedTable,
  PIECE_BYTES_MAX,
  pieceDigest,
} from '../../embedded/backup/table_transfer.ts';
import type { Timer } from '../../io/clock.ts';
import type { ReadFile } from '../../io/disk.ts';
import { SYSTEM_BUCKET } from '../../kv/request.ts';
import type { HeldTables } from '../../lsm/store.ts';
import { tablePath } from '../../lsm/store_files.ts';
import { plainAnswer } from '../../protocol/answer.ts';
import { integerIn } from '../../protocol/arguments.ts';
import { codedReply, errorReply, failureReply, type Reply, replyOf } from '../../protocol/reply.ts';
import type { HostedGroup } from '../hosted_group.ts';
import { directoryOf } from '../node_opening.ts';
import { type NodeOptions, secretsOf } from '../node_options.ts';
import type { ClientState } from './client_state.ts';

/** The most backups open at once. Each one keeps tables on disk that compaction has already replaced. */
const BACKUPS_MAX = 4;
const IDLE_MS = 120_000;

const FORBIDDEN = codedReply('NOPERM', 'a backup needs a user who may read all keys of all buckets');
const UNSOUND = failureReply('unavailable', 'this node is being repaired: back up another one');
const NOT_OPEN = failureReply('unavailable', 'no backup is open on this connection');
const TOO_MANY = failureReply('overloaded', `this node serves ${BACKUPS_MAX} backups at a time`);

interface Backup {
  readonly group: HostedGroup;
  /** Null until OPEN completes. */
  held: HeldTables | null;
  idle: Timer | null;
}

export class BackupSource {
  readonly #options: NodeOptions;
  readonly #backups = new Map<ClientState, Backup>();

  constructor(options: NodeOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#backups.size;
  }

  open(client: ClientState, done: (reply: Reply) => void): void {
    this.close(client);
    if (client.rights?.seesAll !== true || this.#backups.size >= BACKUPS_MAX) {
      done(client.rights?.seesAll === true ? TOO_MANY : FORBIDDEN);
      return;
    }
    if (client.group.stateMachine.shard !== null) {
      done(errorReply('BACKUP does not cover shards yet: use envelopedb export'));
      return;
    }
    const { group } = client;
    const backup: Backup = { group, held: null, idle: null };
    this.#backups.set(client, backup);
    const end = (reply: Reply): void => {
      if (reply.type === 'error') this.close(client);
      done(reply);
    };
    const hold = (error: Error | null): void => {
      if (error !== null) end(failureReply('unavailable', error.message));
      else end(this.#guarded(client, () => this.#hold(backup)));
    };
    // Do an empty linearizable read, which waits until this replica has applied every acknowledged write.
    group.replica.read([{ type: 'revisions', bucket: SYSTEM_BUCKET, keys: [] }], ({ refusal }) => {
      if (refusal !== null) end(plainAnswer(refusal));
      else if (!hasIntactTables(group)) end(UNSOUND);
      else group.store.flush(hold);
    });
  }

  /** @param args Table, offset, length. */
  read(client: ClientState, args: readonly Uint8Array[], answer: 'digest' | 'bytes'): Reply {
    const [table, offset, length] = args.map((word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER) ?? -1);
    return this.#guarded(client, ({ group, held }) => {
      if (held?.tables.some(({ number }) => number === table) !== true)
        return errorReply('the backup has no such table');
      return this.#withTable(group, table, (file) => {
        if (offset < 0 || length < 1 || length > PIECE_BYTES_MAX || offset + length > file.size)
          return errorReply(`a piece lies within its table and has 1 to ${PIECE_BYTES_MAX} bytes`);
        const bytes = file.view(offset, length);
        return replyOf([
          pieceDigest(secretsOf(this.#options), table, offset, bytes),
          answer === 'bytes' ? bytes.slice() : '',
        ]);
      });
    });
  }

  /** Idempotent. */
  close(client: ClientState): void {
    const backup = this.#backups.get(client);
    this.#backups.delete(client);
    backup?.idle?.cancel();
    backup?.held?.release();
  }

  stop(): void {
    for (const client of this.#backups.keys()) this.close(client);
  }

  #hold(backup: Backup): Reply {
    const { group } = backup;
    backup.held = group.store.holdTables();
    const { flushedIndex: index } = backup.held;
    const tables = backup.held.tables.map(
      (table): OfferedTable => ({
        ...table,
        bytes: this.#withTable(group, table.number, ({ size }) => size),
      }),
    );
    this.#options.logger.log('info', 'backup-opened', { index, tables: tables.length });
    const offer = encodeOffer({ index, tables });
    return replyOf([secretsOf(this.#options).sha256(offer), offer]);
  }

  /** Runs a task after checking that the backup is still open and allowed, and that the replica is still sound. */
  #guarded(client: ClientState, task: (backup: Backup) => Reply): Reply {
    const backup = this.#backups.get(client);
    if (backup === undefined) return NOT_OPEN;
    if (client.rights?.seesAll !== true) return FORBIDDEN;
    if (!hasIntactTables(backup.group)) return UNSOUND;
    backup.idle?.cancel();
    backup.idle = this.#options.clock.after(IDLE_MS, () => this.close(client));
    try {
      return task(backup);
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

function hasIntactTables({ replica, store }: HostedGroup): boolean {
  return !replica.isInstalling && !replica.maintenance.tableRepair.mustRebuild && store.isIntact;
}
