/** Chooses the exit status for an error. */
import { DiskError } from '../base/errors.ts';

const FAILURE = 1;
/** A copy has ended, but lacks something or differs. */
export const NOT_ALL_COPIED = 3;
/** `EX_IOERR` of sysexits.h. */
const DISK_FAILED = 74;
/** The errors of a failed disk. EROFS is one, because a file system remounts read-only after a failed metadata write. */
const ERRNOS: ReadonlySet<string> = new Set(['EIO', 'EROFS']);

/** A failed write or sync gets its own status, because an immediate restart would not help and could do harm. */
export function exitStatusOf(error: unknown): number {
  const isWrite = error instanceof DiskError && error.operation !== 'view' && error.operation !== 'open';
  return isWrite && ERRNOS.has(error.errno) ? DISK_FAILED : FAILURE;
}
