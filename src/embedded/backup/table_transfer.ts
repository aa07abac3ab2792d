/** The replies to BACKUP, shared by the node and the backup tool. Each has a digest, because TCP's checksum is weak. */
import { decode, encode } from '@msgpack/msgpack';
import { utf8 } from '../../codec/bytes.ts';
import type { Secrets } from '../../io/secrets.ts';
import type { Index } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';

export const PIECE_BYTES_MAX = 1024 * 1024;

export interface OfferedTable extends TableEntry {
  readonly bytes: number;
}

/** The tables that hold the state at one index. */
export interface Offer {
  readonly index: Index;
  readonly tables: readonly OfferedTable[];
}

export function encodeOffer(offer: Offer): Uint8Array {
  return encode(offer);
}

/** The caller must have verified the digest of `bytes`. */
export function decodeOffer(bytes: Uint8Array): Offer {
  return decode(bytes) as Offer;
}

/** The digest includes table and offset, so that a reply to a corrupted request fails the check. */
export function pieceDigest(
  secrets: Pick<Secrets, 'sha256'>,
  table: number,
  offset: number,
  bytes: Uint8Array,
): string {
  return secrets.sha256(utf8(`${table} ${offset} ${secrets.sha256(bytes)}`));
}
