/** Reads and writes whole ranges through a file descriptor, although the system may transfer only a part at a time. */
import { closeSync, readSync, writeSync } from 'node:fs';
import { DiskError } from '../../base/errors.ts';
import { toDiskError } from './disk_error.ts';

/** Reads the bytes `[offset, offset + length)` into new memory. The range must lie within the file. */
export function readRange(path: string, fd: number, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  readInto(path, fd, offset, bytes, length);
  return bytes;
}

/** Reads from `offset` until `target` holds at least `wanted` bytes. Returns how many it holds. */
export function readInto(
  path: string,
  fd: number,
  offset: number,
  target: Uint8Array,
  wanted: number,
): number {
  let done = 0;
  try {
    while (done < wanted) {
      const count = readSync(fd, target, done, target.length - done, offset + done);
      if (count === 0) {
        const message = `the file has been cut behind our back: it ends at offset ${offset + done}`;
        throw new DiskError('view', path, 'EIO', message);
      }
      done += count;
    }
  } catch (error) {
    throw toDiskError('view', path, error);
  }
  return done;
}

/** Writes a prefix of `bytes[from..]` at `position`. Returns its length, which is at least 1. */
export function writeSome(fd: number, bytes: Uint8Array, from: number, position: number): number {
  const count = writeSync(fd, bytes, from, bytes.length - from, position);
  // Retrying a write that made no progress and reported no error would loop for ever.
  if (count === 0) throw new Error('the system writes nothing');
  return count;
}

/** Ignores errors, since all important data was synced before. */
export function closeQuietly(fd: number): void {
  try {
    closeSync(fd);
  } catch {
    // The descriptor is released even if the close fails.
  }
}
