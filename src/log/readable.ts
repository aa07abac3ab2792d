/** Reads a segment that may have unreadable sectors. */
import type { DiskError } from '../base/errors.ts';
import { isReadError, readWithRetries } from '../base/read_error.ts';
import type { ReadFile } from '../io/disk.ts';

/** The assumed unit of a read failure. If the real unit is larger, neighbouring sectors fail too. */
const SECTOR_BYTES = 512;

export interface SalvagedBytes {
  readonly bytes: Uint8Array;
  /** The offset after the last unreadable sector. */
  readonly unreadableEnd: number;
  /** Null if everything was readable. */
  readonly error: DiskError | null;
}

/** The first `bytes` of a file, with zeros in place of unreadable sectors. @throws DiskError */
export function viewReadable(file: ReadFile, bytes: number): SalvagedBytes {
  try {
    return { bytes: file.view(0, bytes), unreadableEnd: 0, error: null };
  } catch (error) {
    if (!isReadError(error)) throw error;
  }
  const readable = new Uint8Array(bytes);
  let unreadableEnd = 0;
  let lastError: DiskError | null = null;
  for (let at = 0; at < bytes; at += SECTOR_BYTES) {
    try {
      const length = Math.min(SECTOR_BYTES, bytes - at);
      readable.set(
        readWithRetries(() => file.view(at, length)),
        at,
      );
    } catch (error) {
      if (!isReadError(error)) throw error;
      unreadableEnd = Math.min(bytes, at + SECTOR_BYTES);
      lastError = error;
    }
  }
  return { bytes: readable, unreadableEnd, error: lastError };
}
