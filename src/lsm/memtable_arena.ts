/** The shared memory of a memtable: how large it begins and grows, and how bytes are copied into it quickly. */

import { FILL_BYTES_MIN } from '../codec/bytes.ts';

/**
 * Extra room, as a fraction of the capacity, so that the entry that fills the memtable fits without copying the arena.
 * Untouched pages cost no memory.
 */
const HEADROOM = 0.25;
/**
 * Arenas of 1 MiB or more get at least this size. Below 32 MiB glibc may reuse memory and zero it at once, which blocks for
 * milliseconds. Larger allocations come from the kernel, which zeroes each page on first use.
 */
const LAZY_BYTES = 33 * 1024 * 1024;
const LAZY_FROM_BYTES = 1024 * 1024;
/**
 * Such an arena grows by at least this much, which is more than one entry builds. Growing copies the arena in one turn, at about a
 * millisecond for each MiB, so it must not happen again when the arena is larger.
 */
const LAZY_GROWTH_BYTES = 160 * 1024 * 1024;
const REALIGNED_BYTES_MIN = 256;
const realigned = new Uint8Array(FILL_BYTES_MIN);

/** A whole number of 32-bit words. */
export function arenaBytes(capacityBytes: number): number {
  const bytes = 4 * Math.ceil((capacityBytes * (1 + HEADROOM)) / 4) + 1024;
  return bytes < LAZY_FROM_BYTES ? bytes : Math.max(bytes, LAZY_BYTES);
}

/** The size of the arena that replaces a full one. A whole number of 32-bit words. */
export function grownBytes(fullBytes: number, neededBytes: number): number {
  const growth = Math.max(fullBytes / 2, fullBytes < LAZY_BYTES ? 0 : LAZY_GROWTH_BYTES);
  return 4 * Math.ceil(Math.max(neededBytes, fullBytes + growth) / 4);
}

/** Two fast copies cost less than one slow one, unless the bytes are few. */
export function aligned(bytes: Uint8Array): Uint8Array {
  if (bytes.length < REALIGNED_BYTES_MIN || bytes.length > realigned.length || bytes.byteOffset % 8 === 0)
    return bytes;
  realigned.set(bytes);
  return realigned.subarray(0, bytes.length);
}
