/**
 * The layout of a record, shared by its writer and its reader. All numbers are little-endian.
 *
 *      0        3        4        5        6        8        12       16      24      32       36       40
 *      | magic  | version| record | entry  | term   | group  | length | index | term  | payload| header | payload,
 *      | "ELR"  | u8     | kind u8| kind u8| before | u32    | u32    | u64   | u64   | crc u32| crc u32| padding
 *
 * `length` is the payload's size. Zeros pad the record to a multiple of eight bytes, so a scan can find the next record after
 * a damaged header. The header has its own checksum, so a record with a damaged payload can still be identified and skipped.
 * That checksum is seeded with the record's location, which rejects misdirected writes and log bytes inside a payload.
 *
 * - Entry: "term before" is the `termMark` of the previous entry, or 0. Recovery uses it to bridge a gap.
 * - Marker: attests that all earlier segments, and segment `term` up to offset `index`, are durable. Other fields are 0.
 * - Reset: a raft snapshot replaces all entries of the group up to (`index`, `term`). No payload.
 * - Refetch: a good copy of a damaged entry. It supersedes no other entry.
 * - Fence: unidentified entries of terms up to `term` may be lost, and the group continues after `index`. The payload is the
 *   term of that entry, as a u64.
 */
export const RECORD_MAGIC = [0x45, 0x4c, 0x52] as const;
export const RECORD_VERSION = 1;

export const RecordKind = { Entry: 1, Marker: 2, Reset: 3, Refetch: 4, Fence: 5 } as const;
export type RecordKind = (typeof RecordKind)[keyof typeof RecordKind];

export const RECORD_ALIGNMENT_BYTES = 8;
export const RECORD_HEADER_BYTES = 40;
export const FENCE_PAYLOAD_BYTES = 8;
export const PAYLOAD_BYTES_MAX = 1024 * 1024 * 1024;

export const RecordField = {
  Version: 3,
  RecordKind: 4,
  EntryKind: 5,
  TermBefore: 6,
  Group: 8,
  Length: 12,
  Index: 16,
  Term: 24,
  PayloadCrc: 32,
  HeaderCrc: 36,
} as const;

const TWO_TO_32 = 2 ** 32;

/** The size of a record with this payload, including padding. */
export function recordBytes(payloadBytes: number): number {
  return RECORD_HEADER_BYTES + Math.ceil(payloadBytes / RECORD_ALIGNMENT_BYTES) * RECORD_ALIGNMENT_BYTES;
}

/** The seed of a record's header checksum. It differs for any two offsets of a segment. */
export function placeSeed(segment: number, offset: number): number {
  return (Math.imul(segment, 0x9e3779b1) ^ offset) >>> 0;
}

const TERM_MARKS = 0xffff;

/** A 16-bit abbreviation of a term, 1 to 65535. Terms with the same mark are equal or a multiple of 65535 apart. */
export function termMark(term: number): number {
  return (term % TERM_MARKS) + 1;
}

/** The only term from `lower` to `upper` with this mark, or null if there is none or more than one. */
export function termOfMark(mark: number, lower: number, upper: number): number | null {
  if (mark === 0) return null;
  const back = (termMark(upper) - mark + TERM_MARKS) % TERM_MARKS;
  const term = upper - back;
  return term >= lower && term - TERM_MARKS < lower ? term : null;
}

/** `value` is an integer, 0 to 2^53 - 1. */
export function setUint53(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / TWO_TO_32), true);
}

/** Inexact above 2^53 - 1, which only damaged bytes can reach. */
export function getUint53(view: DataView, at: number): number {
  return view.getUint32(at + 4, true) * TWO_TO_32 + view.getUint32(at, true);
}
