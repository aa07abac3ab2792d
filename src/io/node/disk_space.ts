import { statfsSync } from 'node:fs';
import type { DiskSpace } from '../disk.ts';

/** The space of the file system that holds the directory, or null if it does not tell. */
export function diskSpace(directory: string): DiskSpace | null {
  try {
    const { bavail, blocks, bsize } = statfsSync(directory);
    // ramfs and some FUSE file systems report no size.
    return blocks === 0 ? null : { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  } catch {
    return null;
  }
}
