/** The replies to BACKUP, shared by the node and the backup tool. Each has a digest, because TCP's checksum is weak. */
import { decode, encode } from '@msgpack/msgpack';
import { utf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import type { Confirmed, CutAttempt, GroupSlots, LogPiece, Marked } from './history_transfer.ts';

export const PIECE_BYTES_MAX = 1024 * 1024;
/** Stands in KEEP for the history of whichever cluster the node belongs to, also if it has none. */
export const ANY_HISTORY = '-';
/** The error for a history that is not the node's. */
export const OTHER_HISTORY = 'this node does not know that history';

export interface OfferedTable extends TableEntry {
  readonly bytes: number;
}

/** KEEP answers one for each group: the tables that hold its state at one index. */
export interface KeptGroup extends GroupSlots {
  /** See `ManifestState`. */
  readonly mark?: number;
  readonly index: Index;
  readonly tables: readonly OfferedTable[];
}

/** The answer to STANDBY. */
export interface Enrolled {
  readonly isStored: boolean;
}

export type TransferAnswer = Enrolled | Marked | Confirmed | CutAttempt | LogPiece | readonly KeptGroup[];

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
