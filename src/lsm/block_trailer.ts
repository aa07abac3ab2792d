/**
 * The trailer of a data block, which follows its records:
 *
 * u32 offset of each restart point | hints | u32 restart count and hint count | u32 CRC
 *
 * The hints are one hash byte for each record's key, then a u16 offset for each record. They let a lookup jump to a record
 * without scanning the earlier ones (see `block_lookup.ts`). A block has a hint for every record, or none at all. It has
 * none if its offsets exceed 16 bits or it was written before table version 4.
 */

export const HINT_BYTES = 3;
/** A block whose records end beyond this offset gets no lookup hints, because a hint holds a 16-bit offset. */
export const HINTED_BYTES_MAX = 0xffff;
export const HINTS_MAX = 0x7fff;
const HAS_HINTS = 0x8000_0000;
const HINTS_SHIFT = 16;
const HINTED_RESTARTS_MASK = 0xffff;

/** Packs the numbers of restart points and of lookup hints into a u32. If there are hints, both fit into 16 bits. */
export function packTrailerCounts(restarts: number, hints: number): number {
  return hints === 0 ? restarts : (HAS_HINTS | (hints << HINTS_SHIFT) | restarts) >>> 0;
}

export function restartsIn(counts: number): number {
  return counts >= HAS_HINTS ? counts & HINTED_RESTARTS_MASK : counts;
}

export function hintsIn(counts: number): number {
  return counts >= HAS_HINTS ? (counts >>> HINTS_SHIFT) & HINTS_MAX : 0;
}

export function fingerprintOf(hash: number): number {
  return hash >>> 24;
}
