/**
 * A shortage is a temporary lack of disk space (ENOSPC), quota (EDQUOT) or file descriptors (EMFILE, ENFILE). The writer
 * waits and then writes the same bytes again. Every other write error is final.
 *
 * Some file systems (NFS, thin volumes) report a shortage only at the sync. The bytes are then lost, as after any failed
 * sync (see `io/disk.ts`), and must be rewritten through a newly opened file.
 */
import { DiskError } from './errors.ts';

const OF_DESCRIPTORS: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE']);
const ERRNOS: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', ...OF_DESCRIPTORS]);

export function isShortage(error: unknown): error is DiskError {
  return error instanceof DiskError && ERRNOS.has(error.errno);
}

/** Whether the call failed for lack of file descriptors. Such a call never started, so it lost no data. */
export function lacksDescriptors(error: DiskError): boolean {
  return OF_DESCRIPTORS.has(error.errno);
}
