/**
 * Fits a store to its disk. Deleting data takes space before it gives any back: the deletion is logged and flushed, and a
 * compaction writes its output beside its inputs. The reserve must hold all that, so on a small disk memtables, tables and the
 * log shrink with it. Sizes are counted in parts, of which the disk has 128.
 */
import { SEGMENT_BYTES_DEFAULT } from '../log/log.ts';
import { DEFAULTS, type StoreOptions } from './store_options.ts';

type StoreSizes = Pick<StoreOptions, 'memtableBytes' | 'tableBytes' | 'levelBytes'>;

const PARTS = 128;
const PART_BYTES_MIN = 4096;
/** Half of it holds a compaction, and the rest three memtables and the growth of the log. */
const RESERVE_PARTS = 16;
const LEVEL_PARTS = 4;
const RESERVE_BYTES_MAX = RESERVE_PARTS * DEFAULTS.tableBytes;

function partBytesOf(totalBytes: number): number {
  return Math.max(PART_BYTES_MIN, Math.floor(totalBytes / PARTS));
}

export function reserveBytesOf(totalBytes: number): number {
  return Math.min(RESERVE_BYTES_MAX, RESERVE_PARTS * partBytesOf(totalBytes));
}

export function isSmallDisk(totalBytes: number): boolean {
  return reserveBytesOf(totalBytes) < RESERVE_BYTES_MAX;
}

/** Lowers a size to so many parts of the disk, if it has its usual value. */
export function fitSize(given: number | undefined, usual: number, parts: number, totalBytes: number): number {
  return given === undefined || given === usual ? Math.min(usual, parts * partBytesOf(totalBytes)) : given;
}

export function fitStoreSizes(given: StoreSizes | undefined, totalBytes: number): Required<StoreSizes> {
  return {
    memtableBytes: fitSize(given?.memtableBytes, DEFAULTS.memtableBytes, 1, totalBytes),
    tableBytes: fitSize(given?.tableBytes, DEFAULTS.tableBytes, 1, totalBytes),
    levelBytes: fitSize(given?.levelBytes, DEFAULTS.levelBytes, LEVEL_PARTS, totalBytes),
  };
}

export function fitSegmentBytes(given: number | undefined, totalBytes: number): number {
  return fitSize(given, SEGMENT_BYTES_DEFAULT, 1, totalBytes);
}
