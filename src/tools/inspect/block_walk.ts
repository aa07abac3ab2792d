/**
 * Finds the data blocks of a table whose index is lost. A block does not store its length, but its records can be followed
 * to their end. The trailer after them has a checksum that is valid only for this block at this offset. So every block found
 * is genuine, and everything else is damage.
 */

import { crc32, crc32Range } from '../../codec/crc32.ts';
import { VarintReader } from '../../codec/varint.ts';
import { HINT_BYTES, hintsIn, packTrailerCounts } from '../../lsm/block_trailer.ts';
import { readUint32 } from '../../lsm/bytes.ts';
import { isRecordKind } from '../../lsm/record.ts';
import { CRC_BYTES, placeSeed } from '../../lsm/table_format.ts';

export interface FoundBlock {
  readonly offset: number;
  /** In bytes, its trailer included. */
  readonly length: number;
}

/** The trailer holds restart points, their count and the checksum. */
const TRAILER_BYTES_MIN = 12;
const RECORD_BYTES_MIN = 9;

/** Yields the intact blocks in the first `end` bytes of a table, in order. */
export function* walkBlocks(bytes: Uint8Array, end: number, table: number): Generator<FoundBlock> {
  let offset = 0;
  while (offset + RECORD_BYTES_MIN + TRAILER_BYTES_MIN <= end) {
    const length = blockLengthAt(bytes, offset, end, table);
    if (length === null) {
      offset++;
      continue;
    }
    yield { offset, length };
    offset += length;
  }
}

/** Returns null if no intact block starts at this offset. */
function blockLengthAt(bytes: Uint8Array, offset: number, end: number, table: number): number | null {
  // A block's first record has a shared prefix of length 0.
  if (bytes[offset] !== 0) return null;
  const varints = new VarintReader(bytes, offset, end);
  let records = 0;
  let recordsEnd = offset;
  for (;;) {
    varints.offset = recordsEnd;
    varints.read();
    const rest = varints.read();
    const valueLength = varints.read();
    const kind = bytes[varints.offset++];
    const sequence = varints.read();
    const next = varints.offset + 4 + rest + valueLength;
    const isRecord = rest >= 0 && valueLength >= 0 && sequence >= 0 && next <= end;
    if (!isRecord || !isRecordKind(kind)) break;
    records++;
    recordsEnd = next;
  }
  if (records === 0 || recordsEnd + TRAILER_BYTES_MIN > end || readUint32(bytes, recordsEnd) !== 0)
    return null;
  const seed = placeSeed(table, offset);
  // Try each possible count of restart points. Most are ruled out without computing a checksum.
  for (let restarts = 1; restarts <= records; restarts++) {
    const hintsAt = recordsEnd + 4 * restarts;
    const found =
      lengthIfTrailerMatches(bytes, offset, hintsAt, end, packTrailerCounts(restarts, records), seed) ??
      lengthIfTrailerMatches(bytes, offset, hintsAt, end, packTrailerCounts(restarts, 0), seed);
    if (found !== null) return found;
  }
  return null;
}

/** Returns the block's length if its trailer has these counts and its checksum matches. */
function lengthIfTrailerMatches(
  bytes: Uint8Array,
  offset: number,
  hintsAt: number,
  end: number,
  counts: number,
  seed: number,
): number | null {
  const countsAt = hintsAt + HINT_BYTES * hintsIn(counts);
  if (countsAt + 8 > end || readUint32(bytes, countsAt) !== counts) return null;
  const sum = crc32(bytes.subarray(offset, countsAt + 4), seed);
  return sum === readUint32(bytes, countsAt + 4) ? countsAt + 8 - offset : null;
}

/**
 * Guesses the length of a compressed block: it ends at the first four bytes that equal the checksum of all bytes before
 * them. A match can be chance, so the caller must also read all records. Returns null if nothing matches before `end`.
 * O(bytes).
 */
export function packedLengthAt(bytes: Uint8Array, offset: number, end: number, table: number): number | null {
  let sum = placeSeed(table, offset);
  for (let at = offset; at + CRC_BYTES <= end; at++) {
    if (at > offset && readUint32(bytes, at) === sum) return at + CRC_BYTES - offset;
    sum = crc32Range(bytes, at, at + 1, sum);
  }
  return null;
}
