/**
 * Checks that a log exists and continues where the tables end. A store creates its log before its tables, and never removes
 * the last segment. So tables without a log mean that an unknown number of acknowledged writes are lost.
 */
import { CorruptionError } from '../base/errors.ts';
import type { Disk } from '../io/disk.ts';
import type { Index } from './entry.ts';

export function holdsLog(disk: Disk, directory: string): boolean {
  return disk.exists(directory) && disk.list(directory).some((name) => /^\d{6,}\.log$/.test(name));
}

/** Call for a directory without a log. @throws CorruptionError if the tables cover any entries. */
export function assertNoLog(directory: string, flushedIndex: Index): void {
  if (flushedIndex === 0) return;
  throw new CorruptionError(directory, 0, `the log is missing, and tables hold ${flushedIndex} writes of it`);
}

/** @throws CorruptionError if entries are missing between the tables and the log. */
export function assertLogContinuesTables(directory: string, flushedIndex: Index, firstIndex: Index): void {
  if (firstIndex <= flushedIndex + 1) return;
  const what = `they end with write ${flushedIndex}, and the log begins with ${firstIndex}`;
  throw new CorruptionError(`${directory}/tables`, 0, what);
}
