/** Retries reads that fail with EIO, since one failure may be transient. A persistent failure is a disk error. */
import { DiskError } from './errors.ts';

/** How many times a read is attempted, including the first attempt. */
const TRIES_MAX = 4;

export function isReadError(error: unknown): error is DiskError {
  return error instanceof DiskError && error.errno === 'EIO';
}

/** @throws DiskError `EIO` if every attempt fails with it. Other errors are thrown at once. */
export function readWithRetries<T>(read: () => T): T {
  for (let left = TRIES_MAX - 1; left > 0; left--) {
    try {
      return read();
    } catch (error) {
      if (!isReadError(error)) throw error;
    }
  }
  return read();
}
