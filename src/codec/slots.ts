/** Every key belongs to one of 16,384 slots, the same as in Redis Cluster. The bucket does not count. */

export const SLOTS = 16_384;
const [OPEN, CLOSE] = [0x7b, 0x7d];

/** The slots `[first, end)`. */
export interface SlotRange {
  readonly first: number;
  readonly end: number;
}

/** CRC-16/XMODEM of the key, or of the part in its first braces (Redis Cluster specification, "Key distribution model"). */
export function slotOf(key: Uint8Array): number {
  return slotOfRange(key, 0, key.length);
}

/** As `slotOf(key.subarray(start, end))`. */
export function slotOfRange(key: Uint8Array, start: number, end: number): number {
  // A call of `indexOf` costs more than the checksum of a short key, so the loop looks for the brace.
  let crc = 0;
  let isUntagged = false;
  for (let at = start; at < end; at++) {
    const byte = key[at];
    if (byte === OPEN && !isUntagged) {
      const close = key.indexOf(CLOSE, at);
      if (close > at + 1 && close < end) return crcOf(key, at + 1, close) & (SLOTS - 1);
      isUntagged = true;
    }
    crc = nextCrc(crc, byte);
  }
  return crc & (SLOTS - 1);
}

function crcOf(key: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let at = start; at < end; at++) crc = nextCrc(crc, key[at]);
  return crc;
}

/** The shifts are the terms of x^16 + x^12 + x^5 + 1. */
function nextCrc(crc: number, byte: number): number {
  let top = (crc >> 8) ^ byte;
  top ^= top >> 4;
  return ((crc << 8) ^ (top << 12) ^ (top << 5) ^ top) & 0xffff;
}

export function hasSlot({ first, end }: SlotRange, slot: number): boolean {
  return slot >= first && slot < end;
}

/** Whether the key belongs to one of these slots. Null stands for a group that was never split, which has all keys. */
export function hasKey(range: SlotRange | null, key: Uint8Array): boolean {
  return range === null || hasSlot(range, slotOf(key));
}

/** Formats the range as Redis does: the first and the last slot. */
export function formatSlots({ first, end }: SlotRange): string {
  return `${first}-${end - 1}`;
}
