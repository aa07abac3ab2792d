/** What a running node and the program that backs it up agree on: the answers to BACKUP. TCP's checksum is weak, so each has a digest. */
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

/** @param bytes Their digest has been checked. */
export function decodeOffer(bytes: Uint8Array): Offer {
  return decode(bytes) as Offer;
}

/** Covers the place too, so an answer to a damaged question does not pass. */
export function pieceDigest(
  secrets: Pick<Secrets, 'sha256'>,
  table: number,
  offset: number,
  bytes: Uint8Array,
): string {
  return secrets.sha256(utf8(`${table} ${offset} ${secrets.sha256(bytes)}`));
}
