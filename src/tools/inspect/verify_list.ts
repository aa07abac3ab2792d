/** Checks a backup against its file list. This finds a truncated log or a missing last segment, which checksums miss. */

import { CorruptionError } from '../../base/errors.ts';
import { crc32 } from '../../codec/crc32.ts';
import { type FileList, readList } from '../../directory/file_list.ts';
import { LIST } from '../../directory/paths.ts';
import type { Disk } from '../../io/disk.ts';
import { readWhole, sizeOf } from './read_around.ts';

const CURRENT = 'tables/CURRENT';

/**
 * Finds listed files that are missing or have the wrong length. It finds none if the backup has been opened as a store: that
 * changes `CURRENT` and makes the list obsolete. A damaged list is reported by `verify_small.ts`.
 * @throws DiskError
 */
export function missingFiles(disk: Disk, directory: string): CorruptionError[] {
  const list = listOf(disk, directory);
  if (list === null || !isUntouched(disk, directory, list)) return [];
  const lacking: CorruptionError[] = [];
  for (const [name, { bytes }] of list) {
    const path = `${directory}/${name}`;
    if (!disk.exists(path)) {
      lacking.push(new CorruptionError(path, 0, `it is missing, and on the list of the backup (${LIST})`));
      continue;
    }
    const size = sizeOf(disk, path);
    if (size === bytes) continue;
    const what = `it has ${size} bytes, and ${bytes} on the list of the backup (${LIST})`;
    lacking.push(new CorruptionError(path, Math.min(size, bytes), what));
  }
  return lacking;
}

function listOf(disk: Disk, directory: string): FileList | null {
  try {
    return readList(disk, directory);
  } catch (error) {
    if (error instanceof CorruptionError) return null;
    throw error;
  }
}

function isUntouched(disk: Disk, directory: string, list: FileList): boolean {
  const listed = list.get(CURRENT);
  const path = `${directory}/${CURRENT}`;
  if (listed === undefined || !disk.exists(path)) return false;
  if (listed.bytes === 0 || sizeOf(disk, path) !== listed.bytes) return false;
  return crc32(readWhole(disk, path)) >>> 0 === listed.checksum;
}
