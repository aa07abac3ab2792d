/**
 * Converts between the two scales of time. The state machine's time never goes back, and all stored times are on its scale.
 * Clients name and read points in time on the scale of the wall clocks. The two differ by an offset, which a tick changes when
 * the clocks were corrected (`expiry/corrected_time.ts`).
 */
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import type { Index } from '../../log/entry.ts';
import { timeKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';
import { decodeStored, encodeStored } from './stored_value.ts';

export interface MachineTime {
  /** The latest time in the entries applied; 0 as long as none needed it. */
  nowMs: number;
  /** How far that time is ahead of the wall clocks. */
  wallOffsetMs: number;
}

/** The latest deadline, in the year 287396. It stands for all later ones, under any offset. */
export const DEADLINE_MS_MAX = Number.MAX_SAFE_INTEGER;

const EMPTY = new Uint8Array(0);

/** A stored time as clients see it. 0 stands for no time, and stays. */
export function toWallMs({ wallOffsetMs }: Pick<MachineTime, 'wallOffsetMs'>, ms: number): number {
  return ms === 0 || ms === DEADLINE_MS_MAX ? ms : Math.max(0, Math.min(ms - wallOffsetMs, DEADLINE_MS_MAX));
}

/** The time to store for a client's. It may be negative. */
export function fromWallMs({ wallOffsetMs }: Pick<MachineTime, 'wallOffsetMs'>, ms: number): number {
  return ms + wallOffsetMs;
}

/** The record keeps the time in its expiry field. Its value is the offset in decimal, or empty for 0. */
export function saveTime(cells: Pick<Cells, 'put'>, revision: Index, time: MachineTime): void {
  const offset = time.wallOffsetMs === 0 ? EMPTY : utf8(String(time.wallOffsetMs));
  cells.put(timeKey, encodeStored(offset, revision, time.nowMs));
}

/** @throws CorruptionError, DiskError */
export function loadTime(cells: Pick<Cells, 'get'>): MachineTime {
  const record = cells.get(timeKey);
  if (record === null) return { nowMs: 0, wallOffsetMs: 0 };
  const { expiresAtMs, value } = decodeStored(record);
  return { nowMs: expiresAtMs, wallOffsetMs: Number(fromUtf8(value)) };
}
