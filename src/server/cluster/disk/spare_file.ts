/**
 * A file of zeros that the node deletes when its disk is nearly full. Refusing writes keeps the reserve free only of the
 * node's own data; this file saves a part of it from other programs. Errors are ignored, since the node works without it.
 */
import { DiskError } from '../../../base/errors.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';

export const SPARE_FILE = 'reserve.tmp';
const RETRY_MS = 60_000;

export class SpareFile {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #path: string;
  /** `unknown`: an earlier process may have left the file, whole or in part. */
  #state: 'unknown' | 'absent' | 'being-made' | 'held' = 'unknown';
  #nextTryMs = Number.NEGATIVE_INFINITY;

  constructor(disk: Disk, clock: Clock, directory: string) {
    this.#disk = disk;
    this.#clock = clock;
    this.#path = `${directory}/${SPARE_FILE}`;
  }

  hold(bytes: number): void {
    if (this.#state === 'held' || this.#state === 'being-made') return;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextTryMs) return;
    this.#nextTryMs = nowMs + RETRY_MS;
    attempt(() => {
      if (this.#disk.exists(this.#path)) {
        const file = this.#disk.open(this.#path);
        this.#state = file.size === bytes ? 'held' : 'unknown';
        file.close();
        if (this.#state === 'held') return;
        this.#disk.remove(this.#path);
      }
      this.#disk.preallocate(this.#path, bytes, (error) => {
        this.#state = error === null ? 'held' : 'unknown';
      });
      this.#state = 'being-made';
    });
  }

  release(): void {
    if (this.#state === 'absent' || this.#state === 'being-made') return;
    if (this.#state === 'held') this.#nextTryMs = Number.NEGATIVE_INFINITY;
    attempt(() => {
      if (this.#disk.exists(this.#path)) this.#disk.remove(this.#path);
      this.#state = 'absent';
    });
  }
}

function attempt(step: () => void): void {
  try {
    step();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}
