/** Reads files that may have bad sectors. Unreadable sectors come back as zeros, which fail any checksum. */
import { DiskError } from '../../base/errors.ts';
import type { Disk, ReadFile } from '../../io/disk.ts';

/** A read that fails is split in half and retried, down to this size. */
const SECTOR_BYTES = 512;

/**
 * Reads a range into a new buffer, with zeros in place of unreadable sectors.
 * @throws DiskError other than `EIO`
 */
export function readDespiteBadSectors(file: ReadFile, offset: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  readPart(file, offset, bytes);
  return bytes;
}

function readPart(file: ReadFile, offset: number, into: Uint8Array): void {
  if (into.length === 0) return;
  try {
    into.set(file.view(offset, into.length));
  } catch (error) {
    if (!(error instanceof DiskError) || error.errno !== 'EIO') throw error;
    if (into.length <= SECTOR_BYTES) return;
    // Split at a sector boundary.
    const half = Math.ceil(into.length / 2 / SECTOR_BYTES) * SECTOR_BYTES;
    readPart(file, offset, into.subarray(0, half));
    readPart(file, offset + half, into.subarray(half));
  }
}

/** Opens the file for the duration of `use`. */
export function withFile<T>(disk: Disk, path: string, use: (file: ReadFile) => T): T {
  const file = disk.open(path);
  try {
    return use(file);
  } finally {
    file.close();
  }
}

export function readWhole(disk: Disk, path: string): Uint8Array {
  return withFile(disk, path, (file) => readDespiteBadSectors(file, 0, file.size));
}

/** Whether the file has no bad sector from that offset on. */
export function isReadableFrom(disk: Disk, path: string, offset: number): boolean {
  try {
    withFile(disk, path, (file) => offset < file.size && file.view(offset, file.size - offset));
    return true;
  } catch (error) {
    if (error instanceof DiskError && error.errno === 'EIO') return false;
    throw error;
  }
}

export function sizeOf(disk: Disk, path: string): number {
  return withFile(disk, path, (file) => file.size);
}
