/** Reads sealed segments. A few files stay open, because lagging followers read them sequentially. */

import { DiskError } from '../base/errors.ts';
import { isShortage } from '../base/shortage.ts';
import { size } from '../base/sizes.ts';
import type { Disk, ReadFile } from '../io/disk.ts';
import { segmentPath } from './segment_header.ts';

const OPEN_FILES_MAX = size('log-open-segments', 8, 1);

export class SealedSegments {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #files = new Map<number, ReadFile>();
  /** A spare descriptor. It is closed when descriptors run out, so that entries can still be read. */
  #reserve: { readonly segment: number; readonly file: ReadFile } | null = null;

  /** @param segment Any existing segment. It is opened only to hold a file descriptor in reserve. */
  constructor(disk: Disk, directory: string, segment: number) {
    this.#disk = disk;
    this.#directory = directory;
    this.#keepReserve(segment);
  }

  /** A view that is valid until the next call. @throws DiskError */
  view(segment: number, offset: number, bytes: number): Uint8Array {
    let file = this.#files.get(segment);
    if (file === undefined) file = this.#open(segmentPath(this.#directory, segment));
    else this.#files.delete(segment);
    this.#files.set(segment, file);
    if (this.#files.size > OPEN_FILES_MAX.value) this.#closeOldest();
    return file.view(offset, bytes);
  }

  /** If descriptors have run out, closes another file and retries. */
  #open(path: string): ReadFile {
    for (;;) {
      try {
        return this.#disk.open(path);
      } catch (error) {
        if (!isShortage(error) || (this.#reserve === null && this.#files.size === 0)) throw error;
        if (this.#reserve === null) this.#closeOldest();
        this.#closeReserve();
      }
    }
  }

  #keepReserve(segment: number): void {
    try {
      this.#reserve = { segment, file: this.#disk.open(segmentPath(this.#directory, segment)) };
    } catch (error) {
      // Ignore a disk error: reads also work without a file descriptor in reserve.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  #closeReserve(): void {
    this.#reserve?.file.close();
    this.#reserve = null;
  }

  forget(segment: number): void {
    this.#files.get(segment)?.close();
    this.#files.delete(segment);
    if (this.#reserve !== null && this.#reserve.segment !== segment) return;
    this.#closeReserve();
    this.#keepReserve(segment + 1);
  }

  close(): void {
    for (const file of this.#files.values()) file.close();
    this.#files.clear();
    this.#closeReserve();
  }

  #closeOldest(): void {
    for (const [segment, file] of this.#files) {
      this.#files.delete(segment);
      file.close();
      return;
    }
  }
}
