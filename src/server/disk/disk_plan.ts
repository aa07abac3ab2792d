/**
 * Fits a node to its disk. Deleting data takes space before it gives any back: the deletion is logged and flushed, and a
 * compaction writes its output beside its inputs. The reserve must hold all that, so on a small disk memtables, tables and the
 * log shrink with it. Sizes are counted in parts, of which the disk has 128.
 */
import { SEGMENT_BYTES_DEFAULT } from '../../log/log.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { DEFAULT_SNAPSHOT_LIMITS } from '../../replica/transfer/snapshots.ts';
import type { NodeOptions } from '../node_options.ts';

const MIB = 1024 * 1024;
const PARTS = 128;
const PART_BYTES_MIN = 4096;
/** Half of it holds a compaction, and the rest three memtables and the growth of the log. */
const RESERVE_PARTS = 16;
const LOG_PARTS = 8;
const LEVEL_PARTS = 4;
const RESERVE_BYTES_MAX = RESERVE_PARTS * DEFAULTS.tableBytes;

function partBytesOf(totalBytes: number): number {
  return Math.max(PART_BYTES_MIN, Math.floor(totalBytes / PARTS));
}

export function reserveBytesOf(totalBytes: number): number {
  return Math.min(RESERVE_BYTES_MAX, RESERVE_PARTS * partBytesOf(totalBytes));
}

/** The spare file holds enough to flush all memtables and to begin a log segment. After that the log can be cut. */
export function spareBytesOf(reserveBytes: number): number {
  return Math.min(64 * MIB, Math.floor(reserveBytes / 2));
}

export function isSmallDisk(totalBytes: number): boolean {
  return reserveBytesOf(totalBytes) < RESERVE_BYTES_MAX;
}

/** Lowers the sizes that have their default values. */
export function fitToDisk(options: NodeOptions): NodeOptions {
  const totalBytes = options.diskSpace?.()?.totalBytes;
  if (totalBytes === undefined || !isSmallDisk(totalBytes)) return options;
  const sizeOf = (given: number | undefined, usual: number, parts: number): number =>
    (given ?? usual) === usual ? Math.min(usual, parts * partBytesOf(totalBytes)) : (given ?? usual);
  const { store, log, snapshots } = options;
  return {
    ...options,
    store: {
      ...store,
      memtableBytes: sizeOf(store?.memtableBytes, DEFAULTS.memtableBytes, 1),
      tableBytes: sizeOf(store?.tableBytes, DEFAULTS.tableBytes, 1),
      levelBytes: sizeOf(store?.levelBytes, DEFAULTS.levelBytes, LEVEL_PARTS),
    },
    log: { ...log, segmentBytes: sizeOf(log?.segmentBytes, SEGMENT_BYTES_DEFAULT, 1) },
    snapshots: {
      ...snapshots,
      logBytesMax: sizeOf(snapshots?.logBytesMax, DEFAULT_SNAPSHOT_LIMITS.logBytesMax, LOG_PARTS),
    },
  };
}
