/**
 * The **origin** of a log entry names the batch that it came from. A node that has lost a batch's answer asks for its entries by
 * that name (`server/cluster/routing/lost_batches.ts`), and so learns what was executed and with which results.
 *
 * In a payload the origin follows the type byte (`write_codec.ts`). Every replica reads it for every write, so its usual form has
 * fixed widths. Only an entry of a mixed batch has the second line. The entries of any other batch are its requests, in order.
 *
 * ```
 * sender u32, number u32, lag u8                      the batches before `number - 16 * lag` are settled; 255: none is
 * position varint, length varint, predictions         MessagePack: [first position, result...]
 * ```
 */

import { copyRange } from '../../codec/bytes.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import { unpack } from '../../codec/message_pack_reader.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { decodeList, decodeNumber } from './field_codecs.ts';
import type { Result } from './result.ts';
import { decodeResult, encodeResult } from './result_codec.ts';

/** The name of one attempt to execute a batch. */
export interface Origin {
  /** Drawn by each router when it starts. */
  readonly sender: number;
  /** Counts the sender's batches, modulo `NUMBERS`. */
  readonly number: number;
  /** The sender will not ask for batches before this number, so replicas may forget their results. */
  readonly settled: number;
  /**
   * The results of the batch's scripts and reads, by position. Only the leader computes those. If it is the sender, it keeps
   * them here. For a forwarded batch this is null, and they go into the log.
   */
  readonly predictions: Result[] | null;
}

/** What an entry of a mixed batch adds to its origin. */
export interface MixedPlace {
  /** The position of the entry's request in the batch. */
  readonly position: number;
  /** The predicted results since the batch's previous entry, a script's own included. */
  readonly predictions: Uint8Array | null;
}

export interface EntryOrigin {
  readonly origin: Origin;
  readonly place: MixedPlace | null;
}

/** Senders and numbers are below this, so that they are small integers for V8. */
export const NUMBERS = 2 ** 30;
/** These bits of a payload's type byte say that an origin follows, and that it has a place. */
const HAS_ORIGIN = 0x10;
const HAS_PLACE = 0x20;
export const ORIGIN_BITS = HAS_ORIGIN | HAS_PLACE;
const SENDER_AT = 1;
const NUMBER_AT = 5;
const LAG_AT = 9;
const PLACE_AT = 10;
const LAG_UNIT = 16;
const ANY_LAG = 255;

export function hasOrigin(payload: Uint8Array): boolean {
  return (payload[0] & HAS_ORIGIN) !== 0;
}

/** How many batches lie between two numbers. Negative if `later` is the earlier one. */
export function distance(earlier: number, later: number): number {
  return ((later - earlier) << 2) >> 2;
}

export function originBytes({ place }: EntryOrigin): number {
  if (place === null) return PLACE_AT - 1;
  const length = place.predictions?.length ?? 0;
  return PLACE_AT - 1 + varintSize(place.position) + varintSize(length) + length;
}

/** Adds the origin to a payload that has its type byte, and returns the origin's end. */
export function writeOrigin(payload: Uint8Array, { origin, place }: EntryOrigin): number {
  const { sender, number, settled } = origin;
  payload[0] |= place === null ? HAS_ORIGIN : ORIGIN_BITS;
  writeUint32(payload, SENDER_AT, sender);
  writeUint32(payload, NUMBER_AT, number);
  payload[LAG_AT] = Math.min(ANY_LAG, ((distance(settled, number) + LAG_UNIT - 1) / LAG_UNIT) | 0);
  if (place === null) return PLACE_AT;
  const { position, predictions } = place;
  const at = writeVarint(payload, writeVarint(payload, PLACE_AT, position), predictions?.length ?? 0);
  return predictions === null ? at : copyRange(payload, at, predictions, 0, predictions.length);
}

/** Where the payload continues after its type byte and its origin, if it has one. Its end if it is malformed. */
export function afterOrigin(payload: Uint8Array): number {
  const bits = payload[0] & ORIGIN_BITS;
  if (bits === 0) return 1;
  return bits === HAS_ORIGIN ? PLACE_AT : afterPlace(payload);
}

function afterPlace(payload: Uint8Array): number {
  const reader = new VarintReader(payload, PLACE_AT);
  const length = reader.read() < 0 ? -1 : reader.read();
  return length < 0 || !hasOrigin(payload) ? payload.length : reader.offset + length;
}

export function senderOf(payload: Uint8Array): number {
  return readUint32(payload, SENDER_AT);
}

export function numberOf(payload: Uint8Array): number {
  return readUint32(payload, NUMBER_AT);
}

/** The sender has settled every batch that lies more than this many before the entry's. */
export function lagOf(payload: Uint8Array): number {
  return payload[LAG_AT] === ANY_LAG ? NUMBERS - 1 : LAG_UNIT * payload[LAG_AT];
}

/** Null unless the entry is of a mixed batch. The place owns its bytes. */
export function placeOf(payload: Uint8Array): MixedPlace | null {
  if ((payload[0] & HAS_PLACE) === 0) return null;
  const reader = new VarintReader(payload, PLACE_AT);
  const position = reader.read();
  const length = reader.read();
  const { offset } = reader;
  return {
    position,
    predictions: length > 0 ? new Uint8Array(payload.subarray(offset, offset + length)) : null,
  };
}

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >> 8;
  bytes[at + 2] = value >> 16;
  bytes[at + 3] = value >> 24;
}

function readUint32(bytes: Uint8Array, at: number): number {
  return bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24);
}

/** @param first The position of the first result's request. */
export function encodePredictions(first: number, results: readonly Result[]): Uint8Array {
  return new Uint8Array(packIntoSharedBuffer([first, ...results.map(encodeResult)]));
}

/** Puts each result at its position. @throws EnvelopeError `FORMAT` */
export function decodePredictions(bytes: Uint8Array, into: Result[]): void {
  const [first, ...results] = decodeList(unpack(bytes, 0));
  for (const [at, result] of results.entries()) into[decodeNumber(first) + at] = decodeResult(result);
}
