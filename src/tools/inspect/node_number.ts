/** Reads the node id from a directory's vote files. */
import type { Disk } from '../../io/disk.ts';
import { readVotes } from '../../replica/hard_state_file.ts';

/**
 * Returns null if there is no intact vote record, as in an embedded store.
 * @throws CorruptionError, DiskError
 */
export function nodeNumberOf(disk: Disk, directory: string): number | null {
  for (const path of [`${directory}/vote-a`, `${directory}/vote-b`]) {
    if (!disk.exists(path)) continue;
    const file = disk.open(path);
    const bytes = file.size === 0 ? new Uint8Array(0) : file.view(0, file.size).slice();
    file.close();
    for (const { record } of readVotes(bytes, path)) if (record !== null) return record.node;
  }
  return null;
}
