/**
 * Writes and syncs one byte, so that an idle node also measures its disk. The file is unlinked as soon as it is open. Errors
 * are ignored, because nothing depends on this file and the log reports its own errors.
 */

import { DiskError } from '../../../base/errors.ts';
import { size } from '../../../base/sizes.ts';
import type { AppendFile, Disk } from '../../../io/disk.ts';

const NAME = 'probe.tmp';
const BYTE = Uint8Array.of(0);
const FILE_BYTES = size('disk-probe-file-bytes', 4096, 2);

export class DiskProbe {
  readonly #disk: Disk;
  readonly #path: string;
  #file: AppendFile | null = null;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#path = `${directory}/${NAME}`;
  }

  /** Also removes a probe file that a crash left. */
  open(): void {
    this.#attempt(() => this.#open());
  }

  /** Starts a sync, unless the write fails. */
  run(): void {
    this.#attempt(() => {
      const file = this.#file !== null && this.#file.position < FILE_BYTES.value ? this.#file : this.#open();
      file.append(BYTE);
      file.sync(() => {});
    });
  }

  close(): void {
    this.#file?.close();
    this.#file = null;
  }

  #open(): AppendFile {
    this.close();
    if (this.#disk.exists(this.#path)) this.#disk.remove(this.#path);
    this.#file = this.#disk.create(this.#path);
    this.#disk.remove(this.#path);
    return this.#file;
  }

  /** After a failed sync the next append throws, and the probe after that opens a new file. */
  #attempt(step: () => void): void {
    try {
      step();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.close();
    }
  }
}
