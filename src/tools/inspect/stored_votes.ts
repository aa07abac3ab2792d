/** Reads what a directory's vote files say about its node. */
import type { Disk } from '../../io/disk.ts';
import { readVotes, type VoteRecord } from '../../replica/hard_state_file.ts';

/** The intact records of both files. An embedded store has none. @throws CorruptionError, DiskError */
export function* storedVotes(disk: Disk, directory: string): Generator<VoteRecord> {
  for (const path of [`${directory}/vote-a`, `${directory}/vote-b`]) {
    if (!disk.exists(path)) continue;
    const file = disk.open(path);
    try {
      const bytes = file.size === 0 ? new Uint8Array(0) : file.view(0, file.size);
      for (const { record } of readVotes(bytes, path)) if (record !== null) yield record;
    } finally {
      file.close();
    }
  }
}

/** Returns null if there is no intact vote record. @throws CorruptionError, DiskError */
export function nodeNumberOf(disk: Disk, directory: string): number | null {
  const [first] = storedVotes(disk, directory);
  return first?.node ?? null;
}
