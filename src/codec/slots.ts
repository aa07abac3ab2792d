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
  const open = key.indexOf(OPEN);
  const close = open < 0 ? -1 : key.indexOf(CLOSE, open);
  const isTagged = close > open + 1;
  const end = isTagged ? close : key.length;
  let crc = 0;
  // Computes the CRC a byte at a time, since a key may have 16 MiB. The shifts are the terms of x^16 + x^12 + x^5 + 1.
  for (let at = isTagged ? open + 1 : 0; at < end; at++) {
    let top = (crc >> 8) ^ key[at];
    top ^= top >> 4;
    crc = ((crc << 8) ^ (top << 12) ^ (top << 5) ^ top) & 0xffff;
  }
  return crc & (SLOTS - 1);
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
