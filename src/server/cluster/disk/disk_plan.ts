/** Fits a node to its disk; see `lsm/disk_parts.ts`. */
import { fitSegmentBytes, fitSize, fitStoreSizes, isSmallDisk } from '../../../lsm/disk_parts.ts';
import { DEFAULT_SNAPSHOT_LIMITS } from '../../../replica/transfer/snapshots.ts';
import type { NodeOptions } from '../../options/node_options.ts';

const MIB = 1024 * 1024;
const LOG_PARTS = 8;

/** The spare file holds enough to flush all memtables and to begin a log segment. After that the log can be cut. */
export function spareBytesOf(reserveBytes: number): number {
  return Math.min(64 * MIB, Math.floor(reserveBytes / 2));
}

/** Lowers the sizes that have their default values. */
export function fitToDisk(options: NodeOptions): NodeOptions {
  const totalBytes = options.diskSpace?.()?.totalBytes;
  if (totalBytes === undefined || !isSmallDisk(totalBytes)) return options;
  const { store, log, snapshots } = options;
  const logBytesMax = fitSize(
    snapshots?.logBytesMax,
    DEFAULT_SNAPSHOT_LIMITS.logBytesMax,
    LOG_PARTS,
    totalBytes,
  );
  return {
    ...options,
    store: { ...store, ...fitStoreSizes(store, totalBytes) },
    log: { ...log, segmentBytes: fitSegmentBytes(log?.segmentBytes, totalBytes) },
    snapshots: { ...snapshots, logBytesMax },
  };
}
