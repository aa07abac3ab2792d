/** Checks every byte of a table. */

import type { Compression } from '../../io/compression.ts';
import type { Disk, ReadFile } from '../../io/disk.ts';
import type { Steps } from '../../io/steps.ts';
import { openTable } from '../../lsm/table_reader.ts';

/** Only an unusual `table-bytes` makes larger tables. They are checked when they are restored or followed. */
export const CHECKED_TABLE_BYTES_MAX = 128 * 1024 * 1024;
/** A step counts bytes, since one large value makes a large block. */
const STEP_BYTES = 1024 * 1024;

/** For a table in memory, so that a backup needs no disk. @param path Names it in an error. @throws CorruptionError */
export function checkTable(
  bytes: Uint8Array,
  path: string,
  number: number,
  compressions: readonly Compression[],
): Steps<void> {
  const view = (offset: number, length: number): Uint8Array => bytes.subarray(offset, offset + length);
  const file: ReadFile = { path, size: bytes.length, mapped: null, view, close: () => {} };
  const disk: Pick<Disk, 'exists' | 'open'> = { exists: () => true, open: () => file };
  return checkTableFile(disk as Disk, path, number, compressions);
}

/** @throws CorruptionError, DiskError */
export function* checkTableFile(
  disk: Disk,
  path: string,
  number: number,
  compressions: readonly Compression[],
): Steps<void> {
  const table = openTable(disk, path, number, { cache: null, compressions });
  try {
    for (let block = 0, stepBytes = 0; block < table.blocks; block++) {
      stepBytes += table.verifyRecords(block);
      if (stepBytes < STEP_BYTES) continue;
      stepBytes = 0;
      yield null;
    }
    table.verifySections();
  } finally {
    table.close();
  }
}
