/** The replies to BACKUP, shared by the node and the backup tool. Each has a digest, because TCP's checksum is weak. */
import { decode, encode } from '@msgpack/msgpack';
import { utf8 } from '../../codec/bytes.ts';
import type { ShardsFile } from '../../directory/shards_file.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import type { Confirmed, GroupSlots, LogPiece, Marked } from './history_transfer.ts';

export const PIECE_BYTES_MAX = 1024 * 1024;
export const LEASE_MS_MAX = 30_000;
/** The start of the error with which OPEN refuses a split cluster. */
export const HAS_SHARDS = 'the cluster has shards';

export interface OfferedTable extends TableEntry {
  readonly bytes: number;
}

/** The tables that hold the state at one index. */
export interface Offer {
  /** See `ManifestState`. */
  readonly mark?: number;
  readonly index: Index;
  readonly tables: readonly OfferedTable[];
}

/** SHARDS answers one for each shard. */
export interface ShardPlace {
  readonly shard: number;
  /** The addresses of its replicas, best first. Null stands for the node that answers. */
  readonly nodes: readonly (string | null)[];
}

/** HOLD answers one for each shard. */
export interface HeldShard extends Offer {
  readonly shard: number;
  /** The transactions that had locks in the shard. */
  readonly locks: readonly string[];
}

/** The answer to LOCK. */
export interface LockedShards {
  readonly txn: string;
  readonly shards: readonly number[];
}

/** The answer to UNLOCK: the first group's tables. */
export interface UnlockedOffer extends Offer {
  readonly settings: ShardsFile['settings'];
}

/** KEEP answers one for each group. */
export interface KeptGroup extends Offer, GroupSlots {}

export type TransferAnswer =
  | Marked
  | Confirmed
  | LogPiece
  | readonly KeptGroup[]
  | Offer
  | UnlockedOffer
  | LockedShards
  | readonly ShardPlace[]
  | readonly HeldShard[];

export function encodeAnswer(answer: TransferAnswer): Uint8Array {
  return encode(answer);
}

/** The caller must have verified the digest of `bytes`. */
export function decodeAnswer(bytes: Uint8Array): TransferAnswer {
  return decode(bytes) as TransferAnswer;
}

/** Where a piece of a table begins. */
export interface Piece {
  /** Null for a group that is no shard. */
  readonly shard: number | null;
  readonly table: number;
  readonly offset: number;
}

/** The digest includes the piece's place, so that a reply to a corrupted request fails the check. */
export function pieceDigest(
  secrets: Pick<Secrets, 'sha256'>,
  { shard, table, offset }: Piece,
  bytes: Uint8Array,
): string {
  const text = `${table} ${offset} ${secrets.sha256(bytes)}`;
  return secrets.sha256(utf8(shard === null ? text : `${text} ${shard}`));
}
