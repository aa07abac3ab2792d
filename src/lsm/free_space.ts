/**
 * Compares a disk's free space with its reserve, through which deletions pass when the disk is full. Between two measurements
 * it counts what writes take. See docs/storage.md, "No space".
 *
 * | level | free space |
 * |---|---|
 * | `ample` | at least twice the reserve |
 * | `tight` | less than that |
 * | `short` | less than the reserve; it ends an eighth above it |
 */
import { SharedSpace } from './shared_space.ts';

/** A node's disk report holds the position in this list. */
export const SPACE_LEVELS = ['ample', 'tight', 'short'] as const;
export type SpaceLevel = (typeof SPACE_LEVELS)[number];

/** A write is stored twice: in the log, and in a table. */
const COPIES = 2;
export const RESUME_FACTOR = 9 / 8;
const AMPLE_FACTOR = 2;
/** The stores reclaim in a hurry before writes are refused. Otherwise a node that is nearly short would lag behind one that is. */
const HURRY_FACTOR = 1.5;

export class FreeSpace {
  readonly shared = new SharedSpace();
  level: SpaceLevel = 'ample';
  /** 0 while the disk's size is unknown. */
  reserveBytes = 0;
  /** What writes have taken since the last measurement. */
  takenBytes = 0;
  /** What they may take until the next one. */
  #roomBytes = Number.POSITIVE_INFINITY;
  #hasRefused = false;

  /** Whether a write of this size leaves the reserve whole. */
  fits(bytes: number): boolean {
    if (this.takenBytes + COPIES * bytes <= this.#roomBytes) return true;
    this.#hasRefused = true;
    return false;
  }

  take(bytes: number): void {
    this.takenBytes += COPIES * bytes;
  }

  onMeasured(freeBytes: number, reserveBytes: number): void {
    const wasShort = this.level === 'short' || this.#hasRefused;
    const isShort = freeBytes < (wasShort ? RESUME_FACTOR : 1) * reserveBytes;
    this.reserveBytes = reserveBytes;
    this.level = isShort ? 'short' : freeBytes < AMPLE_FACTOR * reserveBytes ? 'tight' : 'ample';
    this.shared.freeBytes = freeBytes;
    this.shared.isShort = freeBytes < HURRY_FACTOR * reserveBytes;
    // The latest writes may not have reached the disk yet.
    this.#roomBytes = isShort ? 0 : freeBytes - reserveBytes - this.takenBytes;
    this.takenBytes = 0;
    this.#hasRefused = false;
  }
}
